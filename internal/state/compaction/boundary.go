package compaction

import (
	"errors"
	"sort"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// gapBits is the memory of an entry of a gapList. Shorter gaps are not listed, since a bit per offset costs less.
const gapBits = 128

// gapList has the ranges of new offsets that get no position, in ascending order.
type gapList []listedGap

type listedGap struct {
	next    uint64 // the offset after the range
	skipped uint64 // the length of this range and all earlier ones
}

// skippedBelow returns the length of the ranges that end at or before an offset.
func (l gapList) skippedBelow(offset uint64) uint64 {
	if i := sort.Search(len(l), func(i int) bool { return l[i].next > offset }); i > 0 {
		return l[i-1].skipped
	}
	return 0
}

// position numbers the new messages, so that a pass needs memory for its messages and not for its range of offsets.
func (p *pass) position(offset uint64) uint64 { return offset - p.start - p.gaps.skippedBelow(offset) }

// chooseBoundary sets the boundary as close to end as a budget of bits for the new messages allows.
func (p *pass) chooseBoundary(end, bits uint64) error {
	switch {
	case end <= p.start+bits:
		p.boundary = end
		return nil
	case p.machine.Transactional():
		return p.listGaps(end, bits)
	}
	p.boundary = p.start + bits
	return p.alignBoundary()
}

var errBudgetUsed = errors.New("the bits for new messages are used up")

// listGaps advances the boundary record by record, and by at least one. A wide gap costs no more than its entry in the list.
func (p *pass) listGaps(end, bits uint64) error {
	p.boundary = p.start
	var sparseEnd uint64 // a backup reads a sparse record whole, so the boundary must not be inside one
	err := p.scanRecords(end, func(r reader.Record, _ bool) error {
		listed := len(p.gaps)
		empty := r.First() // the offsets from the boundary up to here have no messages: retention may have deleted some
		if record.IsMarker(r.Data) {
			empty = r.Next()
		}
		if empty >= p.boundary+gapBits {
			p.gaps = append(p.gaps, listedGap{empty, p.gaps.skippedBelow(p.boundary) + empty - p.boundary})
		}
		if p.position(r.Next())+gapBits*uint64(len(p.gaps)) > bits && p.boundary > p.start && p.boundary >= sparseEnd {
			p.gaps = p.gaps[:listed]
			return errBudgetUsed
		}
		p.boundary, sparseEnd = r.Next(), r.SparseEnd
		return nil
	})
	if errors.Is(err, errBudgetUsed) {
		return nil
	}
	return err
}

// alignBoundary moves a boundary that is inside a batch to its start, or to its end if it is the first. Fetches and backups read whole
// batches, so they would get the messages below the boundary twice.
func (p *pass) alignBoundary() error {
	var out partition.PollResult
	defer out.Release()
	q := partition.PollQuery{Strategy: wire.FromOffset(p.boundary), Count: 1, Isolation: partition.ReadUncommitted, Form: reader.AsStored}
	if err := p.read(p.boundary+1, func() error { return p.machine.Poll(q, &out) }); err != nil {
		return err
	}
	switch {
	case out.Count == 0 || out.First >= p.boundary:
	case out.First > p.start:
		p.boundary = out.First
	default:
		p.boundary = out.Last + 1
	}
	return nil
}
