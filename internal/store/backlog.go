package store

import (
	"context"
	"math"

	"github.com/whippetmq/whippet/internal/partition"
	"github.com/whippetmq/whippet/wire"
)

// Backlog is what a consumer could read from a replica. On a follower it may be out of date.
type Backlog struct {
	Start      uint64 // the offset at which a read begins
	End        End
	Generation uint64 // of the last purge
}

// Count returns the number of messages, or an upper bound if some have been compacted.
func (b Backlog) Count() uint64 { return b.End.next - min(b.Start, b.End.next) }

// CurrentOffset returns the offset of the partition's newest message, or 0 if it has none.
func (b Backlog) CurrentOffset() uint64 { return b.End.next - min(b.End.next, 1) }

// BacklogAt returns a backlog that has been located.
func (c *Consumer) BacklogAt(start, next, generation uint64) Backlog {
	return Backlog{start, c.EndAt(next), generation}
}

// Backlog locates a read of up to count messages. It reads from the log only to resolve a timestamp, or a count of
// compacted messages.
func (c *Consumer) Backlog(ctx context.Context, from wire.PollingStrategy, count uint32, budget *Budget) (Backlog, error) {
	m := c.Part.machine
	stats := m.Stats()
	b := c.BacklogAt(0, stats.NextOffset, stats.Generation)
	switch from.Kind {
	case wire.StrategyOffset:
		b.Start = from.Value
	case wire.StrategyLast:
		if b.Start = stats.NextOffset - min(stats.NextOffset, uint64(count)); b.Start < m.Image().Boundary() {
			found, err := c.Part.peek(ctx, partition.PollQuery{Strategy: from, Count: count, MaxBytes: 1}, budget)
			if err != nil {
				return b, err
			}
			b.Start = found.first
		}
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
	Start, Generation uint64 // of the backlog
	Next, Bytes       uint64 // how far it has been measured, and the size up to there
}

// Covers reports whether the size is known for a backlog. It starts over if the backlog begins elsewhere.
func (s *BacklogSize) Covers(b Backlog, limit int) bool {
	if s.Start != b.Start || s.Generation != b.Generation {
		*s = BacklogSize{Start: b.Start, Next: b.Start, Generation: b.Generation}
	}
	return s.Next >= b.End.next || s.Bytes >= uint64(limit)
}

// Measure sets Bytes to the size of a local backlog's records, or to at least limit if they do not all fit.
func (s *BacklogSize) Measure(ctx context.Context, b Backlog, limit int, budget *Budget) error {
	if s.Covers(b, limit) {
		return nil
	}
	q := partition.PollQuery{Strategy: wire.FromOffset(s.Next), Count: math.MaxUint32, MaxBytes: limit - int(s.Bytes)}
	found, err := b.End.Part.peek(ctx, q, budget)
	if err != nil {
		return err
	}
	if s.Next, s.Bytes = max(found.next, s.Next), s.Bytes+uint64(found.bytes); s.Next < b.End.next {
		s.Bytes = uint64(limit)
	}
	return nil
}

// extent describes the result of a read.
type extent struct {
	first, next uint64
	count       uint32
	bytes       int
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
	if out.Count == 0 {
		return extent{}, nil
	}
	return extent{out.First, out.Last + 1, out.Count, out.Bytes}, nil
}
