package kafka

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
)

const (
	// minProduceWindow is how many bytes a connection may always have in flight.
	minProduceWindow = 1 << 20
	// windowPeriod is the length of the two periods whose completed bytes widen the window.
	windowPeriod = time.Second
)

// produceWindow limits a connection's batches in flight to about what it has completed in the last two seconds. A deeper queue before a
// slow link or disk would make them time out and commit anyway, and a producer without an id would then store them twice. While
// replication keeps up, the window doubles with each round trip.
//
// The zero value is ready to use. It is safe for the reader and the writer of a connection.
type produceWindow struct {
	inFlight atomic.Int64
	changed  memory.Waiters

	mu                sync.Mutex
	began             time.Time // of the current period
	current, previous int64     // bytes completed
}

// await waits until another request may be read, at most until those in flight time out. It returns false if gone is closed first.
func (w *produceWindow) await(gone <-chan struct{}) bool {
	return w.changed.Wait(gone, func() bool {
		excess := w.inFlight.Load() - minProduceWindow
		return excess < 0 || excess < w.addCompleted(0)
	})
}

// enter counts a request, and returns what to pass to leave. Small requests are limited by their number alone.
func (w *produceWindow) enter(bytes int64) int64 {
	if bytes <= minProduceWindow/maxPipelined {
		return 0
	}
	w.inFlight.Add(bytes)
	return bytes
}

func (w *produceWindow) leave(bytes int64) {
	if bytes > 0 {
		w.addCompleted(bytes)
		w.inFlight.Add(-bytes)
		w.changed.Wake()
	}
}

// addCompleted returns the total of both periods.
func (w *produceWindow) addCompleted(bytes int64) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch age := time.Since(w.began); {
	case age >= 2*windowPeriod:
		w.began, w.current, w.previous = time.Now(), 0, 0
	case age >= windowPeriod:
		w.began, w.current, w.previous = w.began.Add(windowPeriod), 0, w.current
	}
	w.current += bytes
	return w.current + w.previous
}
