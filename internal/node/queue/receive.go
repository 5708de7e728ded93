package queue

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Receive asks a queue for messages.
type Receive struct {
	Count    uint32
	MaxBytes int // only a first batch exceeds it
	Budget   *store.Budget
	// Until is closed to end the wait for messages; nil = do not wait.
	Until <-chan struct{}
	// Routing and PrimariesID are those of the request.
	Routing     wire.ReceiveRouting
	PrimariesID uint64
}

// errPrimariesChanged refuses a request whose worker might never reach some primary, while this node serves it its own partitions.
var errPrimariesChanged = fmt.Errorf("the queue's primaries have changed: %w", wire.ErrTransientNotAccepted)

// Receive asks the nodes with primaries in rotation, and returns the first messages that one of them locks. The caller charges them to
// the budget. It fails with status 58 if no partition has answered, a stranded node has nothing to deliver, or a routed request is out of
// date, and with wire.ErrQueueNotFound.
func (q *Queue) Receive(ctx context.Context, want Receive) (got []wire.DeliveredPartition, err error) {
	g := &q.receivers
	if want.Routing == wire.ReceiveInParallel {
		g = &q.parallel
	}
	defer func() { g.leave(errors.Is(err, wire.ErrQueueNotFound) || errors.Is(err, errPrimariesChanged)) }()
	for {
		t := q.findTopic(q.s.cfg.Store.Catalog())
		if t == nil {
			return nil, wire.ErrQueueNotFound
		}
		if got, err = q.receiveRound(ctx, g, t, want); len(got) > 0 || err != nil {
			return got, err
		}
		if g.lastPrimaries().id == 0 && q.s.cfg.Router.Standing().Stranded() {
			return nil, errPrimariesChanged // an empty reply would keep the worker here, away from the other partitions
		}
		if want.Until != nil && g.await(want.Until, ctx.Done()) {
			continue
		}
		if len(t.Partitions) > 0 && !g.anyAnswered() {
			return nil, wire.ErrTransientNotAccepted
		}
		return nil, nil
	}
}

// receiveRound tries each source once. A request that cannot wait relies on no watch, so it finds every message that was sent before it.
func (q *Queue) receiveRound(ctx context.Context, g *receivers, t *metadata.Topic, want Receive) ([]wire.DeliveredPartition, error) {
	p, turn, fresh := g.beginRound()
	if !fresh || want.Until == nil {
		p = g.setPrimaries(q.s.locatePrimaries(t))
	}
	var first uint64
	if want.Routing == wire.ReceiveInTurn || want.Routing == wire.ReceiveInParallel {
		if first = q.s.cfg.Peers.Self(); want.PrimariesID != p.id {
			return nil, errPrimariesChanged
		}
	}
	n := uint32(len(p.sources))
	for _, s := range p.rotate(make([]*queueSource, 0, 8), turn, first) {
		if want.Until != nil && g.isWatched(s) {
			continue
		}
		if ctx.Err() != nil || !awaitBudget(ctx, g, want.Budget) {
			return nil, wire.ErrTransientNotAccepted
		}
		got, failures := q.acquireFrom(ctx, s.node, acquisition{want.Count, uint32(want.MaxBytes), turn / n, s.partitions}, want.Budget)
		// After a short result, a watch spares the next request an empty call. It ends at once if messages remain.
		drained := len(got) == 0 || failures == 0 && countLocked(got) < want.Count
		if drained && g.beginWatch(s, failures == len(s.partitions)) {
			q.watchSource(g, s, failures > 0)
		}
		if len(got) > 0 {
			return got, nil
		}
	}
	return nil, nil
}

func countLocked(partitions []wire.DeliveredPartition) (n uint32) {
	for _, p := range partitions {
		for _, r := range p.Ranges {
			n += r.Count
		}
	}
	return n
}

// awaitBudget waits while a client has too many unread replies. The other receivers take its turn meanwhile.
func awaitBudget(ctx context.Context, g *receivers, budget *store.Budget) bool {
	if !budget.Exhausted() {
		return true
	}
	g.leave(false)
	ctx, cancel := context.WithTimeout(ctx, store.ReadWait)
	defer cancel()
	return budget.Await(ctx)
}

// watchSource ends the watch of a source when it may have messages. One with a failing partition is polled, since a message that cannot
// be read would end every watch at once.
func (q *Queue) watchSource(g *receivers, s *queueSource, failing bool) {
	end := func() { g.endWatch(s) }
	endLater := func() { time.AfterFunc(route.WatchRetry, end) }
	switch {
	case failing:
		endLater()
	case s.node == q.s.cfg.Peers.Self():
		q.s.tasks.Go(func() {
			if q.watchLocally(q.s.tasks.Context(), s.partitions, (*Local).Wait, end) != nil {
				endLater()
			}
		})
	default:
		req := q.newRequest(cluster.CodeWatchQueue)
		req.Body = appendUint32s(req.Body, s.partitions...)
		if g == &q.parallel {
			req.Body = append(req.Body, 1)
		}
		q.s.cfg.Peers.Call(s.node, req, func(reply *cluster.Reply, err error) {
			if err == nil && reply.Status == 0 {
				end()
			} else {
				endLater()
			}
		})
	}
}

// waitMethod is Wait or StandBy.
type waitMethod func(*Local, func()) *Waiter

// watchLocally has done called when one of some partitions may have messages or has closed the queue, at the latest after WatchTimeout.
// It needs no goroutine until then. After an error, done is not called.
func (q *Queue) watchLocally(ctx context.Context, partitions []uint32, wait waitMethod, done func()) (err error) {
	open := make([]*Local, len(partitions))
	for i, id := range partitions {
		if open[i], err = q.openLocally(ctx, id); err != nil {
			return err
		}
	}
	watching, end := context.WithTimeout(q.s.tasks.Context(), route.WatchTimeout)
	waiters := make([]*Waiter, len(open))
	for i, local := range open {
		waiters[i] = wait(local, end)
	}
	context.AfterFunc(watching, func() {
		defer end()
		done()
		for _, w := range waiters {
			w.Cancel()
		}
	})
	return nil
}

// serveQueueWatch serves cluster.CodeWatchQueue, whose body lists partitions, u32 each. One more byte, which version 0.3.0 ignores,
// makes it a standby watch.
func (s *Service) serveQueueWatch(ctx context.Context, req *cluster.Request, answer func(*cluster.Reply)) *cluster.Reply {
	q, body, rejected := s.servedQueue(ctx, req)
	if rejected != nil {
		return rejected
	}
	wait := (*Local).Wait
	if len(body)%4 == 1 {
		wait = (*Local).StandBy
	}
	if err := q.watchLocally(ctx, decodeUint32s(body), wait, func() { answer(new(cluster.Reply)) }); err != nil {
		return &cluster.Reply{Status: wire.StatusOf(err)}
	}
	return nil
}

func appendUint32s(dst []byte, values ...uint32) []byte {
	for _, v := range values {
		dst = le.AppendUint32(dst, v)
	}
	return dst
}

func decodeUint32s(b []byte) []uint32 {
	values := make([]uint32, len(b)/4)
	for i := range values {
		values[i] = le.Uint32(b[4*i:])
	}
	return values
}
