package coordinator

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// evenCatalog has topics of one size, which everybody may read.
type evenCatalog struct {
	Catalog // the benchmark needs no other method

	topics map[string]*Topic
	size   int32
}

func (evenCatalog) RenamedSince(Catalog) map[string]uint64 { return nil }

func (evenCatalog) Index() uint64                       { return 1 }
func (c evenCatalog) Names() iter.Seq[string]           { return maps.Keys(c.topics) }
func (c evenCatalog) Topic(name string) (*Topic, int32) { return c.topics[name], c.size }
func (evenCatalog) Reader(Login) func(string) bool      { return func(string) bool { return true } }

// liveCoordinator drives a machine on the real clock as the store does, with a log that commits at once.
type liveCoordinator struct {
	*Machine

	b           *testing.B
	longestLock time.Duration // of a call of do; guarded by the machine's lock
	start       time.Time
	running     sync.WaitGroup

	mu                sync.Mutex
	longestAssignment time.Duration
}

func (c *liveCoordinator) do(f func(*Leader)) {
	c.Do(time.Since(c.start), func(l *Leader) {
		start := time.Now()
		f(l)
		c.longestLock = max(c.longestLock, time.Since(start))
	})
}

func startLiveCoordinator(ctx context.Context, b *testing.B, cat Catalog) *liveCoordinator {
	wake := make(chan struct{}, 1)
	notify := func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
	c := &liveCoordinator{Machine: New(Config{Notify: notify, Catalog: func() Catalog { return cat }}), b: b, start: time.Now()}
	_ = c.Lead(1, true) // it never fails
	c.running.Go(func() {
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; {
			select {
			case <-wake:
			case <-tick:
				c.do(func(l *Leader) { l.Tick() })
			}
			for a := c.NextAssignment(); a != nil; a = c.NextAssignment() {
				c.running.Go(func() { c.assign(ctx, a, cat) })
			}
			for _, w := range c.Writes() {
				if err := c.Apply(record.Entry{Data: c.Admit(w)}, []replica.Request{w}); err != nil {
					b.Error(err)
				}
			}
		}
	})
	return c
}

