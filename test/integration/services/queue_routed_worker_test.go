package services

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

const (
	routedLock = 6 * time.Second
	// rerouteTime covers a worker's pause after a failure, and the requests during which it learns the primaries and connects to them.
	rerouteTime = 5 * time.Second
)

// workerRig has a queue in which node i+1 leads partition i. All sessions are on n1.
type workerRig struct {
	*fleet.FailoverRig
	admin   *client.Client
	started chan client.Delivery
	finish  chan struct{} // ends one job with the payload "slow"
}

func runWorkerRig(t *testing.T, run func(*workerRig)) {
	t.Parallel()
	fleet.RunFailoverRig(t, 1, func(f *fleet.FailoverRig) {
		r := &workerRig{f, f.Connect(1), make(chan client.Delivery, 1000), make(chan struct{})}
		r.Settle()
		r.addPartitions(2)
		r.move(1, 2)
		r.move(2, 3)
		r.must(r.admin.EnsureQueue(r.Ctx, "s", "t", "q", client.QueueConfig{LockDuration: routedLock, Backoff: 100 * time.Millisecond}))
		run(r)
	})
}

func (r *workerRig) must(err error) {
	if r.T.Helper(); err != nil {
		r.T.Fatal(err)
	}
}

func (r *workerRig) addPartitions(n uint32) {
	r.must(r.admin.CreatePartitions(r.Ctx, "s", "t", n))
}

func (r *workerRig) move(partition uint32, node int) {
	req := wire.TransferLeader{
		Kind: wire.TransferPartition, Stream: wire.Name("s"), Topic: wire.Name("t"), Partition: partition, Target: fmt.Sprint("n", node),
	}
	r.Await("a transfer", func() bool { return fleet.ErrorOf(r.admin.TransferLeader(r.Ctx, req)) == nil })
}

func (r *workerRig) put(partition uint32, n int, payload string) {
	r.T.Helper()
	messages := slices.Repeat([]client.Message{{Payload: []byte(payload)}}, n)
	r.must(fleet.ErrorOf(r.admin.Send(r.Ctx, "s", "t", wire.PartitionID(partition), messages...)))
}

// work starts a worker that must report no error, and gives it the time to route.
func (r *workerRig) work(c *client.Client, concurrency int) (stop func()) {
	ctx, cancel := context.WithCancel(r.Ctx)
	q := c.Queue("s", "t", "q", client.WithConcurrency(concurrency), client.WithErrorHandler(func(err error) { r.T.Error(err) }))
	var working sync.WaitGroup
	working.Go(func() {
		if err := q.Work(ctx, r.handle); err != nil {
			r.T.Error(err)
		}
	})
	r.Running.Go(working.Wait)
	time.Sleep(rerouteTime)
	return func() {
		cancel()
		working.Wait()
	}
}

