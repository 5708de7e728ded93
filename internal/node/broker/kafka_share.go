package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// NewLockToken is [queue.Service.NewToken].
func (b *Broker) NewLockToken() uint64 { return b.cfg.Queues.NewToken() }

// ShareMember is [queue.ShareMember].
type ShareMember = queue.ShareMember

// SetIsolationCheck is [queue.Service.SetIsolationCheck].
func (b *Broker) SetIsolationCheck(holds func(ShareMember) bool) {
	b.cfg.Queues.SetIsolationCheck(holds)
}

// HoldsIsolatedElsewhere is [queue.Service.HoldsIsolatedElsewhere].
func (b *Broker) HoldsIsolatedElsewhere(ctx context.Context, m ShareMember) bool {
	return b.cfg.Queues.HoldsIsolatedElsewhere(ctx, m)
}

// Budget limits the memory of the records that the connection has read and not yet written.
func (k *KafkaConn) Budget() *store.Budget { return k.c.budget }

// MayUseQueue is [Access.May] for a queue.
func (a *Access) MayUseQueue(op acl.Operation, name string) bool {
	return a.Catalog.CheckQueue(a.Subject(), op, name, nil).Decision.Allowed()
}

// Queue is [queue.Service.Open].
func (p KafkaPartition) Queue(ctx context.Context, s metadata.Subscription) (*queue.Local, error) {
	if local := p.part.Local(); local != nil {
		return p.c.b.cfg.Queues.Open(ctx, local, s.ID)
	}
	return nil, wire.ErrTransientNotAccepted
}

// queuesByCoordinator returns the names of all queues by the local replica of their share group's coordinator. It creates the
// coordinators if only other protocols have used queues so far.
func (a *Access) queuesByCoordinator(ctx context.Context) (map[*store.Coordinator][]string, error) {
	if len(a.Catalog.Queues()) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	names := map[*store.Coordinator][]string{}
	coordinators, err := a.c.b.cfg.Router.EnsureCoordinators(ctx)
	if err != nil {
		return nil, err
	}
	a.Refresh()
	for _, q := range a.Catalog.Queues() {
		local := a.c.b.cfg.Store.Coordinator(coordinators[metadata.CoordinatorOf(q.Name)])
		names[local] = append(names[local], q.Name)
	}
	return names, nil
}
