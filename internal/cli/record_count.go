package cli

import (
	"context"
	"math"

	"github.com/whippetmq/whippet/wire"
)

// logExtent is what is known of a partition's log.
type logExtent struct {
	start, end uint64
	// records is at least the number of records before the offset counted. It leaves out compacted and lost offsets.
	records, counted uint64
}

var unknownExtent = logExtent{end: math.MaxUint64}

// count returns an upper bound for the records at the offsets from one to before another.
func (e logExtent) count(from, to uint64) uint64 {
	from = max(from, e.start)
	to = min(to, e.end)
	if to <= from {
		return 0
	}
	uncounted := to - min(to, max(from, e.counted))
	return min(to-from, e.records+uncounted)
}

// recordCounter bounds the number of records between two offsets of a topic. It cannot be exact without reading them, because an offset
// may hold a marker or an aborted record, or nothing after compaction or a power failure.
type recordCounter struct {
	inv     *invocation
	topic   topicArgs
	name    string // for Kafka; empty if it is unknown
	extents map[uint32]logExtent
}

// newRecordCounter cannot fail: whatever the user may not read only loosens the bounds.
func (inv *invocation) newRecordCounter(t topicArgs) *recordCounter {
	c := &recordCounter{inv: inv, topic: t, extents: map[uint32]logExtent{}}
	ctx, cancel := context.WithTimeout(inv.ctx, noticeWait)
	defer cancel()
	c.readCounts(ctx)
	c.readBounds(ctx)
	return c
}

func (c *recordCounter) readCounts(ctx context.Context) {
	details, err := c.inv.conn.Topic(ctx, c.topic.Stream.name(), c.topic.Topic.name())
	if err != nil {
		return
	}
	for _, p := range details.Partitions {
		e := unknownExtent
		e.records = p.MessagesCount
		if p.MessagesCount > 0 {
			e.counted = p.CurrentOffset + 1
		}
		c.extents[p.ID] = e
	}
}

func (c *recordCounter) readBounds(ctx context.Context) {
	t, err := c.inv.conn.KafkaTopicOf(ctx, c.topic.Stream.name(), c.topic.Topic.name())
	if err != nil {
		return
	}
	c.name = t.Name
	t, err = c.inv.conn.DescribeKafkaTopic(ctx, t.Name)
	if err != nil {
		return
	}
	for _, p := range t.Partitions {
		if !p.Known {
			continue
		}
		e := c.extent(p.ID)
		e.start = p.Start
		e.end = p.End
		c.extents[p.ID] = e
	}
}

func (c *recordCounter) extent(partition uint32) logExtent {
	e, known := c.extents[partition]
	if !known {
		return unknownExtent
	}
	return e
}

// between returns an upper bound for the records at the offsets from one to before another.
func (c *recordCounter) between(partition uint32, from, to uint64) uint64 {
	e := c.extent(partition)
	from = max(from, e.start)
	to = min(to, e.end)
	if to <= from || e.count(from, to) == to-from {
		return e.count(from, to)
	}
	// The range has more offsets than the partition has records. A consumer that has stopped before a gap is at its beginning.
	ctx, cancel := context.WithTimeout(c.inv.ctx, noticeWait)
	defer cancel()
	first, err := position(ctx, c.inv.conn, c.topic, partition, wire.FromOffset(from), 1)
	if err == nil {
		from = max(from, first)
	}
	return e.count(from, to)
}
