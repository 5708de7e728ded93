package broker

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/metrics"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// meters count what passes a node's client connections.
type meters struct {
	received, delivered traffic
	codes               []wire.Code // ascending
	took                []metrics.Histogram
	kafka               kafkaLatencies
	fetchSessions       atomic.Int64
	denied              atomic.Uint64
	compression         compressionMeters
}

type traffic struct{ messages, bytes metrics.Counter }

func (t *traffic) add(by uint32, messages uint32, bytes int) {
	t.messages.Add(by, uint64(messages))
	t.bytes.Add(by, uint64(bytes))
}

func (t *traffic) sum() Traffic { return Traffic{t.messages.Sum(), t.bytes.Sum()} }

func (m *meters) init() {
	for _, info := range wire.Commands() {
		m.codes = append(m.codes, info.Code)
	}
	m.took = make([]metrics.Histogram, len(m.codes))
}

// ObserveLatency records the latency of an answered request; began is what BeginRequest returned for it. Any goroutine may call it.
func (c *Conn) ObserveLatency(code wire.Code, began time.Duration) {
	if i, known := slices.BinarySearch(c.b.meters.codes, code); known {
		c.b.meters.took[i].Observe(c.id, c.b.since()-began)
	}
}

// NodeMetrics holds the metrics of a node. Counters start at zero when the node starts.
type NodeMetrics struct {
	store.Metrics

	Received, Delivered Traffic // of messages
	Commands, KafkaAPIs []CommandLatency
	Compression         CompressionStats
	Memory              *memory.Accounts
	Held, Parked        int // requests that wait for a primary or are on their way to one, and polls that wait for messages
	LeadsMetadata       bool
	Sessions            int   // of connections to this node
	FetchSessions       int64 // of Kafka consumers
	Refused             uint64
	// AuditDropped counts the events that the audit log has lost.
	AuditDropped uint64
	Denied       uint64 // requests, by authorization
}

// Traffic is a number of messages with their size.
type Traffic struct{ Messages, Bytes uint64 }

// CommandLatency is the latency histogram of one command.
type CommandLatency struct {
	Name    string
	Latency metrics.Durations
}

// Metrics collects the node's metrics.
func (b *Broker) Metrics() NodeMetrics {
	m := &b.meters
	f := NodeMetrics{
		Metrics: b.cfg.Store.Metrics(), Received: m.received.sum(), Delivered: m.delivered.sum(), Memory: b.cfg.Memory,
		Held: b.cfg.Router.Held(), Parked: b.parking.len(), LeadsMetadata: b.meta.Leadership().Elected, Refused: b.refusals.count.Load(),
		AuditDropped: b.cfg.Audit.Dropped(),
		KafkaAPIs:    m.kafka.read(), Compression: m.compression.sum(), FetchSessions: m.fetchSessions.Load(), Denied: m.denied.Load(),
	}
	for i, code := range m.codes {
		if took := m.took[i].Read(); took.Count > 0 {
			info, _ := code.Info()
			f.Commands = append(f.Commands, CommandLatency{info.Registry, took})
		}
	}
	for _, c := range b.connections() {
		if c.Bound() {
			f.Sessions++
		}
	}
	return f
}

// Lag is how far a consumer group is behind.
type Lag struct {
	Stream, Topic, Group string
	Partition            uint32 // not of a sum
	Messages             uint64
	Waiting              time.Duration // since when the next message is there; 0 = not known, or not of a sum

	Kafka bool // the group is one of Kafka clients

	part  *store.Partition
	group wire.Lag // names the group for MeasureLag
}

const (
	// lagPartitions and lagGroups bound how much is told of: what is most behind.
	lagPartitions = 100
	lagGroups     = 1000
	// lagPause is how long a result is cached, because computing it may read from the disk.
	lagPause = 10 * time.Second
)

// lagging remembers the last answer of GroupLags.
type lagging struct {
	mu                 sync.Mutex
	at                 time.Time
	partitions, groups []Lag
}

