package partition

import (
	"cmp"
	"math"
	"time"

	"github.com/whippetmq/whippet/internal/storage/reader"
)

const (
	// minLastWindow is the least number of offsets that the search for the last messages examines first.
	minLastWindow = 64
	// headerScanBytes sizes the reads of that search.
	headerScanBytes = 256 << 10
	// maxReadOverhead is the memory in read buffers from which a result with messages is not continued after a long run of hidden batches.
	maxReadOverhead = 12 << 20
)

// visibleRead is one attempt of a poll that hides batches. Only partitions with transactions have one.
type visibleRead struct {
	abortFilter

	hidden, hiddenRemote *hiddenRanges
	counts               *visibleCounts
}

func (p *Replica) newVisibleRead(s readState, t *transactionTable) *visibleRead {
	return &visibleRead{abortFilter: abortFilter{p: p, s: s}, hidden: &t.hidden, hiddenRemote: &t.hiddenRemote, counts: &t.counts}
}

// check returns the error of a read. One that overlaps a pass, an offload or a purge may have passed over segments that were replaced,
// which must not be remembered as hidden.
func (v *visibleRead) check(err error) error {
	if v.p.image.Load() != v.s.image || v.p.manifest.Load() != v.s.manifest || v.p.generation.Load() != v.s.generation {
		return reader.ErrGone
	}
	return cmp.Or(v.err, err)
}

// read answers a query from the offsets below end. With untilVisible the result is empty only if they are all hidden.
func (v *visibleRead) read(q reader.Query, start, end uint64, untilVisible bool, out *reader.Result) error {
	q.Filter = v.visible
	for run := (hiddenRun{}); ; q.From = out.Next {
		from := q.From
		if q.From = v.skipHidden(from); q.From >= end {
			out.Release()
			out.Next = end
			return nil
		}
		if err := v.check(v.fill(q, start, end, out)); err != nil || out.Count > 0 || !untilVisible || out.Next <= q.From {
			return err
		}
		if err := run.extend(v, offsetRange{from, out.Next}, out.Hidden); err != nil && out.Next < end {
			return err
		}
	}
}

// fill is Reader.Read, continued where hidden batches have ended it early: they may use up the entries that a view took from the tail
// cache, or what one read may skip. So a result has fewer messages than asked for only if more would take much time or memory.
func (v *visibleRead) fill(q reader.Query, start, end uint64, out *reader.Result) error {
	offsets := 2*uint64(q.MaxCount) + minLastWindow // each message may have a marker
	if err := v.p.takeView(v.s, q.From, offsets, q.MaxBytes, start, end); err != nil {
		return err
	}
	if err := v.s.reader.Read(localReads, v.s.view, q, out); err != nil || out.Count == 0 {
		return err
	}
	var deadline time.Duration
	for out.Next < end && !v.s.view.Remote && (out.Starved || out.Skipping()) {
		if out.Starved {
			offsets = min(2*offsets, math.MaxUint32)
		} else if now := v.p.cfg.Clock.Mono(); deadline != 0 && now >= deadline || out.Overhead() > maxReadOverhead {
			break
		} else if next, err := v.nextVisible(offsetRange{out.Next, end}); err != nil {
			break // the next poll begins here
		} else if out.Next, deadline = next, cmp.Or(deadline, now+maxSkipTime); next == end {
			break
		}
		if err := v.p.takeView(v.s, out.Next, offsets, q.MaxBytes, start, end); err != nil {
			return err
		}
		v.s.reader.Continue(localReads, v.s.view, q, out)
	}
	return nil
}

// nextVisible returns the first visible offset of a window above the compaction boundary, or its end.
func (v *visibleRead) nextVisible(window offsetRange) (uint64, error) {
	first := window.to
	err := v.eachVisible(window, func(r offsetRange) bool {
		first = r.from
		return false
	})
	return first, err
}

// findLast returns the range from the first to the last of the newest count visible messages from start up to end. It examines windows
// of doubling size, from the end backward.
func (v *visibleRead) findLast(count, start, end uint64) (found offsetRange, err error) {
	if count >= end-start {
		return offsetRange{start, end}, nil
	}
	low := max(start, v.s.image.Boundary())
	for to, size := end, max(2*count, minLastWindow); to > low; size *= 2 {
		window := offsetRange{to - min(size, to-low), to}
		if local := v.s.manifest.Offloaded(); to > local { // recent messages must not depend on the object store
			window.from = max(window.from, local)
		}
		all, err := v.countVisible(window, math.MaxUint64)
		if err != nil {
			return found, err
		}
		if found.to = max(found.to, all.next); all.count >= count {
			first, err := v.countVisible(window, all.count-count+1)
			return offsetRange{offsetBefore(first.next), found.to}, err
		}
		count, to = count-all.count, window.from
	}
	if found.to == 0 {
		found.to = min(low, end)
	}
	if err := v.p.takeView(v.s, 0, 0, 0, 0, min(v.s.image.Boundary(), end)); err != nil {
		return found, err
	}
	found.from, err = v.s.reader.OffsetOfLast(localReads, v.s.view, count)
	return found, err
}

// eachVisible passes the offsets of the visible batches in a window above the compaction boundary to visit, until that returns false.
// It reads only headers, and sparse records.
func (v *visibleRead) eachVisible(window offsetRange, visit func(offsetRange) bool) error {
	var out reader.Result
	defer out.Release()
	var run hiddenRun
	q := reader.Query{MaxCount: math.MaxUint32, MaxBytes: headerScanBytes}
	anyVisible, more := false, true
	q.Filter = func(b reader.Batch) bool {
		if more && v.visible(b) {
			anyVisible = true
			more = visit(offsetRange{max(b.First, q.From), min(b.Next, window.to)})
		}
		return false
	}
	for from := window.from; more && from < window.to; from = out.Next {
		if q.From, anyVisible = v.skipHidden(from), false; q.From >= window.to {
			break
		}
		if err := v.p.takeView(v.s, q.From, math.MaxUint32, q.MaxBytes, 0, window.to); err != nil {
			return err
		}
		if err := v.check(v.s.reader.Read(localReads, v.s.view, q, &out)); err != nil || out.Next <= q.From {
			return err
		}
		if anyVisible {
			run = hiddenRun{}
		} else if err := run.extend(v, offsetRange{from, out.Next}, out.Hidden); err != nil {
			return err
		}
	}
	return nil
}
