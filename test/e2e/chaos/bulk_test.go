package chaos

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

const (
	bulkTopic      = "bulk"
	bulkKafkaTopic = stream + "." + bulkTopic
	bulkPartitions = 6
	bulkPadding    = 64 << 10
	bulkWindow     = 256  // messages in flight per partition
	bulkRetained   = 1024 // messages per partition that stay after they were read
	trimInterval   = 5 * time.Second
)

// bulk is a load that sends as fast as the cluster acknowledges. That is too much to keep, so its messages are read back during the run,
// and then deleted. Each is a payload of the checker, followed by the same random padding.
type bulk struct {
	w       *workload
	checker *harness.Checker
	padding []byte
	admin   *kadm.Client

	mu   sync.Mutex
	read [bulkPartitions][]harness.Logged // without the padding
}

// startBulk sends to half of the partitions with the Go client, and to the others with franz-go. It stops with the workload.
func startBulk(w *workload) *bulk {
	ctx := w.t.Context()
	b := &bulk{w: w, checker: harness.NewChecker(), padding: make([]byte, bulkPadding), admin: kadm.NewClient(w.connectFranz())}
	rand.Read(b.padding)
	must(w.t, w.cluster.Topic(ctx, stream, bulkTopic, bulkPartitions, wire.Options{}.Set(wire.OptSegmentSize, wire.Uint64Value(32<<20))...))

	iggy := w.pipelinedSender(bulkTopic, bulkPartitions)
	kafka := w.franzSender(bulkKafkaTopic, kgo.ProducerBatchCompression(kgo.NoCompression())) // the padding repeats
	for partition := range uint32(bulkPartitions / 2) {
		b.produce(partition, iggy)
		b.produce(partition+bulkPartitions/2, kafka)
	}
	consumer := w.connectFranz(kgo.ConsumeTopics(bulkKafkaTopic), kgo.FetchMaxWait(500*time.Millisecond))
	w.supervise("the bulk consumer", func() error { return pollFranz(w.consuming, consumer, b.receive) })
	w.producerTasks.Go(func() {
		for clock.Sleep(w.producing, trimInterval) {
			b.trim()
		}
	})
	return b
}

func (b *bulk) produce(partition uint32, send sendFunc) {
	id, slots, tasks := b.checker.Producer(), make(chan struct{}, bulkWindow), &b.w.producerTasks
	tasks.Go(func() {
		for b.w.producing.Err() == nil {
			slots <- struct{}{} // every send has a timeout
			tasks.Add(1)
			s := b.checker.Begin(id, partition, 1, 0)
			s.Messages[0].Payload = slices.Concat(s.Messages[0].Payload, b.padding)
			send(partition, s, func(harness.Record) {
				<-slots
				tasks.Done()
			})
		}
	})
}

func (b *bulk) receive(at position, value []byte) {
	payload := bytes.Clone(bytes.TrimSuffix(value, b.padding))
	if len(payload) == len(value) {
		b.w.t.Errorf("the bulk message at %+v has lost its padding", at)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.read[at.partition] = append(b.read[at.partition], harness.Logged{Offset: at.offset, ID: harness.PayloadID(payload), Payload: payload})
}

func (b *bulk) received() [bulkPartitions][]harness.Logged {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.read
}

func (b *bulk) trim() {
	var starts kadm.Offsets
	for partition, log := range b.received() {
		starts.AddOffset(bulkKafkaTopic, int32(partition), int64(max(0, len(log)-bulkRetained)), -1)
	}
	deleted, err := b.admin.DeleteRecords(b.w.producing, starts)
	if err = errors.Join(err, deleted.Error()); err != nil && b.w.producing.Err() == nil {
		b.w.t.Logf("trim the bulk topic: %v", err)
	}
}

// verify compares what was read with the acknowledgements, and with what is left on each replica. The workload must have stopped.
func (b *bulk) verify() {
	t, total := b.w.t, 0
	t.Logf("bulk producers: %s\n%s", b.checker.Summarise(nil), b.checker.Failures(10))
	for id := range uint32(bulkPartitions) {
		var kept, read []harness.Logged
		await(t, "equal replicas of the bulk topic", func(ctx context.Context) (err error) {
			kept, err = b.w.cluster.ReadReplicas(ctx, harness.Partition{Stream: wire.Name(stream), Topic: wire.Name(bulkTopic), ID: id})
			return err
		})
		if len(kept) == 0 {
			t.Fatalf("bulk partition %d is empty", id)
		}
		await(t, "the bulk consumer to receive everything", func(context.Context) error {
			read = b.received()[id]
			if end := kept[len(kept)-1].Offset + 1; uint64(len(read)) != end {
				return fmt.Errorf("it has %d of %d messages of partition %d", len(read), end, id)
			}
			return nil
		})
		if err := b.checker.Check(id, read); err != nil {
			t.Errorf("bulk partition %d: %v", id, err)
		}
		for _, m := range kept {
			if !bytes.Equal(m.Payload, slices.Concat(read[m.Offset].Payload, b.padding)) {
				t.Fatalf("bulk partition %d: the consumer received another message at offset %d than the replicas have", id, m.Offset)
			}
		}
		total += len(read)
	}
	t.Logf("bulk consumer: %d messages, %d MB", total, total*bulkPadding/1e6)
}