func (c *liveCoordinator) assign(ctx context.Context, a *Assignment, cat Catalog) {
	start := time.Now()
	a.Compute(ctx, cat)
	c.do(func(l *Leader) { l.FinishAssignment(a) })
	for more := true; more; {
		c.do(func(l *Leader) { more = l.ResumeWaiters(a) })
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.longestAssignment = max(c.longestAssignment, time.Since(start))
}

// runMember heartbeats until ctx ends. After each reply, next gets its latency and the change in the number of owned partitions, and
// returns the time until the next heartbeat.
func (c *liveCoordinator) runMember(
	ctx context.Context, group, id, pattern string, next func(r ConsumerReply, latency time.Duration, gained int) time.Duration,
) {
	h := ConsumerHeartbeat{
		Membership: Membership{Group: group, MemberID: id}, ClientID: "consumer-" + group, Host: "/192.0.2.100", CatalogSynced: true,
		RebalanceTimeout: 5 * time.Minute, Pattern: &pattern, Owned: map[PartitionID]bool{},
	}
	for owned := 0; ; {
		start, done := time.Now(), make(chan reply[ConsumerReply], 1)
		c.do(func(l *Leader) {
			l.ConsumerHeartbeat(alice, h, func(r ConsumerReply, err error) { done <- reply[ConsumerReply]{r, err} })
		})
		var r reply[ConsumerReply]
		select {
		case r = <-done:
		case <-ctx.Done():
			return
		}
		if r.err != nil {
			c.b.Errorf("member %s: %v", id, r.err)
			return
		}
		latency, before := time.Since(start), owned
		h.Generation, h.RebalanceTimeout, h.Pattern, h.Owned = r.value.Epoch, 0, nil, nil
		if r.value.HasAssignment {
			h.Owned, owned = map[PartitionID]bool{}, len(r.value.Assignment)
			for _, p := range r.value.Assignment {
				h.Owned[p.id()] = true
			}
		}
		if pause := next(r.value, latency, owned-before); h.Owned == nil && !clock.Sleep(ctx, pause) { // an assignment is confirmed at once
			return
		}
	}
}

// BenchmarkLargestGroup lets 4,096 members join a group with 100,000 partitions within two seconds. It reports the time until the group is
// balanced, the longest assignment, and the latency of another group's heartbeats on the same coordinator meanwhile.
func BenchmarkLargestGroup(b *testing.B) {
	const members, partitions = 4096, 100_000
	for _, topics := range []int{100, 10_000} {
		cat := evenCatalog{topics: map[string]*Topic{"other": {Name: "other"}}, size: int32(partitions / topics)}
		for i := range topics {
			name := fmt.Sprint("orders-", i)
			cat.topics[name] = &Topic{ID: [16]byte{1, byte(i), byte(i >> 8)}, Name: name, Created: uint64(i + 1)}
		}
		b.Run(fmt.Sprint(topics, " topics"), func(b *testing.B) {
			for b.Loop() {
				measureLargeGroup(b, cat, members, partitions)
			}
		})
	}
}

func measureLargeGroup(b *testing.B, cat Catalog, members, partitions int) {
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	c := startLiveCoordinator(ctx, b, cat)
	var latencies []time.Duration
	c.running.Go(func() {
		c.runMember(ctx, "other", "m", "other", func(_ ConsumerReply, latency time.Duration, _ int) time.Duration {
			latencies = append(latencies, latency)
			return time.Millisecond
		})
	})
	var owned, balanced atomic.Int64
	for i := range members {
		c.running.Go(func() {
			clock.Sleep(ctx, 2*time.Second*time.Duration(i)/time.Duration(members))
			share, hasShare := 0, int64(0)
			c.runMember(ctx, "large", fmt.Sprintf("%022d", i), "orders-.*", func(r ConsumerReply, _ time.Duration, gained int) time.Duration {
				had := hasShare
				if share, hasShare = share+gained, 0; share == partitions/members || share == partitions/members+1 {
					hasShare = 1
				}
				if all, even := owned.Add(int64(gained)), balanced.Add(hasShare-had); all == int64(partitions) && even == int64(members) {
					cancel()
				}
				return r.Interval
			})
		})
	}
	c.running.Wait()
	if owned.Load() != int64(partitions) || balanced.Load() != int64(members) {
		b.Fatalf("%d partitions are owned, and %d members have their share", owned.Load(), balanced.Load())
	}
	slices.Sort(latencies)
	b.ReportMetric(c.longestAssignment.Seconds()*1000, "ms/longest-assignment")
	b.ReportMetric(c.longestLock.Seconds()*1000, "ms/longest-lock")
	b.ReportMetric(latencies[len(latencies)*99/100].Seconds()*1000, "ms/other-heartbeat-p99")
	b.ReportMetric(latencies[len(latencies)-1].Seconds()*1000, "ms/other-heartbeat-max")
}

// Reconciling all waiting members of a large group at once would delay the other groups of the coordinator.
func TestWaitingMembersAreAnsweredInBatches(t *testing.T) {
	const members = 8
	cat := evenCatalog{topics: map[string]*Topic{"t": {Name: "t"}}, size: members * resumeBatch}
	m, ready := New(Config{Notify: func() {}, Catalog: func() Catalog { return cat }}), 0
	_ = m.Lead(1, true) // it never fails
	m.Do(0, func(l *Leader) {
		for i := range members {
			h := ConsumerHeartbeat{Membership: Membership{Group: "g", MemberID: fmt.Sprint(i)}, RebalanceTimeout: time.Minute, Topics: []string{"t"}}
			l.ConsumerHeartbeat(alice, h, func(r ConsumerReply, _ error) { ready += len(r.Assignment) / resumeBatch })
		}
	})
	a := m.NextAssignment()
	a.Compute(t.Context(), cat)
	m.Do(0, func(l *Leader) { l.FinishAssignment(a) })
	for want := 1; want <= members; want++ {
		for _, w := range m.Writes() {
			if err := m.Apply(record.Entry{Data: m.Admit(w)}, []replica.Request{w}); err != nil {
				t.Fatal(err)
			}
		}
		more := false
		if m.Do(0, func(l *Leader) { more = l.ResumeWaiters(a) }); ready != want || more != (want < members-1) {
			t.Fatalf("after batch %d: %d members have their partitions, more = %t", want, ready, more)
		}
	}
}
