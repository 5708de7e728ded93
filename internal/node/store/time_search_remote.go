package store

import (
	"math"

	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/storage/timeindex"
)

// tieredSearch is a timeSearch over both tiers. The manifest and the footers are the index of the offloaded offsets, so a search there
// reads one footer and one block, unless the best record was below the log start.
type tieredSearch struct {
	local   timeSearch // from remote.End on
	remote  tier.Log
	start   uint64 // of the log
	scanned *scannedRanges
}

// first returns the first record with a timestamp of at least t.
func (s tieredSearch) first(t int64) (ListedOffset, error) {
	for _, o := range s.remote.ObjectsFrom(s.start) {
		if o.MaxTimestamp < t {
			continue
		}
		search, err := s.within(o, t)
		if err != nil {
			return noOffset(), err
		}
		if found, err := search.first(t); err != nil || found.Offset >= 0 {
			return found, err
		}
	}
	return s.local.first(t)
}

// newest returns the first record with the highest timestamp.
func (s tieredSearch) newest() (ListedOffset, error) {
	found, err := s.local.newest()
	objects := s.remote.ObjectsFrom(s.start)
	if err != nil || len(objects) == 0 {
		return found, err
	}
	// The highest timestamp of the first object may be that of a deleted record, so the best of the others is a candidate too.
	best := tier.Object{MaxTimestamp: tier.NoTimestamp}
	for _, o := range objects[1:] {
		if o.MaxTimestamp > best.MaxTimestamp {
			best = o
		}
	}
	for _, o := range []tier.Object{best, objects[0]} { // of equal timestamps, the lower offset comes last and wins
		if o.MaxTimestamp < max(found.Timestamp, 0) {
			continue
		}
		search, err := s.within(o, math.MaxInt64)
		if err != nil {
			return noOffset(), err
		}
		switch candidate, err := search.newest(); {
		case err != nil:
			return noOffset(), err
		case candidate.Timestamp >= found.Timestamp:
			found = candidate
		}
	}
	return found, nil
}

// within returns the search of one object. See scannedRanges.reader for sought.
func (s tieredSearch) within(o tier.Object, sought int64) (timeSearch, error) {
	footer, err := s.remote.Footer(o)
	if err != nil {
		return timeSearch{}, remoteError(err)
	}
	var spans []timeindex.Span
	for _, b := range footer.BlocksFrom(s.start) {
		spans = append(spans, timeindex.Span{First: max(b.Base, s.start), End: b.Next, Newest: b.MaxTimestamp})
	}
	return timeSearch{spans, s.scanned.reader(o.Sum, footer, sought, s.local.read)}, nil
}
