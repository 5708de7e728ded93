package window

import (
	"slices"
	"testing"
	"time"
)

const mib = 1 << 20

// fullWindow returns a window of 1 MiB, and the flow that has used it up with the entries up to index 10.
func fullWindow(t *testing.T) (*Window, *Flow) {
	w := &Window{}
	w.Resize(mib)
	f := w.Open(func() {})
	if got := f.Request(mib); got != mib {
		t.Fatalf("an empty window granted %d", got)
	}
	f.Read(10, mib)
	return w, f
}

func TestWhatReleasesARead(t *testing.T) {
	for name, tt := range map[string]struct {
		event    func(*Window, *Flow)
		released bool
	}{
		"acknowledged":        {func(_ *Window, f *Flow) { f.Advance(10, 11) }, true},
		"partly acknowledged": {func(_ *Window, f *Flow) { f.Advance(9, 11) }, false},
		"to be repeated":      {func(_ *Window, f *Flow) { f.Advance(4, 5) }, true},
		"closed":              {func(_ *Window, f *Flow) { f.Close() }, true},
		"expired":             {func(w *Window, _ *Flow) { w.Expire(3, 3) }, true},
		"renewed":             {func(w *Window, f *Flow) { w.Expire(2, 3); f.Renew(); w.Expire(4, 3) }, false},
	} {
		w, holder := fullWindow(t)
		woken := false
		next := w.Open(func() { woken = true })
		if next.Request(mib) != 0 || !next.Waiting() {
			t.Fatalf("%s: a full window has granted more", name)
		}
		if tt.event(w, holder); woken != tt.released || (next.Request(mib) == mib) != tt.released {
			t.Errorf("%s: woken: %t", name, woken)
		}
	}
}

func TestExpiredFlowWaitsForItsFollower(t *testing.T) {
	w, f := fullWindow(t)
	if w.Expire(time.Minute, time.Second); f.Request(1) != 0 {
		t.Error("it reads on for a follower that does not respond")
	}
	if f.Advance(10, 11); f.Request(mib) != mib || w.used != mib {
		t.Errorf("after a late acknowledgement, %d bytes are used", w.used)
	}
}

func TestSmallerReadsGoFirstAndClosedOnesAreSkipped(t *testing.T) {
	w, holder := fullWindow(t)
	var flows []*Flow
	var order []int
	for i, size := range []int64{mib, mib, mib, mib, mib / 4} {
		flows = append(flows, w.Open(func() { order = append(order, i) }))
		flows[i].Request(size)
	}
	flows[2].Close()
	holder.Close()
	for i := 0; i < len(order); i++ {
		flows[order[i]].Read(0, 0)
	}
	if !slices.Equal(order, []int{0, 4, 1, 3}) || w.used != 0 {
		t.Errorf("order %v, %d bytes used", order, w.used)
	}
}

func TestSmallReadsOverdrawOnce(t *testing.T) {
	w, _ := fullWindow(t)
	var granted int64
	for range 100 {
		granted += w.Open(func() {}).Request(SmallRead)
	}
	if granted != mib {
		t.Errorf("granted %d bytes beyond the window", granted)
	}
}

func TestHugeEntrySuspendsOtherGrants(t *testing.T) {
	w := &Window{}
	w.Resize(2 * mib)
	a, b := w.Open(func() {}), w.Open(func() {})
	a.Request(mib)
	b.Request(mib)
	if a.Read(1, 64*mib); b.Request(mib) != 0 {
		t.Error("a second huge entry may be read")
	}
	if a.Advance(1, 2); b.Request(mib) != mib {
		t.Error("the grant is lost")
	}
}
