package loginqueue

import (
	"context"
	"errors"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

var (
	flooder = netip.MustParseAddr("192.0.2.1")
	other   = netip.MustParseAddr("192.0.2.2")
)

// rig is a queue whose only worker is busy until finish is called.
type rig struct {
	*Queue

	jobs    sync.WaitGroup
	unblock chan struct{}

	outcomes sync.Mutex
	ran      []string
	failed   map[string]error
}

func newRig() *rig {
	r := &rig{Queue: New(Limits{Workers: 1, Waiting: 100}), unblock: make(chan struct{}), failed: map[string]error{}}
	r.jobs.Go(func() { _ = r.Run(context.Background(), netip.Addr{}, func() { <-r.unblock }) })
	synctest.Wait()
	return r
}

func (r *rig) submit(ctx context.Context, from netip.Addr, names ...string) {
	for _, name := range names {
		r.jobs.Go(func() {
			err := r.Run(ctx, from, func() { r.ran = append(r.ran, name) })
			r.outcomes.Lock()
			defer r.outcomes.Unlock()
			if err != nil {
				r.failed[name] = err
			}
		})
		synctest.Wait()
	}
}

func (r *rig) finish(t *testing.T) {
	t.Helper()
	close(r.unblock)
	r.jobs.Wait()
	if r.idle != 1 || r.waiting != 0 || len(r.sources) != 0 || len(r.turns) != 0 {
		t.Errorf("%d idle workers, %d waiting jobs, %d sources and %d turns are left", r.idle, r.waiting, len(r.sources), len(r.turns))
	}
}

func (r *rig) wantOrder(t *testing.T, want ...string) {
	t.Helper()
	r.finish(t)
	if !slices.Equal(r.ran, want) {
		t.Errorf("ran %q, want %q; failed: %v", r.ran, want, r.failed)
	}
}

func TestAddressesTakeTurns(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := newRig()
		r.submit(t.Context(), flooder, "f1", "f2")
		r.submit(t.Context(), netip.AddrFrom16(flooder.As16()), "f3", "f4")
		r.submit(t.Context(), netip.MustParseAddr("2001:db8::1"), "n1")
		r.submit(t.Context(), netip.MustParseAddr("2001:db8::2"), "n2")
		r.submit(t.Context(), other, "o1", "o2")
		r.wantOrder(t, "f1", "n1", "o1", "f2", "n2", "o2", "f3", "f4")
	})
}

func TestNewestRunsFirstUnderAStandingBacklog(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := newRig()
		r.submit(t.Context(), flooder, "old")
		time.Sleep(standingAge)
		r.submit(t.Context(), flooder, "newer", "newest")
		r.submit(t.Context(), other, "o1", "o2")
		r.wantOrder(t, "newest", "o1", "newer", "o2", "old")
	})
}

func TestWaitsEnd(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := newRig()
		ctx, cancel := context.WithCancel(t.Context())
		r.submit(t.Context(), flooder, "late")
		r.submit(ctx, other, "canceled")
		cancel()
		time.Sleep(r.limits.Wait - time.Millisecond)
		r.submit(t.Context(), flooder, "in time")
		time.Sleep(time.Second)
		r.wantOrder(t, "in time")
		if !errors.Is(r.failed["late"], ErrBusy) || !errors.Is(r.failed["canceled"], context.Canceled) {
			t.Errorf("failed: %v", r.failed)
		}
	})
}

func TestFullQueueRefusesOnlyTheAddressThatFillsIt(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		r := newRig()
		r.submit(t.Context(), other, "before")
		r.submit(t.Context(), flooder, "oldest")
		r.submit(t.Context(), flooder, slices.Repeat([]string{"flood"}, r.limits.Waiting-2)...)
		r.submit(t.Context(), other, "after")
		r.finish(t)
		if len(r.failed) != 1 || !errors.Is(r.failed["oldest"], ErrBusy) || !slices.Equal(r.ran[:3], []string{"before", "flood", "after"}) {
			t.Errorf("began with %q; failed: %v", r.ran[:3], r.failed)
		}
	})
}

func TestCancellationsLoseNoWorker(t *testing.T) {
	const workers = 2
	q := New(Limits{Workers: workers})
	var running atomic.Int32
	var clients sync.WaitGroup
	for i := range 16 {
		clients.Go(func() {
			for range 200 {
				ctx, cancel := context.WithCancel(t.Context())
				clients.Go(cancel)
				_ = q.Run(ctx, netip.AddrFrom4([4]byte{3: byte(i % 3)}), func() {
					if running.Add(1) > workers {
						t.Error("too many jobs run")
					}
					runtime.Gosched()
					running.Add(-1)
				})
			}
		})
	}
	clients.Wait()
	if q.idle != workers || q.waiting != 0 {
		t.Errorf("%d idle workers, %d waiting jobs", q.idle, q.waiting)
	}
}
