package snapshot

import "context"

const (
	// maxTransfers limits a node's concurrent offers, downloads and served requests, each separately.
	maxTransfers = 8
	// maxMoves is how many of them may fill learners. The rest is reserved for voters, whose groups are short of a replica.
	maxMoves = maxTransfers - 2

	// MinMoveRate is the lowest rate limit, in bytes per second. Below it, concurrent copies could time out between two chunks.
	MinMoveRate = 1 << 20
)

// slots limits concurrent transfers of one kind. A move takes a slot of both semaphores.
type slots struct{ all, moves chan struct{} }

func newSlots() slots { return slots{make(chan struct{}, maxTransfers), make(chan struct{}, maxMoves)} }

func (s slots) tryAcquire(move bool) bool {
	if move && !trySend(s.moves) {
		return false
	}
	acquired := trySend(s.all)
	if move && !acquired {
		<-s.moves
	}
	return acquired
}

func trySend(c chan<- struct{}) bool {
	select {
	case c <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s slots) acquire(ctx context.Context, move bool) error {
	if move {
		select {
		case s.moves <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	select {
	case s.all <- struct{}{}:
		return nil
	case <-ctx.Done():
		if move {
			<-s.moves
		}
		return ctx.Err()
	}
}

func (s slots) release(move bool) {
	<-s.all
	if move {
		<-s.moves
	}
}
