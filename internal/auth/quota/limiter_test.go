package quota

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testalloc"
)

// node is a limiter whose quotas and clock a test sets.
type node struct {
	*Limiter

	set  atomic.Pointer[Set]
	time time.Duration
}

func newNode(entity Entity, rate float64) *node {
	n := new(node)
	n.Limiter = NewLimiter(n.set.Load, func() time.Duration { return n.time })
	n.limit(entity, rate)
	return n
}

func (n *node) limit(entity Entity, rate float64) {
	n.set.Store(n.set.Load().With([]Change{{Entity: entity, Value: rate}, {Entity: entity, Key: ConsumerByteRate, Value: rate}}))
}

func wantDebt(t *testing.T, what string, c *Client, want time.Duration) {
	t.Helper()
	if got := c.Debt(ProducerByteRate); (got - want).Abs() > time.Microsecond {
		t.Errorf("%s: a debt of %v, want %v", what, got, want)
	}
}

func TestARequestAboveTheBurstPassesOnce(t *testing.T) {
	n := newNode(Entity{User: byDefault}, 1000)
	c := n.Client("a", "x")
	if !c.TryCharge(ProducerByteRate, 10_000) || c.TryCharge(ProducerByteRate, 1) {
		t.Error("only the first request should pass")
	}
	wantDebt(t, "another client id of the user", n.Client("a", "y"), 8*time.Second)
	wantDebt(t, "another user", n.Client("b", "x"), 0)
	n.time += time.Hour
	c.Charge(ProducerByteRate, 3000)
	wantDebt(t, "after an idle hour", c, time.Second)
}

func TestRequestsThatPassADebtLetItShrink(t *testing.T) {
	n := newNode(Entity{User: byDefault}, 1000)
	c := n.Client("a", "x")
	c.Charge(ProducerByteRate, 102_000)
	for ; n.time < time.Minute; n.time += 100 * time.Millisecond {
		c.TryChargeAhead(ProducerByteRate, 1000)
	}
	wantDebt(t, "100 s and a burst of 5 s, after a minute at half the rate", c, 75*time.Second)
}

func TestWaitingRequestsPassInOrderAndFollowChanges(t *testing.T) {
	user := Entity{User: Name("a")}
	n := newNode(user, 1000)
	c := n.Client("a", "")
	c.Charge(ProducerByteRate, 3000)
	var turns [3]Turn
	passing := func() (passed string) {
		for i := range turns {
			if c.Advance(&turns[i], ProducerByteRate, 2000, 4*time.Second) == 0 {
				passed += fmt.Sprint(i)
			}
		}
		return passed
	}
	passing()
	wantDebt(t, "the third request could not pass in time, and is not charged", c, 5*time.Second)
	for _, step := range []struct {
		after time.Duration
		rate  float64
		want  string
	}{
		{999 * time.Millisecond, 1000, ""}, {time.Millisecond, 1000, "0"}, {0, 4000, "0"}, {499 * time.Millisecond, 1, "0"},
		{time.Millisecond, 1, "01"}, {0, 0, "012"},
	} {
		n.time += step.after
		if n.limit(user, step.rate); passing() != step.want {
			t.Errorf("at %v with the rate %v: %q pass, want %q", n.time, step.rate, passing(), step.want)
		}
	}
}

func TestAReplyMayUseTheSavedBurst(t *testing.T) {
	c := newNode(Entity{User: byDefault}, 1000).Client("a", "")
	for _, want := range []int{2000, 500, 100} {
		if got := c.ReplyLimit(1 << 20); got != want {
			t.Errorf("a reply of %d bytes, want %d", got, want)
		}
		c.Charge(ConsumerByteRate, 1500)
	}
}

func TestExtremeRates(t *testing.T) {
	user := Entity{User: Name("a")}
	n := newNode(user, 1e-300)
	c := n.Client("a", "")
	for range 3 {
		c.Charge(ProducerByteRate, 1<<30)
	}
	if wantDebt(t, "a tiny rate", c, maxDebt-trafficBurst); c.ReplyLimit(100) != 1 {
		t.Errorf("a reply of %d bytes", c.ReplyLimit(100))
	}
	n.limit(user, 1e300)
	if wantDebt(t, "a huge rate", c, 0); c.ReplyLimit(100) != 100 {
		t.Errorf("a reply of %d bytes", c.ReplyLimit(100))
	}
}

