package store

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/state/share"
)

// logLocksWait limits how long queues delay a planned end of their term. A primary that cannot commit must still be able to step down.
const logLocksWait = time.Second

// slowDiskLocksWait replaces logLocksWait on a slow disk, whose detection has already taken half of the stall bound.
const slowDiskLocksWait = 200 * time.Millisecond

// suspended reports whether the term is about to end. The queue then takes acknowledgements, but starts no delivery.
func (q *Queue) suspended() bool {
	return q.Part.queues.steppingDown.Load() || q.Part.store.queues.stopping.Load()
}

// SuspendQueues ends all deliveries and logs the locks, so that workers keep their messages across a restart of this node.
func (s *Store) SuspendQueues(ctx context.Context) {
	s.queues.stopping.Store(true)
	logLocks(ctx, s.Queues(), logLocksWait)
}

func (h shareHost) PrepareStepDown(ready func()) (wait bool) {
	h.p.queues.steppingDown.Store(true)
	s, open := h.p.store, h.p.queues.all()
	return len(open) > 0 && s.queues.spawn(func() {
		limit := logLocksWait
		if s.Condition(s.cfg.Peers.Self()).Stalled() {
			limit = slowDiskLocksWait
		}
		logLocks(s.ctx, open, limit)
		ready()
	})
}

func (h shareHost) EndStepDown() {
	h.p.queues.steppingDown.Store(false)
	for _, q := range h.p.queues.all() {
		q.recheck()
	}
}

// logLocks waits until the locks of suspended queues are committed. Those that are not are lost, as in a failover.
func logLocks(ctx context.Context, queues []*Queue, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, q := range queues {
		_ = q.update((*share.Dispatcher).LogLocks) // a closed queue has no locks
	}
	for _, q := range queues {
		// An acquisition that is under way locks no more messages, but would fail to deliver its earlier ones after the term.
		select {
		case q.reading <- struct{}{}:
			<-q.reading
		case <-ctx.Done():
		}
		var commit Commit
		_ = q.update(func(*share.Dispatcher) { commit = q.commitChanges() })
		if err := commit.Wait(ctx); err != nil {
			s := q.Part.store
			s.queueLog.Log(s.cfg.Logger.Warn, "cannot save the locks of a queue: running jobs may be delivered again",
				q.Part.labels("queue", q.name, "error", err)...)
		}
	}
}
