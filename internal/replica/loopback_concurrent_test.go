package replica_test

// The tests of this file take the race detector through the concurrent paths of a cluster. They also run with -race -short, on the real
// clock of a busy machine, so they assume nothing about who leads or how long a step takes. They inject one fault at a time, wait for
// conditions, and assert only safety: no value is stored twice, none that was acknowledged is lost, and all replicas agree.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
)

const loadedGroup replica.GroupID = 5

// loadedRig is a rig with one group, to which producers write while readers query every replica.
type loadedRig struct {
	*rig

	stopLoad func()

	mu      sync.Mutex
	running map[uint64]*member // by node
	sent    uint64
	acked   []uint64
}

// newLoadedRig starts the nodes and the load. The group retains keep messages.
func newLoadedRig(t *testing.T, nodes int, keep uint64, change func(*replica.GroupConfig)) *loadedRig {
	r := &loadedRig{running: map[uint64]*member{}}
	r.rig = makeRig(t, nodes, func(cfg *replica.Config) { cfg.CheckpointBytes = 32 << 10 })
	r.machine = func(m *replica.ListMachine) replica.Machine { return replica.NewDataMachine(m, keep) }
	for _, n := range r.nodes {
		n.start()
	}
	r.create(loadedGroup, 1, func(gc *replica.GroupConfig) {
		gc.SegmentBytes = 16 << 10
		change(gc)
	})
	for _, n := range r.nodes {
		r.running[n.id] = n.group(loadedGroup)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for _, request := range []func(context.Context, *member){r.produce, r.produce, r.produce, query} {
		clients.Go(func() { r.repeat(ctx, request) })
	}
	r.stopLoad = func() { cancel(); clients.Wait() }
	t.Cleanup(r.stopLoad)
	r.awaitAcks(30)
	return r
}

// repeat sends a request to each replica in turn until ctx ends.
func (r *loadedRig) repeat(ctx context.Context, request func(context.Context, *member)) {
	for i := 0; ctx.Err() == nil; i++ {
		r.mu.Lock()
		g := r.running[uint64(1+i%len(r.nodes))]
		r.mu.Unlock()
		request(ctx, g)
		time.Sleep(2 * time.Millisecond) // limits the load
	}
}

func (r *loadedRig) produce(ctx context.Context, g *member) {
	r.mu.Lock()
	r.sent++
	c := replica.NewCommand(r.sent)
	r.mu.Unlock()
	c.Pad(1000)
	if g.Submit(ctx, c) == nil && c.Wait(r.t) == nil && !g.killed.Load() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.acked = append(r.acked, c.Value())
	}
}

// query calls what other goroutines may call on a replica in any state. The results depend on that state.
func query(ctx context.Context, g *member) {
	_, _, _ = g.Status(), g.Suspect(), g.Mover().Status()
	_ = g.ReadBarrier(ctx)
	_, _ = g.Progress(ctx)
	log := g.Log()
	var buf reader.Result
	defer buf.Release()
	if next := log.NextOffset(); next > 0 {
		_ = replica.ReadLog(log, &buf, next-1, 1, 1<<20, next)
	}
}

func (r *loadedRig) acknowledged() []uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.acked)
}

func (r *loadedRig) awaitAcks(more int) {
	r.t.Helper()
	want := len(r.acknowledged()) + more
	replica.WaitFor(r.t, "acknowledgements", func() bool { return len(r.acknowledged()) >= want })
}

// restart starts a node that was down, and waits until it has what the others had then.
func (r *loadedRig) restart(n *node) {
	r.t.Helper()
	want := len(r.leader(loadedGroup).group(loadedGroup).m.List())
	n.start()
	g := n.group(loadedGroup)
	r.mu.Lock()
	r.running[n.id] = g
	r.mu.Unlock()
	replica.WaitFor(r.t, "the replica to catch up", func() bool { return len(g.m.List()) >= want && !g.Suspect() })
}

// check ends the load and verifies the replicas on the given nodes.
func (r *loadedRig) check(nodes ...*node) {
	r.t.Helper()
	r.stopLoad()
	var values []uint64
	replica.WaitFor(r.t, "the last request", func() bool {
		r.sent++
		return r.leader(loadedGroup, nodes...).group(loadedGroup).send(r.t, r.sent).Wait(r.t) == nil
	})
	replica.WaitFor(r.t, "equal values", func() bool {
		values = nodes[0].group(loadedGroup).m.List()
		differs := func(n *node) bool { return !slices.Equal(n.group(loadedGroup).m.List(), values) }
		return slices.Contains(values, r.sent) && !slices.ContainsFunc(nodes, differs)
	})
	stored := map[uint64]bool{}
	for _, v := range values {
		if stored[v] {
			r.t.Errorf("%d is stored twice", v)
		}
		stored[v] = true
	}
	for _, v := range r.acked {
		if !stored[v] {
			r.t.Errorf("acknowledged %d is lost", v)
		}
	}
}