func TestClientIDsCannotFillTheMemory(t *testing.T) {
	n := newNode(Entity{User: Name("a"), ClientID: byDefault}, 1000)
	n.limit(Entity{User: Name("b")}, 1000)
	idle, indebted := n.Client("a", "idle"), n.Client("a", "indebted")
	idle.Debt(ProducerByteRate)
	indebted.Charge(ProducerByteRate, 100_000)
	for i := range maxBuckets + 2000 {
		n.Client("a", fmt.Sprint(i)).Charge(ProducerByteRate, 1000)
	}
	if len(n.buckets) > maxBuckets+2 || n.Client("a", "new").Debt(ProducerByteRate) == 0 {
		t.Errorf("%d buckets; a new client id should share one that is in debt", len(n.buckets))
	}
	wantDebt(t, "another user", n.Client("b", ""), 0)
	n.time += 10 * time.Second
	if wantDebt(t, "after the sweep", n.Client("a", "indebted"), 88*time.Second); len(n.buckets) > 10 {
		t.Errorf("%d buckets are left", len(n.buckets))
	}
	idle.Charge(ProducerByteRate, 3000)
	wantDebt(t, "a connection whose bucket was dropped", n.Client("a", "idle"), time.Second)
}

func TestConnectionsShareABucket(t *testing.T) {
	n := newNode(Entity{User: Name("a")}, 1000)
	var passed atomic.Int64
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for c := n.Client("a", ""); c.TryCharge(ProducerByteRate, 1); {
				passed.Add(1)
			}
		})
	}
	if wg.Wait(); passed.Load() != 2001 {
		t.Errorf("%d bytes passed, want the burst and one request", passed.Load())
	}
}

func TestOverlappingPausesCountOnce(t *testing.T) {
	n := newNode(Entity{User: Name("a")}, 1000)
	c := n.Client("a", "")
	c.RecordThrottle(ProducerByteRate, 2*time.Second)
	n.time += time.Second
	c.RecordThrottle(ProducerByteRate, 2*time.Second)
	n.Client("a", "").RecordThrottle(ProducerByteRate, time.Second)
	if got := n.Throttled(ProducerByteRate); got != 4*time.Second {
		t.Errorf("got %v, want 3 s of one connection and 1 s of the other", got)
	}
}

func TestChargingAllocatesNothing(t *testing.T) {
	c := newNode(Entity{User: Name("a")}, 1e12).Client("a", "")
	if got := testalloc.PerRun(t, 100, func() { c.Await(t.Context(), ProducerByteRate, 100, time.Second, nil) }); got != 0 {
		t.Errorf("%v allocations", got)
	}
}

func TestRefundMovesUpOnlyLaterRequests(t *testing.T) {
	n := newNode(Entity{User: Name("a")}, 1000)
	c := n.Client("a", "")
	c.Charge(ProducerByteRate, 3000)
	var first, second, last Turn
	passes := func(turn *Turn, size int) bool { return c.Advance(turn, ProducerByteRate, size, time.Minute) == 0 }
	passes(&first, 5000)
	passes(&second, 1000)
	passes(&last, 1<<40) // above maxDebt
	last.Refund()
	last.Refund()
	if wantDebt(t, "without the last request", c, 7*time.Second); passes(&first, 5000) {
		t.Error("the refund of a later request has let the first one pass")
	}
	if n.time += time.Second; !passes(&first, 5000) || passes(&second, 1000) {
		t.Error("only the first request should pass")
	}
	if first.Refund(); !passes(&second, 1000) {
		t.Error("the second request waits for one that was dropped")
	}
	if c.Await(t.Context(), ProducerByteRate, 9000, time.Minute, func() bool { return false }) {
		t.Error("an abandoned request has passed")
	}
	wantDebt(t, "only the second request stays charged", c, time.Second)
}
