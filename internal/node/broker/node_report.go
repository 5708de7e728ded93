package broker

import (
	"os"
	"slices"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// LocalTraffic returns only the message counters and send latencies of this node.
func (b *Broker) LocalTraffic() *wire.NodeFigures {
	received, delivered := b.meters.received.sum(), b.meters.delivered.sum()
	f := &wire.NodeFigures{
		ReceivedMessages: received.Messages, ReceivedBytes: received.Bytes,
		DeliveredMessages: delivered.Messages, DeliveredBytes: delivered.Bytes,
	}
	if i, known := slices.BinarySearch(b.meters.codes, wire.CodeSendMessages); known {
		took := b.meters.took[i].Read()
		produced := b.KafkaLatency(kafkaProduceAPI).Read()
		for k, n := range produced.Buckets {
			took.Buckets[k] += n
		}
		f.Sends = append(took.Buckets[:], took.Count+produced.Count)
	}
	return f
}

// LocalMetrics adds this node's resource usage to its traffic.
func (b *Broker) LocalMetrics() *wire.NodeFigures {
	f, replicas := b.LocalTraffic(), b.cfg.Store.Metrics()
	f.Primaries, f.DiskFull = uint32(replicas.Leads), replicas.DiskFull
	f.CPU, f.Memory = uint64(ownCPU()*1e6), kib(fields("/proc/self/status")["VmRSS"])
	f.DiskFree, f.Disk, _ = vfs.OS().Free(b.cfg.DataDir) // zero when it cannot be told
	for _, c := range b.connections() {
		if c.Bound() {
			f.Sessions++
		}
	}
	return f
}

// LocalDetails describes this node. It lists all topics, without their names.
func (b *Broker) LocalDetails() *wire.NodeDetails {
	d := &wire.NodeDetails{Version: b.cfg.Diagnostics.Release, DataDir: b.cfg.DataDir}
	d.DiskFree, d.DiskSize, _ = vfs.OS().Free(b.cfg.DataDir) // zero when it cannot be told
	if b.cfg.Diagnostics.Settings != nil {
		d.Config = b.cfg.Diagnostics.Settings()
	}
	for t := range b.cfg.Metadata.Catalog().Topics() {
		usage := wire.TopicUsage{StreamID: t.Stream, TopicID: t.ID}
		for _, mp := range t.Partitions {
			if size, held := b.LogSize(t, mp); held {
				usage.Replicas++
				usage.Bytes += size
			}
		}
		if usage.Replicas > 0 {
			d.Topics = append(d.Topics, usage)
		}
	}
	return d
}

// LogDir describes the node's data directory. The sizes of its disk are -1 if they are unknown.
func (b *Broker) LogDir() (path string, total, free int64) {
	usable, all, err := vfs.OS().Free(b.cfg.DataDir)
	if err != nil {
		return b.cfg.DataDir, -1, -1
	}
	return b.cfg.DataDir, int64(all), int64(usable)
}

// LogSize returns the size of this node's replica of a partition; ok is false if none is running.
func (b *Broker) LogSize(t *metadata.Topic, mp metadata.Partition) (size uint64, ok bool) {
	if part := b.cfg.Store.Partition(t, mp); part != nil {
		return part.LogSize()
	}
	return 0, false
}

// OpenFiles returns the number of the process's open files and their limit; 0 = unknown.
func (b *Broker) OpenFiles() (count, limit uint64) {
	const descriptors = "/proc/self/fd"
	if info, err := os.Stat(descriptors); err == nil && info.Size() > 0 { // since Linux 6.2 the size is the count
		return uint64(info.Size()), b.cfg.FileLimit
	}
	entries, _ := os.ReadDir(descriptors)
	return uint64(len(entries)), b.cfg.FileLimit
}
