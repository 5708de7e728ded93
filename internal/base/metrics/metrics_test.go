package metrics

import (
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testalloc"
)

func TestHistogram(t *testing.T) {
	var h Histogram
	for _, d := range []time.Duration{-1, 0, Bound(0), Bound(0) + 1, Bound(1), Bound(Buckets - 1), Bound(Buckets-1) + 1, time.Hour} {
		h.Observe(uint32(d), d)
	}
	got := h.Read()
	if got.Count != 8 || got.Buckets[0] != 3 || got.Buckets[1] != 5 || got.Buckets[Buckets-2] != 5 || got.Buckets[Buckets-1] != 6 {
		t.Errorf("%+v", got)
	}
	if want := 2*Bound(0) + 1 + Bound(1) + 2*Bound(Buckets-1) + 1 + time.Hour; got.Sum != want {
		t.Errorf("sum %v, want %v", got.Sum, want)
	}
}

func TestCounter(t *testing.T) {
	var (
		c  Counter
		h  Histogram
		wg sync.WaitGroup
	)
	for i := range uint32(2 * stripes) {
		wg.Go(func() {
			for range 1000 {
				c.Add(i, 2)
				h.Observe(i, time.Millisecond)
			}
		})
	}
	wg.Wait()
	if c.Sum() != 4000*stripes || h.Read().Count != 2000*stripes {
		t.Errorf("%d, %+v", c.Sum(), h.Read())
	}
	if n := testalloc.PerRun(t, 100, func() { c.Add(1, 1); h.Observe(1, 1) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