func persisted(gc *replica.GroupConfig) { gc.Persisted = true }

func TestConcurrentElections(t *testing.T) { replica.OnEitherClock(t, testConcurrentElections) }

func testConcurrentElections(t *testing.T) {
	r := newLoadedRig(t, 3, 1<<40, persisted)
	for _, to := range r.nodes {
		replica.WaitFor(t, "a leadership transfer", func() bool {
			return r.leader(loadedGroup).group(loadedGroup).TransferLeader(t.Context(), to.id) == nil
		})
		r.awaitAcks(10)
	}
	leader := r.leader(loadedGroup)
	leader.kill()
	r.awaitAcks(30)
	r.restart(leader)
	r.check(r.nodes...)
}

func TestConcurrentSnapshot(t *testing.T) { replica.OnEitherClock(t, testConcurrentSnapshot) }

func testConcurrentSnapshot(t *testing.T) {
	r := newLoadedRig(t, 3, 60, func(*replica.GroupConfig) {})
	away := r.nodes[2]
	away.kill()
	last := away.group(loadedGroup).Log().LastIndex()
	for _, n := range r.others(away) {
		replica.WaitFor(t, "the log to be trimmed", func() bool { return n.group(loadedGroup).Log().FirstIndex() > last+1 })
	}
	r.restart(away)
	r.check(r.nodes...)
}

// One corrupt segment is found at startup, and the other by a reader.
func TestConcurrentRepair(t *testing.T) { replica.OnEitherClock(t, testConcurrentRepair) }

func testConcurrentRepair(t *testing.T) {
	r := newLoadedRig(t, 3, 1<<40, persisted)
	victim := r.nodes[2]
	for _, n := range r.nodes {
		replica.WaitFor(t, "several segments", func() bool { return len(n.group(loadedGroup).m.List()) > 60 })
	}
	segments := victim.group(loadedGroup).Log().Segments()
	victim.stop()
	victim.fs.(*vfs.Mem).Corrupt(segments[1].File, segments[1].FileBytes/2, 1)
	victim.fs.(*vfs.Mem).Corrupt(segments[2].File, 40, 1)
	r.restart(victim)
	g := victim.group(loadedGroup)
	replica.WaitFor(t, "the repair", func() bool {
		for offset := range segments[3].BaseOffset {
			var buf reader.Result
			err := replica.ReadLog(g.Log(), &buf, offset, 1, 1<<20, segments[3].BaseOffset)
			found := err == nil && buf.Count == 1
			buf.Release()
			if _, corrupt := errors.AsType[*record.CorruptionError](err); corrupt {
				_ = g.Repair(t.Context(), err) // fails until the links are up
			}
			if !found {
				return false
			}
		}
		return true
	})
	r.check(r.nodes...)
}

func TestConcurrentMove(t *testing.T) { replica.OnEitherClock(t, testConcurrentMove) }

func testConcurrentMove(t *testing.T) {
	const epoch = 7
	r := newLoadedRig(t, 2, 60, func(gc *replica.GroupConfig) {
		if gc.Voters = []uint64{1}; !gc.Preferred {
			gc.Epoch = epoch
		}
	})
	id := membership.ID(epoch, 2)
	for _, n := range r.nodes {
		err := n.group(loadedGroup).Mover().Assign(membership.Assignment{Epoch: epoch, Voters: []uint64{id}, Replicas: []uint64{1, id}})
		if err != nil {
			t.Fatal(err)
		}
	}
	destination := r.nodes[1]
	replica.WaitFor(t, "the target", func() bool { return destination.group(loadedGroup).Mover().Members().Reached(epoch) })
	r.awaitAcks(10)
	r.check(destination)
}

func TestConcurrentShutdown(t *testing.T) { replica.OnEitherClock(t, testConcurrentShutdown) }

func testConcurrentShutdown(t *testing.T) {
	r := newLoadedRig(t, 3, 1<<40, func(*replica.GroupConfig) {})
	var stopping sync.WaitGroup
	for _, n := range r.nodes {
		stopping.Go(n.stop)
	}
	stopping.Wait()
	for _, n := range r.nodes {
		n.start()
	}
	r.check(r.nodes...)
}
