package admission

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

const window = 1 << 20

var limits = Limits{Window: window, MaxPending: 32 * window}

func entered(w *Waiter) bool {
	select {
	case <-w.admitted:
		return true
	default:
		return false
	}
}

// fillNode closes the node's window with two partitions.
func fillNode(t *testing.T, s *Scheduler) (first, second *Flow) {
	first, second = new(Flow), new(Flow)
	if !s.TryEnter(0, first, window) || !s.TryEnter(0, second, window) || s.TryEnter(0, new(Flow), window) {
		t.Fatal("the node's window is not two windows")
	}
	return first, second
}

func TestWindowDoublesWithEachRoundTripAndThenCloses(t *testing.T) {
	s, f := NewScheduler(limits), new(Flow)
	fill := func(now time.Duration) (bytes int64) {
		for s.TryEnter(now, f, window/4) {
			bytes += window / 4
		}
		s.Leave(now, f, bytes, bytes)
		return bytes / window
	}
	var got []int64
	for trip := range time.Duration(7) {
		got = append(got, fill(trip*70*time.Millisecond))
	}
	got = append(got, fill(time.Minute))
	if want := []int64{1, 2, 4, 8, 16, 32, 32, 1}; !slices.Equal(got, want) {
		t.Errorf("windows %v, want %v", got, want)
	}
}

// A follower acknowledges a message as a whole, so on a slow link all pending writes commit at once.
func TestBurstsOnASlowLinkDoNotGrow(t *testing.T) {
	const transferTime = 500 * time.Millisecond // of one write
	for _, partitions := range []int{1, 3} {
		s, flows := NewScheduler(limits), make([]Flow, partitions)
		var now, longest time.Duration
		for range 100 {
			writes := make([]int64, partitions)
			var burst time.Duration
			for i := range flows {
				for s.TryEnter(now, &flows[i], window) {
					writes[i]++
					burst += transferTime
				}
			}
			now += burst
			longest = max(longest, burst)
			for i, n := range writes {
				s.Leave(now, &flows[i], n*window, n*window)
			}
		}
		if longest < time.Second || longest > 3500*time.Millisecond {
			t.Errorf("with %d partitions, the slowest commit took %v", partitions, longest)
		}
	}
}

func TestFailedWritesDoNotWidenAWindow(t *testing.T) {
	s, f := NewScheduler(limits), new(Flow)
	s.TryEnter(0, f, window)
	s.Leave(0, f, window, 0)
	if !s.TryEnter(0, f, window) || s.TryEnter(0, f, window) {
		t.Error("the window has changed")
	}
}

func TestWaitersOfAPartitionEnterInOrder(t *testing.T) {
	s, f := NewScheduler(limits), new(Flow)
	s.TryEnter(0, f, window)
	large, small := s.Enqueue(f, 8*window, 0), s.Enqueue(f, 1, 0)
	s.Leave(0, f, window, 0)
	if !entered(large) || entered(small) || s.TryEnter(0, f, 1) {
		t.Error("a later write has passed an earlier one")
	}
}

func TestPromptRetryResumesItsPosition(t *testing.T) {
	const sender, other = 1, 2
	for name, samePartition := range map[string]bool{"in its partition": true, "among partitions": false} {
		for pause, wantFirst := range map[time.Duration]bool{retryWindow: true, retryWindow + 1: false} {
			s := NewScheduler(limits)
			running, _ := fillNode(t, s)
			f, neighbor := new(Flow), new(Flow)
			if samePartition {
				neighbor = f
			}
			first := s.Enqueue(f, window-1, sender)
			s.served = window // as if other partitions had had their turns
			s.Advance(time.Second)
			later := s.Enqueue(neighbor, window-1, other)
			s.Cancel(time.Second, first)
			s.drainedAt = time.Second + pause // the node's window is not stuck
			s.Advance(time.Second + pause)
			retry := s.Enqueue(f, window-1, sender)
			s.Leave(0, running, 1, 0)
			if entered(retry) != wantFirst || entered(later) == wantFirst {
				t.Errorf("%s, after %v: entered: retry %v, later write %v", name, pause, entered(retry), entered(later))
			}
		}
	}
}

func TestWaiterWithinItsPartitionsRateNeedsNoTurn(t *testing.T) {
	s, f := NewScheduler(limits), new(Flow)
	s.Force(f, window)
	s.Leave(0, f, window, window)
	fillNode(t, s)
	s.TryEnter(0, f, window)
	w := s.Enqueue(f, window, 0)
	s.Leave(0, f, window, window)
	if !entered(w) {
		t.Error("it waits for other partitions")
	}
}

