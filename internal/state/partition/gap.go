package partition

import (
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// After a power failure, a sole replica may lack messages that consumers have read. Iggy's clients drop offsets that they have seen, so the
// replica leaves a gap before it numbers another message. Kafka's clients detect the truncation by the leader epoch, and need none.
//
// The gap waits for the first send, and is flushed with it. So a crash loop adds no gaps, and an interrupted restore can continue.

const (
	// MinGap is the fewest offsets that are skipped.
	MinGap = 1 << 16
	// The gap is gapFactor times the offsets that the surviving log used in its last gapWindow.
	gapFactor = 4
	gapWindow = time.Minute
	// gapSamples is how many batches of that window are examined for their protocol.
	gapSamples = 32
)

// dueGap is a gap that has not been applied yet. Once published, it belongs to the shard's goroutine.
type dueGap struct {
	size     uint64
	iggy     bool // Iggy's clients are known to use the partition
	inFlight bool
	done     func(first, count uint64)
}

// RequireGap makes the next send skip the offsets that the log may have lost, if Iggy's clients use the partition; hasGroups says that they
// do. It reads files, and must be called after the log was applied and before any send. done is called once, possibly on the shard's
// goroutine, with the gap or a count of 0. After an error the gap is still required, with a size from what could be read.
func (p *Replica) RequireGap(hasGroups bool, done func(first, count uint64)) error {
	gap := &dueGap{size: MinGap, iggy: hasGroups, done: done}
	err := p.measureGap(gap)
	gap.iggy = gap.iggy || err != nil
	p.gap.Store(gap)
	return err
}

// GapDue reports whether a required gap is still to be written. It may be called from any goroutine.
func (p *Replica) GapDue() bool { return p.gap.Load() != nil }

// measureGap samples the end of the log. An earlier gap there counts once, not gapFactor times, or each crash would multiply it. Samples
// are at most MinGap apart, so they miss none.
func (p *Replica) measureGap(gap *dueGap) error {
	stats := p.Stats()
	start, end := max(stats.FirstOffset, p.Image().Boundary(), p.Manifest().Offloaded()), stats.NextOffset
	if start >= end {
		return nil
	}
	last, err := p.batchAt(end - 1)
	if err != nil {
		return err
	}
	from, err := p.OffsetAtTime(ago(last.Timestamp, uint64(gapWindow.Microseconds())))
	if err != nil {
		return err
	}
	from = min(max(from, start), end-1)
	used := end - from
	for at := from; at < end && err == nil; {
		var b reader.Batch
		b, err = p.batchAt(at)
		switch at = max(b.Next, at+min(used/gapSamples, MinGap)); {
		case b.Header == nil:
		case record.IsGap(b.Header):
			used -= b.Next - max(b.BaseOffset, from)
			gap.size, at = max(gap.size, b.Next-b.BaseOffset), b.Next
		case !record.IsMarker(b.Header) && !record.IsPacked(b.Header):
			gap.iggy = true
		}
	}
	gap.size = min(max(gap.size, gapFactor*used), record.MaxGap)
	return err
}

// batchAt is localBatchAt for an offset that must exist.
func (p *Replica) batchAt(offset uint64) (found reader.Batch, err error) {
	err = p.readConsistently(func(s readState) (err error) {
		if found, err = p.localBatchAt(s, offset); err == nil && found.Next <= offset {
			return fmt.Errorf("no intact header at offset %d", offset)
		}
		return err
	})
	return found, err
}

// Gap is a replica.Request that writes a required gap without waiting for a send, which another node may be about to take.
type Gap struct {
	due   *dueGap // set at admission
	first uint64
}

// Size implements replica.Request.
func (*Gap) Size() int { return record.HeaderSize }

// Proposed implements replica.Request.
func (*Gap) Proposed() {}

// Fail leaves the gap to the next send.
func (g *Gap) Fail(error) {
	if g.due != nil {
		g.due.inFlight = false
	}
}

// admitGap returns the record of the gap that is due, or nil. iggy says that an Iggy batch follows.
func (p *Replica) admitGap(g *Gap, iggy bool) []byte {
	due := p.gap.Load()
	switch {
	case due == nil || due.inFlight || !p.leading:
		return nil
	case p.mirroring(), !iggy && !due.iggy && len(p.offsets.stored) == 0, due.size > maxOffset-p.admitNext:
		p.gap.Store(nil)
		due.done(0, 0)
		return nil
	}
	g.due, g.first, due.inFlight = due, p.admitNext, true
	p.admitNext, p.admitTime = p.admitNext+due.size, p.entryTime()
	return record.AppendGap(nil, record.Position{Partition: p.cfg.Partition, Offset: g.first, Timestamp: p.admitTime}, uint32(due.size))
}

func (p *Replica) completeGap(g *Gap) {
	p.gap.Store(nil)
	g.due.done(g.first, g.due.size)
}
