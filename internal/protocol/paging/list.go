package paging

import (
	"iter"
	"math"
	"slices"
	"sort"
	"strings"
)

// Entry is what a query needs to know about an element of a list.
type Entry struct {
	ID        uint32
	CreatedAt uint64
	Name      string
}

// List is an immutable list whose elements have distinct ids.
type List[T any] struct {
	// From yields the elements in the order of their ids, upwards or downwards. It starts at an id, which need not exist.
	From  func(id uint32, descending bool) iter.Seq[T]
	Entry func(T) Entry
}

// SliceList returns the list of a slice that is sorted by id.
func SliceList[T any](sorted []T, entry func(T) Entry) List[T] {
	from := func(id uint32, descending bool) iter.Seq[T] {
		if !descending {
			start := sort.Search(len(sorted), func(i int) bool { return entry(sorted[i]).ID >= id })
			return slices.Values(sorted[start:])
		}
		end := sort.Search(len(sorted), func(i int) bool { return entry(sorted[i]).ID > id })
		return func(yield func(T) bool) {
			for _, element := range slices.Backward(sorted[:end]) {
				if !yield(element) {
					return
				}
			}
		}
	}
	return List[T]{From: from, Entry: entry}
}

// Page returns the visible elements that a query selects, and the cursor of the next page if there is one. A nil visible shows all.
// The cursor is that of a returned element, and the next page is not empty, so neither reveals a hidden element.
//
// visible is asked only about the elements from the query's cursor to the first one of the next page. In the order of ids, no others are
// read. The order of creation has no index, so each page also reads the [Entry] of all others.
func (l List[T]) Page(q Query, visible func(T) bool) (page []T, next Cursor) {
	for element := range l.after(q) {
		if !strings.Contains(l.Entry(element).Name, q.Name) || visible != nil && !visible(element) {
			continue
		}
		if q.Limit > 0 && len(page) == int(q.Limit) {
			return page, l.cursor(q.Order, page[len(page)-1])
		}
		page = append(page, element)
	}
	return page, Cursor{}
}

// after yields the elements after the query's cursor, in the query's order.
func (l List[T]) after(q Query) iter.Seq[T] {
	var start uint32
	direction := 1
	if q.Descending {
		start = math.MaxUint32
		direction = -1
	}
	if q.Order == ByID && !q.After.IsZero() {
		start = uint32(min(q.After.id, math.MaxUint32))
	}
	remaining := func(yield func(T) bool) {
		for element := range l.From(start, q.Descending) {
			follows := q.After.IsZero() || direction*l.cursor(q.Order, element).compare(q.After) > 0
			if follows && !yield(element) {
				return
			}
		}
	}
	if q.Order == ByID {
		return remaining
	}
	// Unless many ids were reused, the elements are almost sorted already.
	return slices.Values(slices.SortedFunc(remaining, func(a, b T) int {
		return direction * l.cursor(q.Order, a).compare(l.cursor(q.Order, b))
	}))
}

func (l List[T]) cursor(order Order, element T) Cursor {
	entry := l.Entry(element)
	c := Cursor{set: true, order: order, id: uint64(entry.ID)}
	if order == ByCreation {
		c.createdAt = entry.CreatedAt
	}
	return c
}
