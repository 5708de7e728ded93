package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/transaction"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// OrderConnection gives a Kafka connection that has just been accepted its position for connection fencing.
func (b *Broker) OrderConnection() coordinator.Connection {
	return b.kafkaOrder.Accept(b.cfg.Clock.Mono())
}

// KafkaCatalog returns the current catalog, for a request that needs no login.
func (b *Broker) KafkaCatalog() *metadata.Catalog { return b.cfg.Metadata.Catalog() }

// Participant returns the partition as a transaction names it.
func (p KafkaPartition) Participant() txn.Participant { return transaction.ParticipantOf(p.part.Key) }

// GrantValid is [store.Partition.GrantValid].
func (p KafkaPartition) GrantValid(grant txn.Grant) bool {
	local := p.part.Local()
	return local != nil && local.GrantValid(grant)
}

// Producers is [store.Partition.Producers] on a confirmed primary, so that it has every open transaction.
func (p KafkaPartition) Producers(ctx context.Context) ([]store.ProducerState, error) {
	ctx, cancel := context.WithTimeout(ctx, store.ReadWait)
	defer cancel()
	local := p.part.Local()
	if local == nil || !local.Running() || !local.AwaitLeadership(ctx).Ready || !local.VerifyLeader(ctx) {
		return nil, wire.ErrTransientNotAccepted
	}
	return local.Producers(ctx)
}

// Grant is [transaction.Service.Grant] for the user.
func (a *Access) Grant(ctx context.Context, req txn.GrantRequest) (txn.Number, error) {
	number, err := a.c.b.cfg.Transactions.Grant(ctx, a.Client(), req)
	a.ObserveDenial(err, acl.Write, transactionResource(req.ID))
	return number, err
}

// GrantsFor is [transaction.Service.GrantFor] for the user. It fails with status 58 unless all partitions are on this node.
func (a *Access) GrantsFor(
	ctx context.Context, id string, producer txn.Producer, add bool, parts []KafkaPartition,
) ([]txn.Grant, error) {
	locals := make([]*store.Partition, len(parts))
	for i, p := range parts {
		if locals[i] = p.part.Local(); locals[i] == nil {
			return nil, wire.ErrTransientNotAccepted
		}
	}
	grants, err := a.c.b.cfg.Transactions.GrantFor(ctx, a.Client(), id, producer, add, locals)
	a.ObserveDenial(err, acl.Write, transactionResource(id))
	return grants, err
}

// TransactionalIDCount returns how many ids of all users this node coordinates.
func (a *Access) TransactionalIDCount() (count int) {
	for _, mp := range a.Catalog.Coordinators() {
		if c := a.c.b.cfg.Router.Coordinator(mp).Local(); c != nil {
			count += c.TransactionStats().IDs
		}
	}
	return count
}

// Transactions visits the user's transactional ids that this node coordinates. It fails as [Access.Groups] does.
func (a *Access) Transactions(ctx context.Context, visit func(*coordinator.Transaction)) error {
	return a.forLedCoordinators(ctx, func(c *store.Coordinator) error {
		var all []coordinator.Transaction
		err := c.Do(ctx, func(l *coordinator.Leader) { all = l.ListTransactions(a.groupCaller()) })
		for i := range all { // outside Do, which blocks the coordinator
			visit(&all[i])
		}
		return err
	})
}
