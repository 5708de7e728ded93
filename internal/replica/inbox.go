package replica

import (
	"context"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/memory"
)

// item is one thing for a shard to do. Exactly one of req, msg, job and ctl is set.
type item struct {
	g    *Group
	req  Request
	size int64 // of req or msg
	msg  *raftpb.Message
	job  *job    // its storage work ended
	ctl  control // anything rare
}

// control is a rare request to a shard, run on its goroutine in the order of the inbox.
type control interface{ run(s *shard) }

// inbox is the only way into a shard: a slice under a mutex, taken as a whole, and a channel that wakes the loop.
//
// It also determines which goroutine runs the shard, one at a time. A goroutine that adds an item to an idle shard marks it busy, and
// either runs it (Group.TrySubmitInline) or hands it to the loop with a signal. The running goroutine drains the inbox until free finds
// nothing urgent, or hands the shard on with a signal. So at most one signal is pending, and every item is seen by the current or the next
// running goroutine.
//
// Limits: requests first pass the windows of package admission. To bound their memory, they are then counted from submission to outcome,
// per group and per shard, in bytes and in number; at a limit Submit waits. Peer messages are counted while they are in the inbox, and are
// dropped above the limit. Storage results and control items are limited at their source, and are always accepted.
type inbox struct {
	memory *memory.Accounts

	maxGroup, maxShard, maxPeer int64

	wake chan struct{} // capacity 1: the shard was handed to the loop

	mu       sync.Mutex
	items    []item
	bytes    int64 // of requests without an outcome
	requests int   // their number
	peer     int64 // bytes of messages of peers in items
	waiting  chan struct{}
	urgent   bool // something came since the last take that cannot wait for the next tick
	busy     bool // the shard is being run, or was handed to the loop
	stopped  bool // no more requests and messages
	ended    bool // nothing at all
}

func newInbox(cfg *Config) *inbox {
	return &inbox{
		memory:   cfg.Memory,
		maxGroup: cfg.MaxGroupBytes,
		maxShard: cfg.Memory[memory.Queues].Part,
		maxPeer:  cfg.Memory[memory.Inbox].Part,
		wake:     make(chan struct{}, 1),
	}
}

// counted gives a function that reads one of the inbox's own counters.
func (b *inbox) counted(bytes *int64) func() int64 {
	return func() int64 {
		b.mu.Lock()
		defer b.mu.Unlock()
		return *bytes
	}
}

// put adds a request, and waits for capacity as long as p allows. An error means that the request was not accepted. If run is true, the
// caller must run the shard or signal it. A request that is not urgent waits for the shard's next round, which urge brings about.
func (b *inbox) put(p waitLimit, g *Group, r Request, urgent bool) (run bool, err error) {
	size := int64(r.Size())
	if err := g.enterWindow(p, r, size); err != nil {
		return false, err
	}
	run, err = b.add(p.ctx, item{g: g, req: r, size: size}, urgent)
	if err != nil {
		g.host.gate.Leave(0, &g.flow.window, size, 0)
	}
	return run, err
}