func (r *workerRig) handle(ctx context.Context, d client.Delivery) error {
	if r.started <- d; string(d.Payload) == "slow" {
		select {
		case <-r.finish:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// expectJobs demands that exactly n jobs start within a time, each on its first delivery, and counts them by partition.
func (r *workerRig) expectJobs(n int, within time.Duration) (byPartition [4]int) {
	r.T.Helper()
	if time.Sleep(within); len(r.started) != n {
		r.T.Fatalf("%d jobs started within %v, want %d", len(r.started), within, n)
	}
	for range n {
		d := <-r.started
		if byPartition[d.Partition]++; d.Deliveries != 1 {
			r.T.Errorf("offset %d of partition %d is on delivery %d", d.Offset, d.Partition, d.Deliveries)
		}
	}
	return byPartition
}

func (r *workerRig) expectBacklog(backlog, locked uint64) {
	r.T.Helper()
	status, err := r.admin.QueueStatus(r.Ctx, "s", "t", "q")
	r.must(err)
	if total, _ := status.Total(); total.Backlog != backlog || total.Locked != locked {
		r.T.Errorf("got %+v, want a backlog of %d with %d locked", total, backlog, locked)
	}
}

// callsDuring counts the calls between nodes.
func (r *workerRig) callsDuring(f func()) uint64 {
	count := func() (n uint64) {
		for _, s := range r.Fleet.Running {
			n += s.Router.Counters.Served.Load()
		}
		return n
	}
	before := count()
	f()
	return count() - before
}

// deliverToEach has one job of each partition done.
func (r *workerRig) deliverToEach(partitions uint32) {
	r.T.Helper()
	for p := range partitions {
		r.put(p, 1, "x")
		r.expectJobs(1, 20*time.Millisecond)
	}
}

func (r *workerRig) expectDirectDeliveries(partitions uint32) {
	r.T.Helper()
	r.deliverToEach(partitions) // connects the producer
	if calls := r.callsDuring(func() { r.deliverToEach(partitions) }); calls > 0 {
		r.T.Errorf("%d deliveries caused %d calls between nodes", partitions, calls)
	}
	r.expectBacklog(0, 0)
}

func TestRoutedWorkerFollowsThePrimaries(t *testing.T) {
	runWorkerRig(t, func(r *workerRig) {
		r.work(r.Connect(1), 4)
		r.expectDirectDeliveries(3)
		for _, node := range []int{1, 3} { // n3 leads nothing in between
			r.put(2, 1, "slow")
			r.expectJobs(1, 20*time.Millisecond)
			r.move(2, node)
			r.put(2, 1, "x")
			r.expectJobs(1, 200*time.Millisecond)
			r.expectJobs(0, routedLock)
			r.finish <- struct{}{}
			r.expectDirectDeliveries(3)
		}
		r.addPartitions(1)
		r.put(3, 1, "x")
		r.expectJobs(1, 200*time.Millisecond)
		time.Sleep(rerouteTime)
		r.expectDirectDeliveries(4)
	})
}

func TestRoutedWorkerUsesExactlyItsCapacity(t *testing.T) {
	runWorkerRig(t, func(r *workerRig) {
		for i, concurrency := range []int{1, 2, 3, 8} {
			stop := r.work(r.Connect(1), concurrency)
			r.put(uint32(i%3), 10, "slow") // most requests wait at other nodes
			r.expectJobs(concurrency, 20*time.Millisecond)
			r.expectBacklog(10, uint64(concurrency))
			stop()
			r.expectBacklog(10, 0)
			r.must(r.admin.PurgeTopic(r.Ctx, "s", "t"))
		}
	})
}

func TestRoutedWorkerTakesABacklogInTurns(t *testing.T) {
	runWorkerRig(t, func(r *workerRig) {
		r.work(r.Connect(1), 1)
		for p := range uint32(3) {
			r.put(p, 20, "slow")
		}
		r.expectJobs(1, 20*time.Millisecond)
		if calls := r.callsDuring(func() {
			for range 12 {
				r.finish <- struct{}{}
			}
			if got := r.expectJobs(12, 20*time.Millisecond); got != [4]int{4, 4, 4} {
				r.T.Errorf("jobs by partition: %v", got)
			}
		}); calls > 0 {
			r.T.Errorf("%d calls between nodes", calls)
		}
	})
}

func TestRoutedWorkerTakesABacklogInLargeBatches(t *testing.T) {
	runWorkerRig(t, func(r *workerRig) {
		r.work(r.Connect(1), 30)
		r.put(1, 600, "x")
		if time.Sleep(time.Second); len(r.started) != 600 {
			r.T.Fatalf("%d of 600 jobs have started", len(r.started))
		}
		batches := map[uint64]int{}
		for range 600 {
			batches[(<-r.started).Receipt.Token]++
		}
		if largest := slices.Max(slices.Collect(maps.Values(batches))); largest <= 10 {
			r.T.Errorf("the largest batch has %d messages, which is only one node's share", largest)
		}
	})
}

func TestRoutedWorkerRidesOutAFailover(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*workerRig, int){
		"killed": (*workerRig).Kill, "hung": (*workerRig).Hang, "isolated": (*workerRig).Isolate,
		"unreachable": func(r *workerRig, node int) { r.Frozen[node].Store(true) },
	} {
		for _, concurrency := range []int{1, 6} { // with 1, only the renewal can notice the fault
			t.Run(fmt.Sprint(name, concurrency), func(t *testing.T) {
				runWorkerRig(t, func(r *workerRig) {
					r.admin = r.Fleet.Connect(1, client.WithRouting(false))
					r.work(r.Connect(1), concurrency)
					r.put(2, 1, "slow")
					r.expectJobs(1, routedLock*2/3) // the first renewal has logged the lock, and the second is almost due
					fail(r, 3)
					r.expectJobs(0, routedLock)
					r.finish <- struct{}{}
					r.deliverToEach(3)
					r.expectBacklog(0, 0)
				})
			})
		}
	}
}

func TestLateDeliveryIsReturned(t *testing.T) {
	runWorkerRig(t, func(r *workerRig) {
		r.admin = r.Fleet.Connect(1, client.WithRouting(false))
		r.work(r.Connect(1), 3)
		r.deliverToEach(3)
		r.Frozen[3].Store(true)
		r.put(2, 1, "x")
		r.expectJobs(0, 2*time.Second)
		r.put(0, 3, "slow") // the worker has taken its capacity back from n3
		r.expectJobs(3, 20*time.Millisecond)
		r.Frozen[3].Store(false)
		r.finish <- struct{}{}
		r.expectJobs(1, 200*time.Millisecond)
	})
}

func TestWorkerWithoutRoutesIsForwarded(t *testing.T) {
	runWorkerRig(t, func(r *workerRig) {
		var reachable atomic.Bool
		var refused atomic.Int32
		dialer := client.WithDialer(simnet.Dialer(func(ctx context.Context, to string) (net.Conn, error) {
			if to == fleet.HostOf(3)+":8090" && !reachable.Load() {
				refused.Add(1)
				return nil, syscall.ENETUNREACH
			}
			return r.Dial(ctx, to)
		}))
		stop := r.work(r.Fleet.Connect(1, dialer, client.WithRouting(false)), 4)
		r.deliverToEach(3)
		if stop(); refused.Load() > 0 {
			r.T.Error("a worker without routing has dialed a primary")
		}
		r.work(r.Fleet.Connect(1, dialer), 4)
		r.deliverToEach(3)
		reachable.Store(true)
		time.Sleep(rerouteTime)
		r.expectDirectDeliveries(3)
	})
}

func TestRoutedWorkerIsolatesAJob(t *testing.T) {
	runWorkerRig(t, func(r *workerRig) {
		r.put(2, 1, "slow")
		for range 2 { // workers that crash
			r.must(fleet.ErrorOf(r.admin.Queue("s", "t", "q").Receive(r.Ctx, 1, 2*routedLock)))
		}
		time.Sleep(500 * time.Millisecond) // so that the job returns in the middle of the worker's requests
		r.work(r.Connect(1), 6)
		time.Sleep(time.Second)
		r.put(0, 1, "x")
		r.put(1, 1, "x")
		if d := <-r.started; !d.Isolate {
			r.T.Fatalf("got %+v", d)
		}
		r.expectBacklog(3, 1)
		r.expectJobs(0, time.Second)
		r.finish <- struct{}{}
		r.expectJobs(2, 20*time.Millisecond)
	})
}
