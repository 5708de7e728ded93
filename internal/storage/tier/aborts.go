package tier

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// abortFinder collects the transactions that a segment's own markers abort. A partition forgets the aborts below its log start, but a
// rebuild or a recovery that precedes the trim reads the whole object. The zero value is ready to use.
type abortFinder struct {
	open  map[int64]openTransaction // by producer id
	found []txn.Abort
}

type openTransaction struct {
	number txn.Number
	first  uint64 // in this segment
}

// add takes the data records in their order.
func (f *abortFinder) add(h *record.Header, data []byte) {
	switch {
	case h.Transactional:
		_, number, _ := record.TransactionOf(data)
		if open, begun := f.open[h.Producer]; begun && number <= open.number { // a higher number means that the marker was lost
			return
		}
		if f.open == nil {
			f.open = map[int64]openTransaction{}
		}
		f.open[h.Producer] = openTransaction{number, h.Offset}
	case h.Marker && !record.IsGap(data):
		marker := record.MarkerOf(data)
		open, begun := f.open[marker.Producer.ID]
		if !begun || open.number != marker.Number {
			return
		}
		delete(f.open, marker.Producer.ID)
		if !marker.Commit {
			f.found = append(f.found, txn.Abort{ProducerID: marker.Producer.ID, FirstOffset: open.first, MarkerOffset: h.Offset})
		}
	}
}

// complete returns the known aborts and those that were found, by first offset. A known one may begin in an earlier segment.
func (f *abortFinder) complete(known []txn.Abort) []txn.Abort {
	markers := make(map[uint64]bool, len(known))
	for _, a := range known {
		markers[a.MarkerOffset] = true
	}
	all := slices.Clone(known)
	for _, a := range f.found {
		if !markers[a.MarkerOffset] {
			all = append(all, a)
		}
	}
	slices.SortStableFunc(all, func(a, b txn.Abort) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return all
}
