package store

import (
	"context"
	"math"

	"github.com/whippetmq/whippet/internal/partition"
	"github.com/whippetmq/whippet/wire"
)

// Backlog is what a consumer could read from the local replica. On a follower it may be out of date.
type Backlog struct {
	Start uint64 // the offset at which a read begins
	End   End

	generation uint64 // of the last purge
}

// Count returns the number of messages.
func (b Backlog) Count() uint64 { return b.End.next - min(b.Start, b.End.next) }

// CurrentOffset returns the offset of the partition's newest message, or 0 if it has none.
func (b Backlog) CurrentOffset() uint64 { return b.End.next - min(b.End.next, 1) }

// Backlog locates a read of up to count messages. It reads from the log only to resolve a timestamp.
func (c *Consumer) Backlog(ctx context.Context, from wire.PollingStrategy, count uint32, budget *Budget) (Backlog, error) {
	m := c.Part.machine
	stats := m.Stats()
	end := End{Part: c.Part, next: stats.NextOffset, topic: c.topic, member: c.membership, group: c.key}
	b := Backlog{End: end, generation: stats.Generation}
	switch from.Kind {
	case wire.StrategyOffset:
		b.Start = from.Value
	case wire.StrategyLast:
		b.Start = stats.NextOffset - min(stats.NextOffset, uint64(count))
	case wire.StrategyNext:
		if stored, ok := m.Offset(c.Kind, c.key); ok {
			b.Start = stored + 1
		}
	case wire.StrategyTimestamp:
		found, err := c.Part.peek(ctx, partition.PollQuery{Strategy: from, Count: 1, MaxBytes: ShortPoll}, budget)
		if err != nil {
			return b, err
		}
		if b.Start = stats.NextOffset; found.count > 0 {
			b.Start = found.first
		}
	}
	b.Start = max(b.Start, stats.FirstOffset)
	return b, nil
}

// BacklogSize measures a backlog as it grows, and reads each message once. The zero value is ready to use.
type BacklogSize struct {
	start, next, generation uint64
	bytes                   int
}

// Measure returns the size of a backlog's records, or limit if they do not all fit.
func (s *BacklogSize) Measure(ctx context.Context, b Backlog, limit int, budget *Budget) (int, error) {
	if s.start != b.Start || s.generation != b.generation {
		*s = BacklogSize{start: b.Start, next: b.Start, generation: b.generation}
	}
	if s.next < b.End.next && s.bytes < limit {
		q := partition.PollQuery{Strategy: wire.FromOffset(s.next), Count: math.MaxUint32, MaxBytes: limit - s.bytes}
		found, err := b.End.Part.peek(ctx, q, budget)
		if err != nil {
			return 0, err
		}
		if s.next, s.bytes = found.first+uint64(found.count), s.bytes+found.bytes; s.next < b.End.next {
			s.bytes = limit
		}
	}
	return min(s.bytes, limit), nil
}

// extent describes the result of a read.
type extent struct {
	first uint64
	count uint32
	bytes int
}

// peek reads from the local log without delivering anything. Its error is a status.
func (p *Partition) peek(ctx context.Context, q partition.PollQuery, budget *Budget) (extent, error) {
	res, err := budget.Reserve(ctx, q.MaxBytes)
	if err != nil {
		return extent{}, err
	}
	defer res.Cancel()
	var out partition.PollResult
	defer out.Release()
	q.MaxBytes = res.Bytes
	if err := p.readLog(ctx, q, &res, &out); err != nil {
		return extent{}, p.reportReadError(err)
	}
	return extent{out.First, out.Count, out.Bytes}, nil
}
