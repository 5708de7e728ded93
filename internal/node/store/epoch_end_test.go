package store

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSearchEpochEnd(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var spans []epochSpan
		var next uint64
		for n, epoch := random.IntN(20), int32(1); n > 0; n-- {
			span := epochSpan{next, next + 1 + random.Uint64N(5), epoch}
			if next, epoch = span.next, epoch+random.Int32N(3); random.IntN(4) > 0 { // otherwise compaction has deleted it
				spans = append(spans, span)
			}
		}
		start, epoch, want := random.Uint64N(next+1), random.Int32N(20), next
		if i := slices.IndexFunc(spans, func(s epochSpan) bool { return s.next > start && s.epoch > epoch }); i >= 0 {
			want = max(spans[i].first, start)
		}
		got, err := searchEpochEnd(start, next, epoch, func(offset uint64) (epochSpan, error) {
			if i := slices.IndexFunc(spans, func(s epochSpan) bool { return s.next > offset }); i >= 0 {
				return spans[i], nil
			}
			return epochSpan{}, nil
		})
		if got != want || err != nil {
			t.Fatalf("epoch %d ends at %d, %v; want %d in %v from %d to %d", epoch, got, err, want, spans, start, next)
		}
	}
}

func TestSearchEpochEndReadsFewBatches(t *testing.T) {
	t.Parallel()
	const size = 1 << 40
	for want, limit := range map[uint64]int{size: 1, size - 10: 8, 12345: 55} {
		reads := 0
		got, _ := searchEpochEnd(0, size, 1, func(offset uint64) (epochSpan, error) {
			if reads++; offset < want {
				return epochSpan{offset, offset + 1, 1}, nil
			}
			return epochSpan{offset, offset + 1, 2}, nil
		})
		if got != want || reads > limit {
			t.Errorf("found %d with %d reads, want %d with at most %d", got, reads, want, limit)
		}
	}
}
