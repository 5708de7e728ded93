package replica

import (
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testseed"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// patience is the deadline of a wait for something that must happen.
const patience = testwait.Timeout

// latency is the transit time of a message between two hosts. Computation takes no virtual time, so without it a loop of requests would
// stop the clock, and no request would be in flight during a fault.
const latency = 200 * time.Microsecond

// inVirtualTime runs a test in which a pause of the machine or an unplanned election would falsify an assertion. The race detector
// cannot use virtual time: under it the test runs on the real clock, and is skipped with -short.
func inVirtualTime(t *testing.T, test func(*testing.T)) {
	if raceEnabled && testing.Short() {
		t.Skip("depends on timing")
	}
	onEitherClock(t, test)
}

// onEitherClock is inVirtualTime for a test that also runs with -race -short. It must tolerate pauses and unplanned elections.
func onEitherClock(t *testing.T, test func(*testing.T)) {
	seedElections(t)
	if raceEnabled {
		test(t)
	} else {
		virtualtime.Test(t, test)
	}
}

// runInVirtualTime is t.Run with inVirtualTime. A test that is already in virtual time cannot have subtests.
func runInVirtualTime(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { inVirtualTime(t, test) })
}

// runOnEitherClock is t.Run with onEitherClock.
func runOnEitherClock(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { onEitherClock(t, test) })
}

// seedElections seeds crypto/rand, from which raft draws its election timeouts. The test cannot be parallel.
func seedElections(t *testing.T) { cryptotest.SetGlobalRandom(t, testseed.Get(t)) }

// chanMutex is a mutex that may be held during a wait. A goroutine that is blocked on a sync.Mutex stops virtual time.
type chanMutex chan struct{}

func newChanMutex() chanMutex { return make(chanMutex, 1) }

func (m chanMutex) Lock()   { m <- struct{}{} }
func (m chanMutex) Unlock() { <-m }
