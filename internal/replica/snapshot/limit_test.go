package snapshot

import (
	"context"
	"errors"
	"testing"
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
