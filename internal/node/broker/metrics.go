package broker

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/metrics"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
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
	zones               zoneMeters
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

// countReceived counts a batch that has been stored.
func (c *Conn) countReceived(part *route.Partition, messages uint32, bytes int) {
	c.b.meters.received.add(c.id, messages, bytes)
	part.Received.Add(messages, bytes)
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
	Zones               ZoneStats
	Compaction          upkeep.CompactionStats
	Clock               clock.Status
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
		AuditDropped: b.cfg.Audit.Dropped(), Compaction: b.cfg.Upkeep.CompactionStats(), Clock: b.cfg.Clock.Status(),
		KafkaAPIs: m.kafka.read(), Compression: m.compression.sum(), FetchSessions: m.fetchSessions.Load(), Denied: m.denied.Load(),
		Zones: m.zones.sum(),
	}
	f.Waiting += b.cfg.Router.ForwardsWaiting()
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

// Delivered is NodeMetrics.Delivered alone, which takes no lock.
func (b *Broker) Delivered() Traffic { return b.meters.delivered.sum() }

// kafkaProduceAPI is the name of the Kafka API that sends messages.
const kafkaProduceAPI = "Produce"

// kafkaLatencies has a histogram for each Kafka API, by its name.
type kafkaLatencies struct{ byAPI sync.Map }

// KafkaLatency returns the histogram for the requests of a Kafka API.
func (b *Broker) KafkaLatency(api string) *metrics.Histogram {
	h, _ := b.meters.kafka.byAPI.LoadOrStore(api, new(metrics.Histogram))
	return h.(*metrics.Histogram)
}

// read returns the latencies of the APIs that have been used.
func (l *kafkaLatencies) read() (used []CommandLatency) {
	for api, h := range l.byAPI.Range {
		if took := h.(*metrics.Histogram).Read(); took.Count > 0 {
			used = append(used, CommandLatency{api.(string), took})
		}
	}
	return used
}

// CountFetchSessions adds n to the number of open fetch sessions.
func (b *Broker) CountFetchSessions(n int64) { b.meters.fetchSessions.Add(n) }

// CountDelivered adds the records of a Fetch response to the node's metrics.
func (k *KafkaConn) CountDelivered(records uint32, bytes int) {
	k.c.b.meters.delivered.add(k.c.id, records, bytes)
}

// Delivered returns the counter of the records that this node's consumers get from the partition.
func (p KafkaPartition) Delivered() *metrics.Traffic { return &p.part.Delivered }

// DeliveredFrom is [KafkaPartition.Delivered] for a partition's key.
func (k *KafkaConn) DeliveredFrom(key store.Key) *metrics.Traffic {
	return &k.c.b.cfg.Router.Partition(key).Delivered
}
