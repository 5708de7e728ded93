package snapshot

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func TestMovesLeaveSlotsForRepairs(t *testing.T) {
	s := newSlots()
	count := func(move bool) (n int) {
		for s.tryAcquire(move) {
			n++
		}
		return n
	}
	if moves, repairs := count(true), count(false); moves != 6 || repairs != 2 {
		t.Fatalf("%d moves and %d repairs", moves, repairs)
	}
	// A move that gets no slot keeps nothing.
	s.release(true)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if !s.tryAcquire(false) || s.tryAcquire(true) || !errors.Is(s.acquire(ctx, true), context.Canceled) || len(s.moves) != 5 {
		t.Errorf("%d slots of moves are taken, want 5", len(s.moves))
	}
}

func TestPacerIsSharedByAllMoves(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p, start := &Pacer{rate: 1 << 20}, time.Now()
		var moves sync.WaitGroup
		for range 4 {
			moves.Go(func() {
				for range 16 {
					if err := p.Wait(t.Context(), 64<<10); err != nil {
						t.Error(err)
					}
				}
			})
		}
		moves.Wait()
		if took, want := time.Since(start), 4*time.Second-paceBurst; took != want {
			t.Errorf("4 MiB took %v of simulated time, want %v", took, want)
		}
	})
}
