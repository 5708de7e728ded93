package queue

import (
	"context"
	"errors"
	"slices"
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
}

// Receive asks the nodes with primaries in rotation, and returns the first messages that one of them locks. The caller charges them to
// the budget. It fails with status 58 if no partition has answered, and with wire.ErrQueueNotFound.
func (q *Queue) Receive(ctx context.Context, want Receive) (got []wire.DeliveredPartition, err error) {
	defer func() { q.receivers.leave(errors.Is(err, wire.ErrQueueNotFound)) }()
	for {
		t := q.findTopic(q.s.cfg.Store.Catalog())
		if t == nil {
			return nil, wire.ErrQueueNotFound
		}
		if got, err = q.receiveRound(ctx, t, want); len(got) > 0 || err != nil {
			return got, err
		}
		if want.Until != nil && q.receivers.await(want.Until, ctx.Done()) {
			continue
		}
		if len(t.Partitions) > 0 && !q.receivers.anyAnswered() {
			return nil, wire.ErrTransientNotAccepted
		}
		return nil, nil
	}
}

// receiveRound tries each source once. A request that cannot wait relies on no watch, so it finds every message that was sent before it.
func (q *Queue) receiveRound(ctx context.Context, t *metadata.Topic, want Receive) ([]wire.DeliveredPartition, error) {
	sources, turn, fresh := q.receivers.beginRound()
	if !fresh || want.Until == nil {
		sources = q.receivers.setSources(q.s.locateSources(t))
	}
	n := uint32(len(sources))
	for i := range n {
		s := sources[(turn%n+i)%n]
		if want.Until != nil && q.receivers.isWatched(s) {
			continue
		}
		if ctx.Err() != nil || !q.awaitBudget(ctx, want.Budget) {
			return nil, wire.ErrTransientNotAccepted
		}
		got, failures := q.acquireFrom(ctx, s.node, acquisition{want.Count, uint32(want.MaxBytes), turn / n, s.partitions}, want.Budget)
		// After a short result, a watch spares the next request an empty call. It ends at once if messages remain.
		drained := len(got) == 0 || failures == 0 && countLocked(got) < want.Count
		if drained && q.receivers.beginWatch(s, failures == len(s.partitions)) {
			q.watchSource(s, failures > 0)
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
func (q *Queue) awaitBudget(ctx context.Context, budget *store.Budget) bool {
	if !budget.Exhausted() {
		return true
	}
	q.receivers.leave(false)
	ctx, cancel := context.WithTimeout(ctx, store.ReadWait)
	defer cancel()
	return budget.Await(ctx)
}

// locateSources groups a topic's partitions by their primaries. It leaves out those without a reachable one.
func (s *Service) locateSources(t *metadata.Topic) (sources []*queueSource) {
	for _, mp := range t.Partitions {
		part := s.cfg.Router.Partition(store.KeyOf(t, mp))
		dest := s.cfg.Router.Resolve(part, route.ReadyLeader, new(route.Cursor))
		if dest.Kind != route.Local && !s.cfg.Router.Reachable(dest.Node) {
			part.PrioritizeStart()
			continue
		}
		at := slices.IndexFunc(sources, func(source *queueSource) bool { return source.node == dest.Node })
		if at < 0 {
			at, sources = len(sources), append(sources, &queueSource{node: dest.Node})
		}
		sources[at].partitions = append(sources[at].partitions, mp.ID)
	}
	return sources
}

// watchSource ends the watch of a source when it may have messages. One with a failing partition is polled, since a message that cannot
// be read would end every watch at once.
func (q *Queue) watchSource(s *queueSource, failing bool) {
	end := func() { q.receivers.endWatch(s) }
	endLater := func() { time.AfterFunc(route.WatchRetry, end) }
	switch {
	case failing:
		endLater()
	case s.node == q.s.cfg.Peers.Self():
		q.s.tasks.Go(func() {
			if q.watchLocally(q.s.tasks.Context(), s.partitions, end) != nil {
				endLater()
			}
		})
	default:
		req := q.newRequest(cluster.CodeWatchQueue)
		req.Body = appendUint32s(req.Body, s.partitions...)
		q.s.cfg.Peers.Call(s.node, req, func(reply *cluster.Reply, err error) {
			if err == nil && reply.Status == 0 {
				end()
			} else {
				endLater()
			}
		})
	}
}

// watchLocally has done called when one of some partitions may have messages or has closed the queue, at the latest after WatchTimeout.
// It needs no goroutine until then. After an error, done is not called.
func (q *Queue) watchLocally(ctx context.Context, partitions []uint32, done func()) (err error) {
	open := make([]*store.Queue, len(partitions))
	for i, id := range partitions {
		if open[i], err = q.openLocally(ctx, id); err != nil {
			return err
		}
	}
	watching, end := context.WithTimeout(q.s.tasks.Context(), route.WatchTimeout)
	waiters := make([]*store.QueueWaiter, len(open))
	for i, local := range open {
		waiters[i] = local.Wait(end)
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

// serveQueueWatch serves cluster.CodeWatchQueue, whose body lists partitions, u32 each.
func (s *Service) serveQueueWatch(ctx context.Context, req *cluster.Request, answer func(*cluster.Reply)) *cluster.Reply {
	q, body, rejected := s.servedQueue(ctx, req)
	if rejected != nil {
		return rejected
	}
	if err := q.watchLocally(ctx, decodeUint32s(body), func() { answer(new(cluster.Reply)) }); err != nil {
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
