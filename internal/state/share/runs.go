package share

import (
	"iter"
	"math"
	"slices"
	"sort"
)

// noEnd is above every offset.
const noEnd = math.MaxUint64

// Span is the offsets from From up to, but not including, To.
type Span struct{ From, To uint64 }

// Len returns the number of offsets.
func (s Span) Len() uint64 { return s.To - min(s.From, s.To) }

// Head returns at most the first n offsets.
func (s Span) Head(n uint64) Span { return Span{s.From, s.From + min(n, s.Len())} }

func (s Span) below(end uint64) Span { return Span{s.From, min(s.To, end)} }

type run[V comparable] struct {
	value V
	Span
}

// runs maps offsets to values. Its runs are ascending, disjoint and not empty, and adjacent ones have different values.
type runs[V comparable] []run[V]

// offsetSet is a set of offsets.
type offsetSet = runs[struct{}]

// search returns the index of the first run that ends after an offset.
func (r runs[V]) search(offset uint64) int {
	return sort.Search(len(r), func(i int) bool { return r[i].To > offset })
}

// first returns the first run in s, cut to s.
func (r runs[V]) first(s Span) (found run[V], ok bool) {
	i := r.search(s.From)
	if i == len(r) {
		return found, false
	}
	found = run[V]{r[i].value, Span{max(r[i].From, s.From), min(r[i].To, s.To)}}
	return found, found.Len() > 0
}

// within iterates over the runs in s, cut to s. The loop may modify r.
func (r *runs[V]) within(s Span) iter.Seq2[Span, V] {
	return func(yield func(Span, V) bool) {
		for found, ok := r.first(s); ok && yield(found.Span, found.value); {
			found, ok = r.first(Span{found.To, s.To})
		}
	}
}

// gaps iterates over the parts of s that have no value. The loop may set them.
func (r *runs[V]) gaps(s Span) iter.Seq[Span] {
	return func(yield func(Span) bool) {
		for s.Len() > 0 {
			found, ok := r.first(s)
			if !ok {
				found.Span = Span{s.To, s.To}
			}
			if found.From > s.From && !yield(Span{s.From, found.From}) {
				return
			}
			s.From = found.To
		}
	}
}

// count returns how many offsets of s have a value.
func (r runs[V]) count(s Span) (n uint64) {
	for i := r.search(s.From); i < len(r) && r[i].From < s.To; i++ {
		n += Span{max(r[i].From, s.From), min(r[i].To, s.To)}.Len()
	}
	return n
}

func (r *runs[V]) set(s Span, value V) { r.replace(s, run[V]{value, s}) }

func (r *runs[V]) remove(s Span) { r.replace(s, run[V]{}) }

// rewrite replaces the value of each run. It takes one pass, whereas each call of set may move all later runs.
func (r *runs[V]) rewrite(value func(run[V]) V) {
	out := (*r)[:0]
	for _, next := range *r {
		next.value = value(next)
		if n := len(out); n > 0 && out[n-1].To == next.From && out[n-1].value == next.value {
			out[n-1].To = next.To
		} else {
			out = append(out, next)
		}
	}
	*r = out
}

// replace puts a run, which is empty or covers s, in the place of s.
func (r *runs[V]) replace(s Span, with run[V]) {
	if s.Len() == 0 {
		return
	}
	all := *r
	i := all.search(s.From - min(s.From, 1)) // all[i:j] overlap or touch s
	j := i
	for j < len(all) && all[j].From <= s.To {
		j++
	}
	pieces := [3]run[V]{1: with}
	if i < j {
		pieces[0], pieces[2] = all[i], all[j-1]
		pieces[0].To, pieces[2].From = s.From, s.To
	}
	n := 0
	for _, piece := range pieces {
		switch {
		case piece.Len() == 0:
		case n > 0 && pieces[n-1].To == piece.From && pieces[n-1].value == piece.value:
			pieces[n-1].To = piece.To
		default:
			pieces[n] = piece
			n++
		}
	}
	if *r = slices.Replace(all, i, j, pieces[:n]...); cap(*r) > 4*len(*r)+64 {
		*r = slices.Clone(*r)
	}
}
