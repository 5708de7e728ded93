package whippettest_test

import (
	"slices"
	"testing"
	"time"
)

// An isolated leader accepts writes until it steps down, and then cannot tell their outcome. If that is soon after the send, the client has
// seen neither silence nor a refusal, and must still find the new leader.
func TestSendJustBeforeAnIsolatedLeaderStepsDown(t *testing.T) {
	t.Parallel()
	const bound = 3 * time.Second // docs/internals/guarantees.md#availability
	for delay := 300 * time.Millisecond; delay < 2*time.Second; delay += 500 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				cluster, c := startWithOrders(t, 3)
				must(t, c.send("before"))
				time.Sleep(time.Second)
				cluster.Leader("orders", 0).Isolate()
				isolated := time.Now()
				time.Sleep(delay)
				must(t, c.send("during"))
				if took := time.Since(isolated); took > bound {
					t.Errorf("acknowledged %v after the fault", took)
				}
				if got, want := c.readAll(2), []string{"before", "during"}; !slices.Equal(got, want) {
					t.Errorf("read %q, sent %q", got, want)
				}
			})
		})
	}
}