// GroupLags returns the lag of consumer groups in the partitions that this node leads, per partition and in total. Across the cluster, each
// partition is reported once.
func (b *Broker) GroupLags() (partitions, groups []Lag) {
	l := &b.lagging
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at.IsZero() || time.Since(l.at) >= lagPause {
		l.partitions, l.groups = b.groupLags()
		l.at = time.Now()
	}
	return l.partitions, l.groups
}

func (b *Broker) groupLags() (partitions, groups []Lag) {
	cat := b.cfg.Metadata.Catalog()
	for s := range cat.Streams() {
		for t := range s.Topics() {
			first := len(groups)
			for _, g := range t.Groups() {
				groups = append(groups, Lag{Stream: s.Name, Topic: t.Name, Group: g.Name, group: wire.Lag{Kind: wire.ConsumerGroup, ID: g.ID}})
			}
			partitions = append(partitions, b.lagsOf(t, groups[first:])...)
			if len(partitions) > 10*lagPartitions {
				partitions = largest(partitions, lagPartitions)
			}
		}
	}
	kafkaPartitions, kafkaGroups := b.kafkaLags(cat)
	partitions = largest(append(partitions, kafkaPartitions...), lagPartitions)
	b.measureLagAge(partitions)
	return partitions, largest(append(groups, kafkaGroups...), lagGroups)
}

// kafkaLags is groupLags for Kafka groups. The groups of a coordinator that cannot be reached are absent.
func (b *Broker) kafkaLags(cat *metadata.Catalog) (partitions, groups []Lag) {
	sums := map[[3]string]int{} // indexes of groups
	offsets, _ := b.cfg.Router.KafkaOffsets(b.ctx, nil)
	for _, o := range offsets {
		t, _, exists := o.Partition.Find(cat)
		part := b.cfg.Store.Local(o.Partition)
		if !exists || part == nil || !part.Running() || !part.Leadership().Elected {
			continue
		}
		l := Lag{Stream: cat.StreamByID(t.Stream).Name, Topic: t.Name, Group: o.Lag.Name, Kafka: true, group: o.Lag}
		key := [3]string{l.Stream, l.Topic, l.Group}
		if _, known := sums[key]; !known {
			sums[key] = len(groups)
			groups = append(groups, l)
		}
		l.Partition, l.part, l.Messages = part.ID, part, store.KafkaGroupLag(l.group, part.Stats())
		groups[sums[key]].Messages += l.Messages
		if partitions = append(partitions, l); len(partitions) > 10*lagPartitions {
			partitions = largest(partitions, lagPartitions)
		}
	}
	return partitions, groups
}

// lagsOf returns the lag of groups in each partition of their topic, and adds it to their totals.
func (b *Broker) lagsOf(t *metadata.Topic, groups []Lag) (partitions []Lag) {
	if len(groups) == 0 {
		return nil
	}
	for _, mp := range t.Partitions {
		part := b.cfg.Store.Local(store.KeyOf(t, mp))
		if part == nil || !part.Running() || !part.Leadership().Elected {
			continue
		}
		st := part.Stats()
		for i := range groups {
			l := groups[i]
			l.Partition, l.part, l.Messages = mp.ID, part, part.GroupLag(st, l.group.ID)
			groups[i].Messages += l.Messages
			partitions = append(partitions, l)
		}
	}
	return partitions
}

func largest(lags []Lag, n int) []Lag {
	slices.SortStableFunc(lags, func(x, y Lag) int { return cmp.Compare(y.Messages, x.Messages) })
	return lags[:min(n, len(lags))]
}

// measureLagAge sets how long the next message of each lag has been waiting, as far as the memory budget and the time limit allow.
func (b *Broker) measureLagAge(lags []Lag) {
	ctx, cancel := context.WithTimeout(b.ctx, followWait)
	defer cancel()
	res, err := b.cfg.Store.NewBudget(nil).Reserve(ctx, store.ShortPoll)
	if err != nil {
		return
	}
	defer res.Cancel()
	for i := range lags {
		l := &lags[i]
		if l.Messages == 0 || ctx.Err() != nil {
			return
		}
		w := l.group
		if l.part.MeasureLag(ctx, &w, &res) == nil {
			l.Waiting = time.Duration(w.Waiting) * time.Microsecond
		}
	}
}
