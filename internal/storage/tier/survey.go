package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/objstore"
)

const (
	concurrentFooters = 8
	// usualFooter is how much of an object's end is read first. It has the footer of a segment of the default size.
	usualFooter = 8 << 10
)

// surveyed is a listed object with what its footer says.
type surveyed struct {
	name     Name
	size     int64
	object   Object
	lastTerm uint64
	keys     []record.KeyID
	damage   error
	detour   int // 0 if intact objects lead from it to the recorded end of the uploads, else 1
}

// Survey finds the objects of a partition whose manifest is lost, in the newest generation and epoch that is not below a floor.
// uploadedEnd is an offset that uploads had reached under that floor. If it is 0, objects that are missing at either end go unnoticed.
// Survey sets its own deadlines, and fails if the store does not say what has become of an object.
func Survey(ctx context.Context, source Source, id group.ID, floor Floor, uploadedEnd uint64) (Remains, error) {
	var found []surveyed
	if err := Walk(ctx, source, groupPrefix(id), func(o objstore.Object) {
		name, ok := ParseName(o.Name)
		if !ok || floor.Dead(name) {
			return
		}
		if name.Generation != floor.Generation || name.Epoch != floor.Epoch {
			found, floor, uploadedEnd = nil, Floor{Generation: name.Generation, Epoch: name.Epoch}, 0
		}
		found = append(found, surveyed{name: name, size: o.Size})
	}); err != nil {
		return Remains{}, err
	}
	g, reading := errgroup.WithContext(ctx)
	g.SetLimit(concurrentFooters)
	for i := range found {
		g.Go(func() error { return found[i].describe(reading, source) })
	}
	err := g.Wait()
	if err == nil {
		err = verifyReplaced(ctx, source, found)
	}
	if err != nil {
		return Remains{}, err
	}
	remains := joinRuns(found, floor.Start, uploadedEnd)
	for i, run := range remains.Runs {
		if remains.Runs[i].Readable, err = readableEnd(ctx, source, run); err != nil {
			return Remains{}, err
		}
	}
	return remains, nil
}

func groupPrefix(id group.ID) string { return fmt.Sprintf(DataPrefix+"%016x/", uint64(id)) }

// describe derives the manifest entry from the footer, or sets damage.
func (s *surveyed) describe(ctx context.Context, source Source) error {
	f, err := fetchFooter(ctx, source, s.name, s.size)
	if errors.Is(err, ErrCorrupt) || errors.Is(err, fs.ErrNotExist) {
		s.damage = err
		return nil
	} else if err != nil {
		return err
	}
	o := Object{
		Base: f.Base(), Next: f.Next(), FirstTime: f.FirstTime, MaxTimestamp: NoTimestamp, Sum: s.name.Sum,
		Size: uint32(s.size), DataBytes: f.DataBytes, FooterBytes: uint32(s.size - f.SegmentSize()), Flags: f.Flags,
	}
	for _, b := range f.Blocks {
		o.LastTime, o.MaxTimestamp = max(o.LastTime, b.LastTime), max(o.MaxTimestamp, b.MaxTimestamp)
	}
	s.object, s.lastTerm, s.keys = o, f.Terms[len(f.Terms)-1].Term, f.Keys
	return nil
}

// fetchFooter reads the footer of a listed object, and checks it against the name.
func fetchFooter(ctx context.Context, source Opener, name Name, size int64) (*Footer, error) {
	tail := func(n int64) ([]byte, error) {
		return ReadRange(ctx, source, name.String(), max(size-n, 0), min(n, size))
	}
	b, err := tail(usualFooter)
	if err != nil {
		return nil, err
	}
	n, err := footerSize(b[max(0, len(b)-trailerSize):])
	if err == nil && n > usualFooter {
		b, err = tail(n)
	}
	if err != nil {
		return nil, err
	}
	f, err := Object{Base: name.Base, Next: name.Next, Sum: name.Sum}.parseFooter(b[max(0, int64(len(b))-n):])
	if err == nil && f.SegmentSize()+n != size {
		return nil, corrupt("it has %d bytes instead of %d", size, f.SegmentSize()+n)
	}
	return f, err
}

