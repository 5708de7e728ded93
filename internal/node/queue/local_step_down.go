package queue

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/share"
)

// logLocksWait limits how long queues delay a planned end of their term. A primary that cannot commit must still be able to step down.
const logLocksWait = time.Second

// slowDiskLocksWait replaces logLocksWait on a slow disk, whose detection has already taken half of the stall bound.
const slowDiskLocksWait = 200 * time.Millisecond

// suspended reports whether the term is about to end, or a restore holds the queue. It then takes acknowledgements, but starts no delivery.
// It requires q.mu.
func (q *Local) suspended() bool {
	return q.held() || q.part.SteppingDown() || q.s.stopping.Load()
}

// Suspend ends all deliveries and logs the locks, so that workers keep their messages across a restart of this node.
func (s *Service) Suspend(ctx context.Context) {
	s.stopping.Store(true)
	logLocks(ctx, s.Led(), logLocksWait)
}

func (s *Service) prepareStepDown(part *store.Partition, ready func()) (wait bool) {
	open := localPartition{part, s}.openQueues()
	return len(open) > 0 && s.tasks.Go(func() {
		limit := logLocksWait
		if s.cfg.Peers.Node(s.cfg.Peers.Self()).Stalled() {
			limit = slowDiskLocksWait
		}
		logLocks(s.tasks.Context(), open, limit)
		ready()
	})
}

// logLocks waits until the locks of suspended queues are committed. Those that are not are lost, as in a failover.
func logLocks(ctx context.Context, queues []*Local, limit time.Duration) {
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
			s := q.s
			s.queueLog.Log(s.cfg.Logger.Warn, "cannot save the locks of a queue: running jobs may be delivered again",
				q.part.Labels("queue", q.name, "error", err)...)
		}
	}
}