func TestPartitionsTakeTurnsByBytes(t *testing.T) {
	s := NewScheduler(limits)
	running, _ := fillNode(t, s)
	crowded, lone, light := new(Flow), new(Flow), new(Flow)
	waiters := []*Waiter{
		s.Enqueue(crowded, window, 0), s.Enqueue(crowded, window, 0), s.Enqueue(lone, window, 0), s.Enqueue(light, window/2, 0),
	}
	var order []int
	s.Leave(0, running, 1, 0)
	for range waiters {
		for i, w := range waiters {
			if entered(w) && !slices.Contains(order, i) {
				order = append(order, i)
				s.Leave(0, w.flow, w.size, 0)
				break
			}
		}
	}
	if want := []int{3, 0, 2, 1}; !slices.Equal(order, want) {
		t.Errorf("order %v, want %v", order, want)
	}
}

func TestPartitionKeepsItsTurnWhenAWaiterGivesUp(t *testing.T) {
	s := NewScheduler(limits)
	running, _ := fillNode(t, s)
	f := new(Flow)
	impatient, later, successor := s.Enqueue(f, window, 0), s.Enqueue(new(Flow), window, 0), s.Enqueue(f, window, 0)
	s.Cancel(0, impatient)
	s.Leave(0, running, 1, 0)
	if !entered(successor) || entered(later) {
		t.Error("the partition has lost its turn")
	}
}

func TestSmallAndFlowingPartitionsDoNotWaitForOthers(t *testing.T) {
	s, flowing := NewScheduler(limits), new(Flow)
	s.Force(flowing, 4*window)
	s.Leave(0, flowing, 4*window, 4*window)
	fillNode(t, s)
	s.Enqueue(new(Flow), window, 0)
	if !s.TryEnter(0, flowing, 4*window) {
		t.Error("a partition cannot keep its rate")
	}
	var admitted int64
	for s.TryEnter(0, new(Flow), 16<<10) {
		admitted += 16 << 10
	}
	if admitted < window/2 || admitted > 2*window {
		t.Errorf("small writes to new partitions have added %d bytes", admitted)
	}
	if !s.TryEnter(0, new(Flow), 1<<10) {
		t.Error("they have left nothing for a smaller one")
	}
}

// Other partitions fill the node's window because they need a slow follower.
func TestPartitionWithFastCommitsPassesAFullWindow(t *testing.T) {
	const later = 5 * time.Second // its commit no longer widens its own window
	for took, want := range map[time.Duration]bool{promptCommit: true, promptCommit + 1: false} {
		s, f := NewScheduler(limits), new(Flow)
		s.TryEnter(0, f, window/8)
		s.Leave(took, f, window/8, window/8)
		s.Advance(later)
		fillNode(t, s)
		s.Enqueue(new(Flow), window, 0)
		if got := s.TryEnter(later, f, window/2); got != want {
			t.Errorf("after a commit that took %v: entered is %t", took, got)
		}
		if s.TryEnter(later+promptCommit+1, f, window/4) {
			t.Errorf("after a commit that took %v: it passes others although its own write is slow", took)
		}
	}
}

func TestPartitionsWithFastCommitsShareHalfOfTheReserve(t *testing.T) {
	const later = 5 * time.Second
	s, first, second := NewScheduler(limits), new(Flow), new(Flow)
	for _, f := range []*Flow{first, second} {
		s.TryEnter(0, f, 1)
		s.Leave(0, f, 1, 1)
	}
	s.Advance(later)
	fillNode(t, s)
	if !s.TryEnter(later, first, window) || s.TryEnter(later, second, window) {
		t.Fatal("they do not share one window")
	}
	if !s.TryEnter(later, new(Flow), 8<<10) {
		t.Error("they have left nothing for a small write")
	}
	w := s.Enqueue(second, window/2, 0)
	s.Leave(later, first, window, window)
	s.Recheck(later, second)
	if !entered(w) {
		t.Error("a waiter does not get the reserve once it is free")
	}
}

