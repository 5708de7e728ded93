package partition

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/whippetmq/whippet/internal/storage/segment"
)

// sized makes segments of one message each.
func sized(sizes ...int64) (segs []segment.Info) {
	for i, size := range sizes {
		segs = append(segs, segment.Info{BaseOffset: uint64(i), NextOffset: uint64(i + 1), DataBytes: size})
	}
	return segs
}

func TestExcess(t *testing.T) {
	t.Parallel()
	type topic = [][]segment.Info
	for name, c := range map[string]struct {
		topic topic
		want  []uint64
	}{
		"uneven and within the limit":       {topic{sized(25, 25, 25, 20), sized(5), nil}, []uint64{0, 0, 0}},
		"the largest partition shrinks":     {topic{sized(5, 5), sized(20, 20, 20, 20, 20, 20)}, []uint64{0, 2}},
		"equal partitions shrink in turn":   {topic{sized(20, 20, 20, 5), sized(20, 20, 20, 5)}, []uint64{1, 1}},
		"newest messages stay up to 5/4":    {topic{sized(25), sized(25), sized(25), sized(25), sized(25)}, []uint64{0, 0, 0, 0, 0}},
		"newest messages do not stay above": {topic{sized(25), sized(25), sized(26), sized(25), sized(25)}, []uint64{0, 0, 1, 0, 0}},
		"a large segment stays up to 5/4":   {topic{sized(100, 25)}, []uint64{0}},
		"a large segment does not above":    {topic{sized(100, 26)}, []uint64{1}},
	} {
		if got := Excess(100, c.topic); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// Primaries trim in any order, each by a plan of its own. None deletes more than the first plan did, and the topic ends within 5/4.
func TestExcessNeedsNoAgreement(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.Uint64Range(1, 300).Draw(t, "limit")
		var topic [][]segment.Info
		for _, sizes := range rapid.SliceOfN(rapid.SliceOfN(rapid.Int64Range(1, 40), 0, 6), 1, 6).Draw(t, "sizes") {
			topic = append(topic, sized(sizes...))
		}
		first := Excess(limit, topic)
		for {
			var total uint64
			var due []int
			excess := Excess(limit, topic)
			for i, segs := range topic {
				for _, s := range segs {
					total += uint64(s.DataBytes)
				}
				if excess[i] > first[i] {
					t.Fatalf("the plan grew from %v to %v", first, excess)
				}
				if excess[i] > 0 {
					due = append(due, i)
				}
			}
			if len(due) == 0 && total > limit+limit/4 || len(due) > 0 && total <= limit {
				t.Fatalf("%d bytes, plan %v", total, excess)
			}
			if len(due) == 0 {
				return
			}
			i := rapid.SampledFrom(due).Draw(t, "next")
			topic[i] = slices.DeleteFunc(topic[i], func(s segment.Info) bool { return s.NextOffset <= excess[i] })
		}
	})
}

func TestActiveSegmentAboveSizeLimit(t *testing.T) {
	t.Parallel()
	s := newShelf(t, 1<<20)
	for range 10 {
		s.send(1, 1000)
	}
	s.run(store(1, 4))
	if steps := s.due(s.limited(keepAll(), 5000)); !slices.Equal(steps, []CutKind{SealSegment}) {
		t.Errorf("with a consumer halfway through: %v", steps)
	}
	s.send(1, 1000)
	if steps := s.due(s.limited(keepAll(), 1)); steps != nil {
		t.Errorf("while it holds the sealed segment: %v", steps)
	}
	s.run(store(1, 10))
	if held := s.p.Holders(s.limited(keepAll(), 1)); held != nil {
		t.Errorf("a consumer that has read everything holds %+v", held)
	}
	if steps := s.due(s.limited(keepAll(), 1)); !slices.Equal(steps, []CutKind{TrimBelow, SealSegment, TrimBelow}) || s.p.Stats().Bytes != 0 {
		t.Errorf("after it has read everything: %v, %+v", steps, s.p.Stats())
	}
}

// What is being deleted anyway must not cost other partitions their messages.
func TestSizesLeaveOutPendingDeletions(t *testing.T) {
	t.Parallel()
	s := newShelf(t, 5000)
	for range 18 {
		s.send(1, 1000)
	}
	r := keepAll()
	all := s.p.Sizes(r)
	r.Below = all[2].BaseOffset
	if got := s.p.Sizes(r); !slices.Equal(got, all[2:]) {
		t.Errorf("%d of %d segments count when two are to be deleted", len(got), len(all))
	}
	r.Generation = 5
	if got := s.p.Sizes(r); got != nil {
		t.Errorf("%d segments count before a purge", len(got))
	}
}
