package store

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/internal/storage/timeindex"
)

// timeReadBytes is how much a search by time reads at once.
const timeReadBytes = 1 << 20

// timeReader passes the records from an offset on to visit, until it has read about timeReadBytes. It returns where to continue.
type timeReader func(from uint64, visit func(ListedOffset)) (next uint64, err error)

// timeSearch is one search in adjacent spans, which it owns. It reads only those that may have the result.
type timeSearch struct {
	spans []timeindex.Span
	read  timeReader
}

// first returns the first record with a timestamp of at least t.
func (s timeSearch) first(t int64) (found ListedOffset, err error) {
	found = noOffset()
	match := func(r ListedOffset) {
		if found.Offset < 0 && r.Timestamp >= t {
			found = r
		}
	}
	var from uint64 // one read may pass many spans of compacted records
	for _, span := range s.spans {
		for from = max(from, span.First); span.Newest >= t && from < span.End; {
			if from, err = s.read(from, match); err != nil || found.Offset >= 0 {
				return found, err
			}
		}
	}
	return found, nil
}

// newest returns the first record with the highest timestamp.
func (s timeSearch) newest() (found ListedOffset, err error) {
	found = noOffset()
	better := func(timestamp, offset int64) bool {
		return timestamp > found.Timestamp || timestamp == found.Timestamp && offset < found.Offset
	}
	slices.SortFunc(s.spans, func(a, b timeindex.Span) int {
		return cmp.Or(cmp.Compare(b.Newest, a.Newest), cmp.Compare(a.First, b.First))
	})
	for _, span := range s.spans {
		for from := span.First; from < span.End && better(span.Newest, int64(from)); {
			if from, err = s.read(from, func(r ListedOffset) {
				if uint64(r.Offset) < span.End && better(r.Timestamp, r.Offset) {
					found = r
				}
			}); err != nil {
				return noOffset(), err
			}
		}
	}
	return found, nil
}

func noOffset() ListedOffset { return ListedOffset{-1, -1, -1} }
