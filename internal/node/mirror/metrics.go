package mirror

import (
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Metrics describe the mirrors on one node.
type Metrics struct {
	Topics []TopicMetrics
	// OffsetSyncAge is the age of the copied group offsets in seconds, by mirror. Only the metadata leader has it.
	OffsetSyncAge map[string]float64
	// Problems counts what is not copied, except records and offsets, by mirror. Only the metadata leader has it.
	Problems map[string]int
}

// TopicMetrics describe the partitions of a mirror topic that the node leads. Only the metadata leader counts stranded offsets.
type TopicMetrics struct {
	Mirror, Topic string
	LagOffsets    int64 // as far as the source's ends are known
	LagSeconds    float64
	Stopped       bool
	Failing       bool // the last attempt to copy some partition has failed

	Bytes, ForwardedBytes, SkippedOffsets, StrandedOffsets uint64
	LastSkip                                               time.Time
}

// Metrics does no I/O.
func (s *Service) Metrics() Metrics {
	out, cat := Metrics{OffsetSyncAge: map[string]float64{}, Problems: map[string]int{}}, s.Store.Catalog()
	for id, m := range *s.mirrors.Load() {
		var stranded map[uint64]uint64
		if sup := m.supervisor.Load(); sup != nil {
			stranded, out.Problems[sup.name] = sup.strandedOffsets(), len(sup.problems())
			if _, millis, _ := sup.groups.status(); millis >= 0 {
				out.OffsetSyncAge[sup.name] = float64(millis) / 1000
			} else if sup.groups.hasWork(cat.MirrorByID(id)) { // the copies are at least that old
				out.OffsetSyncAge[sup.name] = time.Since(sup.began).Seconds()
			}
		}
		local := m.copier.metrics()
		for t := range cat.MirrorTopics(id) {
			topic := local[t.Created]
			topic.Mirror, topic.Topic = m.copier.name, t.Kafka.Name
			topic.Stopped, topic.StrandedOffsets = t.Mirror.State == wire.MirrorStopped, stranded[t.Created]
			out.Topics = append(out.Topics, topic)
		}
	}
	return out
}

// metrics returns the counters and lags by the topic's Created.
func (c *copier) metrics() map[uint64]TopicMetrics {
	c.mu.Lock()
	defer c.mu.Unlock()
	topics, now := make(map[uint64]TopicMetrics, len(c.totals)), c.Clock.Now()
	for created, t := range c.totals {
		topics[created] = TopicMetrics{Bytes: t.bytes, ForwardedBytes: t.forwardedBytes, SkippedOffsets: t.skipped, LastSkip: t.lastSkip}
	}
	for _, pc := range c.copies {
		if t := topics[pc.topic.Created]; pc.topic.ReadOnly() {
			t.LagOffsets += max(0, pc.sourceEnd-int64(pc.part.MirrorPosition().End))
			t.LagSeconds = max(t.LagSeconds, pc.lag(pc.synced, now).Seconds())
			t.Failing = t.Failing || pc.problem != nil
			topics[pc.topic.Created] = t
		}
	}
	return topics
}