// add is the part of put that applies the limits of memory.
func (b *inbox) add(ctx context.Context, it item, urgent bool) (run bool, err error) {
	g, size := it.g, it.size
	for {
		b.mu.Lock()
		if b.stopped || g.closed {
			b.mu.Unlock()
			if err := g.Err(); err != nil {
				return false, err
			}
			return false, ErrStopped
		}
		if memory.Fits(g.flow.pending, size, b.maxGroup) && memory.Fits(b.bytes, size, b.maxShard) && b.requests < maxShardRequests {
			g.flow.pending += size
			b.bytes += size
			b.requests++
			b.items = append(b.items, it)
			run = urgent && b.claim()
			b.mu.Unlock()
			return run, nil
		}
		if ctx == nil {
			b.mu.Unlock()
			b.memory[memory.Queues].Refuse() // only here, because a waiting caller has tried before
			return false, ErrBusy
		}
		if b.waiting == nil {
			b.waiting = make(chan struct{})
		}
		// Read under the lock, so that capacity that is freed right afterwards closes this channel.
		room := b.waiting
		b.mu.Unlock()
		select {
		case <-room:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// step puts a message of a peer in; it reports whether it was taken.
func (b *inbox) step(g *Group, m *raftpb.Message, size int64) bool {
	b.mu.Lock()
	fits := memory.Fits(b.peer, size, b.maxPeer)
	if b.stopped || g.closed || !fits {
		b.mu.Unlock()
		if !fits {
			b.memory[memory.Inbox].Refuse()
		}
		return false
	}
	b.peer += size
	b.items = append(b.items, item{g: g, msg: m, size: size})
	b.unlockAndWake()
	return true
}

// post puts in what no bound may refuse; it reports false when the loop has ended.
func (b *inbox) post(it item) bool {
	b.mu.Lock()
	if b.ended {
		b.mu.Unlock()
		return false
	}
	b.items = append(b.items, it)
	b.unlockAndWake()
	return true
}

// leave is post for what can wait for the next tick.
func (b *inbox) leave(it item) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.ended {
		b.items = append(b.items, it)
	}
}

// putControl is post or leave.
func (b *inbox) putControl(c control, urgent bool) {
	if urgent {
		b.post(item{ctl: c})
	} else {
		b.leave(item{ctl: c})
	}
}

// claim says that something urgent was put in, makes the shard busy, and reports whether it was not; the mutex is held.
func (b *inbox) claim() bool {
	was := b.busy
	b.urgent, b.busy = true, true
	return !was
}

// urge is claim for what has been put in before.
func (b *inbox) urge() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.items) > 0 && b.claim()
}

// unlockAndWake hands the shard to the loop, unless a goroutine is running it.
func (b *inbox) unlockAndWake() {
	run := b.claim()
	b.mu.Unlock()
	if run {
		b.signal()
	}
}

// enter makes the shard busy and reports whether it was not.
func (b *inbox) enter() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	was := b.busy
	b.busy = true
	return !was
}

// free ends what enter began; it refuses when something urgent is left.
func (b *inbox) free() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	// The goroutine that added the item saw the shard busy, and did not wake the loop.
	if b.urgent {
		return false
	}
	b.busy = false
	return true
}

// addJobs adds storage work that has ended. If run is true, the caller must run the shard or signal it.
func (b *inbox) addJobs(jobs []*job) (run bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, j := range jobs {
		b.items = append(b.items, item{g: j.g, job: j})
	}
	return b.claim()
}

// end refuses everything when the inbox is empty, and reports whether it was.
func (b *inbox) end() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.items) > 0 {
		return false
	}
	b.ended = true
	return true
}

// signal hands the shard to its loop. The caller runs it, so no other signal can be pending.
func (b *inbox) signal() {
	select {
	case b.wake <- struct{}{}:
	default: // a manual host has no loop
	}
}

// take swaps the inbox's slice with the given one, which the caller has cleared. It also releases the capacity of the requests that have
// completed since the last call.
func (b *inbox) take(empty []item, done []outcome, now time.Duration) []item {
	var wake chan struct{}
	b.mu.Lock()
	for i := range done {
		d := &done[i]
		d.g.flow.pending -= d.bytes
		b.bytes -= d.bytes
		b.requests -= d.requests
	}
	items := b.items
	b.items = empty
	b.peer = 0
	b.urgent = false
	if b.waiting != nil && (len(done) > 0 || b.stopped) {
		wake, b.waiting = b.waiting, nil
	}
	b.mu.Unlock()
	if wake != nil {
		close(wake)
	}
	for i := range done {
		d := &done[i]
		d.g.host.gate.Leave(now, &d.g.flow.window, d.bytes, d.committed)
	}
	return items
}

// stop refuses requests and messages from now on.
func (b *inbox) stop() { b.refuse(&b.stopped) }

// closeGroup refuses requests and messages of the group from now on.
func (b *inbox) closeGroup(g *Group) { b.refuse(&g.closed) }

// reopenGroup undoes closeGroup.
func (b *inbox) reopenGroup(g *Group) {
	b.mu.Lock()
	defer b.mu.Unlock()
	g.closed = false
}

// refuse sets a flag that the mutex guards, and wakes the blocked submitters.
func (b *inbox) refuse(flag *bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	*flag = true
	if b.waiting != nil {
		close(b.waiting)
		b.waiting = nil
	}
}

// outcome is how much of a group's submitted requests is settled.
type outcome struct {
	g        *Group
	bytes    int64
	requests int

	committed int64 // the part of bytes that was committed
}