// sortByPreference orders objects by their base. Of two with one base, the one that leads to uploadedEnd comes first, because a copy of the
// cluster may have uploaded the other, in any term. Otherwise it is the later primary's, and a placeholder comes last.
func sortByPreference(found []surveyed, uploadedEnd uint64) {
	slices.SortStableFunc(found, func(a, b surveyed) int { return cmp.Compare(a.name.Base, b.name.Base) })
	newestTerm := map[uint64]uint64{uploadedEnd: math.MaxUint64} // by offset: of the objects that start there and lead to uploadedEnd
	for i, s := range slices.Backward(found) {
		if term, ok := newestTerm[s.name.Next]; ok && s.damage == nil && s.lastTerm <= term {
			newestTerm[s.name.Base] = max(newestTerm[s.name.Base], s.lastTerm)
		} else {
			found[i].detour = 1
		}
	}
	slices.SortStableFunc(found, func(a, b surveyed) int {
		return cmp.Or(cmp.Compare(a.name.Base, b.name.Base), cmp.Compare(a.detour, b.detour),
			cmp.Compare(b.lastTerm, a.lastTerm), cmp.Compare(a.object.Flags, b.object.Flags))
	})
}

// joinRuns chains objects that end after the log start.
func joinRuns(found []surveyed, start, uploadedEnd uint64) (r Remains) {
	sortByPreference(found, uploadedEnd)
	next, cause := start, ""
	if uploadedEnd == 0 && len(found) > 0 {
		next = max(start, found[0].name.Base)
	}
	skipTo := func(offset uint64) {
		if offset > next {
			r.Gaps = append(r.Gaps, Gap{next, offset, cmp.Or(cause, "the object is missing")})
		}
	}
	for _, s := range found {
		switch n := s.name; {
		case len(r.Runs) > 0 && n.Base < next, s.damage == nil && s.lastTerm < r.Last().LastTerm: // of an abandoned history
			continue
		case s.damage != nil:
			cause, uploadedEnd = cmp.Or(cause, fmt.Sprintf("%s: %v", n, s.damage)), max(uploadedEnd, n.Next)
			continue
		case len(r.Runs) == 0, n.Base > next:
			skipTo(n.Base)
			r.Runs = append(r.Runs, Run{Group: n.Group, Generation: n.Generation, Epoch: n.Epoch, Start: max(next, n.Base)})
		}
		run := &r.Runs[len(r.Runs)-1]
		run.Objects, run.LastTerm, next, cause = append(run.Objects, s.object), max(run.LastTerm, s.lastTerm), s.name.Next, ""
		run.Keys = AddKeyUses(run.Keys, s.keys, next)
	}
	skipTo(uploadedEnd)
	return r
}

// readableEnd searches a run backward for its last visible message. A corrupt block counts as visible, so that readers learn of it.
func readableEnd(ctx context.Context, source Source, run Run) (uint64, error) {
	for _, o := range slices.Backward(run.Objects) {
		f, err := fetchFooter(ctx, source, run.name(o), int64(o.Size))
		if err != nil {
			return 0, err
		}
		for _, b := range slices.Backward(f.BlocksFrom(run.Start)) {
			data, err := ReadRange(ctx, source, run.name(o).String(), b.Pos, b.Size)
			if err != nil {
				return 0, err
			}
			end := b.Next
			if block, err := newBlockSource(run.name(o), b, data); err == nil {
				end = visibleEnd(block.records, f.Aborts)
			}
			if end > 0 {
				return max(end, run.Start), nil
			}
		}
	}
	return run.Start, nil
}

// visibleEnd returns the offset after the last plain or committed batch of verified records, or 0. A segment is uploaded only when all
// its transactions are decided, so one that is not among the aborts has committed.
func visibleEnd(records []byte, aborts []txn.Abort) (end uint64) {
	for len(records) > 0 {
		h, _ := record.ParseHeader(records)
		aborted := h.Transactional && slices.ContainsFunc(aborts, func(a txn.Abort) bool {
			return a.ProducerID == h.Producer && a.FirstOffset <= h.Offset && h.Offset < a.MarkerOffset
		})
		if h.IsData() && !h.Marker && !aborted {
			end = h.NextOffset()
		}
		records = records[h.Length:]
	}
	return end
}
