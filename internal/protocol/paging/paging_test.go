package paging

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func itself(e Entry) Entry { return e }

// walk reads all pages.
func walk(t rapid.TB, l List[Entry], q Query, visible func(Entry) bool) (all []Entry) {
	for {
		page, next := l.Page(q, visible)
		all = append(all, page...)
		if len(page) == 0 && !q.After.IsZero() {
			t.Fatalf("a cursor led to an empty page: %+v", q)
		}
		if next.IsZero() {
			return all
		}
		if len(page) != int(q.Limit) || next.id != uint64(page[len(page)-1].ID) {
			t.Fatalf("page %v of %+v has the cursor %+v", page, q, next)
		}
		q.After = next
	}
}

func TestPagesAddUpToTheSortedVisibleList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ids := rapid.SliceOfDistinct(rapid.OneOf(rapid.Uint32Max(40), rapid.Just(uint32(math.MaxUint32))), rapid.ID).Draw(t, "ids")
		slices.Sort(ids)
		q := Query{
			Order:      rapid.SampledFrom([]Order{ByID, ByCreation}).Draw(t, "order"),
			Descending: rapid.Bool().Draw(t, "descending"),
			Limit:      rapid.Uint32Max(5).Draw(t, "limit"),
			Name:       rapid.SampledFrom([]string{"", "a", "B"}).Draw(t, "filter"),
		}
		visible := func(e Entry) bool { return e.ID%4 != 1 }
		var entries, want []Entry
		for _, id := range ids {
			e := Entry{id, rapid.Uint64Max(3).Draw(t, "created"), rapid.SampledFrom([]string{"a", "ab", "Ba"}).Draw(t, "name")}
			entries = append(entries, e)
			if visible(e) && strings.Contains(e.Name, q.Name) {
				want = append(want, e)
			}
		}
		if q.Order == ByCreation {
			slices.SortStableFunc(want, func(a, b Entry) int { return cmp.Compare(a.CreatedAt, b.CreatedAt) })
		}
		if q.Descending {
			slices.Reverse(want)
		}
		if got := walk(t, SliceList(entries, itself), q, visible); !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}

func TestCursorNeedsNoEntry(t *testing.T) {
	l := SliceList([]Entry{{ID: 1}, {ID: 5}, {ID: math.MaxUint32}}, itself)
	for _, tt := range []struct {
		after      uint64
		descending bool
		want       int
	}{{3, false, 2}, {3, true, 1}, {0, true, 0}, {1 << 32, false, 0}, {1 << 32, true, 3}} {
		page, _ := l.Page(Query{After: Cursor{set: true, id: tt.after}, Descending: tt.descending}, nil)
		if len(page) != tt.want {
			t.Errorf("%+v: %v", tt, page)
		}
	}
}

func TestWalkInOrderOfIDsIsLinear(t *testing.T) {
	entries := make([]Entry, 50_000)
	for i := range entries {
		entries[i].ID = uint32(i)
	}
	list := SliceList(entries, itself)
	for _, descending := range []bool{false, true} {
		read := 0
		counted := List[Entry]{Entry: itself, From: func(id uint32, descending bool) iter.Seq[Entry] {
			return func(yield func(Entry) bool) {
				for e := range list.From(id, descending) {
					read++
					if !yield(e) {
						return
					}
				}
			}
		}}
		all := walk(t, counted, Query{Limit: DefaultLimit, Descending: descending}, nil)
		if len(all) != len(entries) || read > len(entries)*11/10 {
			t.Errorf("descending %v: %d elements were read to return %d", descending, read, len(all))
		}
	}
}

func TestCursorText(t *testing.T) {
	for text, want := range map[string]Cursor{
		"pg1_AQcAAAAAAAAA":            {set: true, id: 7},
		"pg1_AgEAAAAAAAAAAgAAAAAAAAA": {set: true, order: ByCreation, createdAt: 1, id: 2},
	} {
		got, err := ParseCursor(text)
		if err != nil || got != want || want.Text() != text {
			t.Errorf("%s: %+v, %v; encoded as %s", text, got, err, want.Text())
		}
	}
	for _, text := range []string{"", "pg1_", "AQcAAAAAAAAA", "pg1_AQcAAAAAAAAA==", "pg1_AQcAAAAA", "pg1_AgcAAAAAAAAA", "pg1_AwcAAAAAAAAA"} {
		if _, err := ParseCursor(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
