package store

import (
	"context"
	"math"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// Backlog is what a consumer could read from a replica. On a follower it may be out of date.
type Backlog struct {
	Start      uint64 // the offset at which a read begins
	End        End
	LogEnd     uint64 // the next offset, which is above End if the last offsets are hidden or undecided
	Generation uint64 // of the last purge
}

// Count returns the number of messages, or an upper bound if some offsets are compacted or hidden.
func (b Backlog) Count() uint64 { return b.End.next - min(b.Start, b.End.next) }

// CurrentOffset returns the partition's last readable offset, or 0 if it has none. A reader that is beyond it but within the log gets the
// offset before its own, as from an empty poll.
func (b Backlog) CurrentOffset() uint64 { return max(b.End.next, min(b.Start, b.LogEnd), 1) - 1 }

// BacklogAt returns a backlog that has been located.
func (c *Consumer) BacklogAt(start, readable, logEnd, generation uint64) Backlog {
	return Backlog{start, c.EndAt(readable), logEnd, generation}
}

// Backlog locates a read of up to count messages. It reads from the log only to resolve a timestamp, or a count of
// messages among compacted or hidden offsets.
func (c *Consumer) Backlog(ctx context.Context, from wire.PollingStrategy, count uint32, budget *Budget) (Backlog, error) {
	c.Part.raft.NoteReader()
	m := c.Part.machine
	stats := m.Stats()
	end := stats.Readable()
	b := c.BacklogAt(0, end, stats.NextOffset, stats.Generation)
	switch from.Kind {
	case wire.StrategyOffset:
		b.Start = from.Value
	case wire.StrategyLast:
		if b.Start = end - min(end, uint64(count)); b.Start < m.Image().Boundary() || m.Transactional() {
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
		if b.Start = end; found.count > 0 {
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
	if err := p.Read(ctx, q, &res, &out); err != nil {
		return extent{}, p.ReadStatus(err)
	}
	if out.Count == 0 {
		return extent{next: out.Next}, nil
	}
	return extent{out.First, out.Next, out.Count, out.Bytes}, nil
}