func TestSlowPartitionNeedsTheNodesWindowUntilItIsPromptAgain(t *testing.T) {
	s, f := NewScheduler(limits), new(Flow)
	s.TryEnter(0, f, window)
	s.Leave(3*time.Second, f, window, window)
	hog := new(Flow)
	s.TryEnter(0, hog, 8*window)
	if s.TryEnter(0, f, window/4) {
		t.Fatal("a slow commit was replaced for free")
	}
	if !s.TryEnter(0, f, 100) {
		t.Fatal("a small write has to wait")
	}
	s.Leave(0, f, 100, 100)
	if !s.TryEnter(0, f, window/4) {
		t.Error("the partition still counts as slow")
	}
}

func TestStuckPartitionsDoNotKeepTheNodeClosed(t *testing.T) {
	s := NewScheduler(limits)
	stuck, _ := fillNode(t, s)
	healthy := s.Enqueue(new(Flow), window, 0)
	s.Advance(7 * time.Second)
	if entered(healthy) {
		t.Fatal("a slow link counts as stuck")
	}
	s.Advance(8 * time.Second)
	if !entered(healthy) {
		t.Fatal("a healthy partition still waits")
	}
	s.Leave(9*time.Second, stuck, window, window)
	if s.excess != window {
		t.Errorf("excess is %d after bytes were released that no longer counted", s.excess)
	}
}

// The primary refuses forwarded sends for stuck partitions after a while, and their clients repeat them.
func TestWritesThatKeepFailingCountAsStuck(t *testing.T) {
	s := NewScheduler(limits)
	stuck, _ := fillNode(t, s)
	s.Leave(5*time.Second, stuck, window, 0)
	s.TryEnter(5*time.Second, stuck, window)
	healthy := s.Enqueue(new(Flow), window, 0)
	s.Advance(8 * time.Second)
	if !entered(healthy) {
		t.Error("a healthy partition still waits")
	}
}

func TestEveryWaiterEntersAndNothingRemains(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, flows := NewScheduler(Limits{Window: window, MaxPending: 3 * window}), make([]Flow, 5)
		var now time.Duration
		var writes []*Waiter
		finish := func(i int, committed bool) {
			w := writes[i]
			writes = slices.Delete(writes, i, i+1)
			switch {
			case s.Cancel(now, w):
			case committed:
				s.Leave(now, w.flow, w.size, w.size)
			default:
				s.Leave(now, w.flow, w.size, 0)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"write": func(t *rapid.T) {
				f, size := &flows[rapid.IntRange(0, 4).Draw(t, "flow")], int64(1)<<rapid.IntRange(8, 22).Draw(t, "size")
				w := &Waiter{flow: f, size: size, admitted: make(chan struct{})}
				if s.TryEnter(now, f, size) {
					close(w.admitted)
				} else {
					w = s.Enqueue(f, size, 0)
				}
				writes = append(writes, w)
			},
			"finish": func(t *rapid.T) {
				if len(writes) > 0 {
					finish(rapid.IntRange(0, len(writes)-1).Draw(t, "write"), rapid.Bool().Draw(t, "committed"))
				}
			},
			"wait": func(t *rapid.T) { now += time.Duration(rapid.IntRange(0, 12_000).Draw(t, "ms")) * time.Millisecond },
		})
		for len(writes) > 0 {
			i := slices.IndexFunc(writes, entered)
			if i < 0 {
				t.Fatalf("%d writes wait although nothing is pending", len(writes))
			}
			finish(i, true)
		}
		if s.excess != 0 || s.reserved != 0 || s.waiting != 0 || len(s.turns) != 0 {
			t.Fatalf("left over: %+v", s)
		}
	})
}

func TestGateGivesUpWithoutKeepingAnything(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		began := time.Now()
		g, f := NewGate(limits, func() time.Duration { return time.Since(began) }), new(Flow)
		g.TryEnter(f, window)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		reason := errors.New("no purpose")
		if err := g.Enter(ctx, f, 1, 0, func() error { return reason }); !errors.Is(err, reason) {
			t.Errorf("with a failing check: %v", err)
		}
		if err := g.Enter(ctx, f, 1, 0, func() error { return nil }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("at the deadline: %v", err)
		}
		time.AfterFunc(time.Second, func() { g.Leave(0, f, window, window) })
		if err := g.Enter(t.Context(), f, 1, 0, func() error { return nil }); err != nil || g.Waiting() != 0 || f.pending != 1 {
			t.Errorf("error %v, %d waiters, %d bytes pending", err, g.Waiting(), f.pending)
		}
	})
}
