package store

import (
	"context"
	"errors"
	"iter"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// ProducerState is what a partition remembers of a producer.
type ProducerState = partition.ProducerState

// Seen returns the [txn.Grant.Seen] for a grant that is about to be requested. The partition need not be running.
func (p *Partition) Seen() uint64 {
	if !p.Running() {
		return 0 // too low a value makes the grant stale, at worst
	}
	return p.raft.Status().Applied
}

// GrantValid reports whether a cached grant is still worth presenting. The partition need not be running.
func (p *Partition) GrantValid(g txn.Grant) bool { return p.Running() && p.machine.GrantValid(g) }

// EndTransaction submits a marker on the primary, and does not block. done is called once, possibly on the group's goroutine or before
// the call returns. ended says that the marker has closed an open transaction. err is nil or a [wire.ErrorCode]; the call may be repeated.
func (p *Partition) EndTransaction(ctx context.Context, m txn.Marker, done func(ended bool, err error)) {
	req := &partition.Marker{Marker: m, Done: func(m *partition.Marker) { done(m.Ended, statusError(m.Err)) }}
	if p.Running() {
		if err := p.raft.TrySubmit(req); err == nil {
			return
		} else if !errors.Is(err, replica.ErrBusy) {
			done(false, wire.ErrTransientNotAccepted)
			return
		}
	}
	// The marker waits for its turn. If it gave up instead, producers that keep the queue full could starve it.
	p.store.mu.RLock()
	started := p.store.spawn(func() {
		if code := p.submitTransactional(ctx, req); code != 0 {
			done(false, code)
		}
	})
	p.store.mu.RUnlock()
	if !started {
		done(false, wire.ErrTransientNotAccepted)
	}
}

// PrepareOffset adds a consumer's offset to a transaction on the primary: see [partition.Prepare]. An error is a [wire.ErrorCode].
func (p *Partition) PrepareOffset(ctx context.Context, grant txn.Grant, o partition.PreparedOffset) error {
	switch t, _, exists := p.find(p.store.Catalog()); {
	case !exists:
	case o.Kind == wire.ConsumerGroup && t.Group(wire.ID(o.Key)) == nil:
		return wire.ErrConsumerGroupIdNotFound // DeleteOrphanedOffsets may already have passed
	case o.Kind == wire.ConsumerExternalGroup:
		if !p.AwaitStart(ctx, StartWait) || !p.awaitOwners(ctx) {
			return wire.ErrTransientNotAccepted
		}
		o.Key, o.Name = p.externalKey(t, o.Key, o.Name)
	}
	result := make(chan error, 1)
	req := &partition.Prepare{Grant: grant, Offset: o, Done: func(q *partition.Prepare) { result <- q.Err }}
	if code := p.submitTransactional(ctx, req); code != 0 {
		return code
	}
	return awaitResult(ctx, result)
}

// Producers lists the Kafka and transactional producers that the primary remembers, by id. An error is a [wire.ErrorCode].
func (p *Partition) Producers(ctx context.Context) ([]ProducerState, error) {
	if !p.AwaitStart(ctx, StartWait) {
		return nil, wire.ErrTransientNotAccepted
	}
	result := make(chan error, 1)
	req := &partition.DescribeProducers{Done: func(d *partition.DescribeProducers) { result <- d.Err }}
	if code := p.submit(ctx, req, Submit{}); code != 0 {
		return nil, code
	}
	if err := awaitResult(ctx, result); err != nil {
		return nil, err
	}
	return req.Producers, nil
}

// submitTransactional is submit after a wait for the start of the replica.
func (p *Partition) submitTransactional(ctx context.Context, req replica.Request) wire.ErrorCode {
	if !p.AwaitStart(ctx, StartWait) {
		return wire.ErrTransientNotAccepted
	}
	return p.submit(ctx, req, Submit{})
}

// awaitResult waits for the error of a submitted request, for at most CommitWait.
func awaitResult(ctx context.Context, result <-chan error) error {
	ctx, cancel := context.WithTimeout(ctx, CommitWait)
	defer cancel()
	select {
	case err := <-result:
		return statusError(err)
	case <-ctx.Done():
		return wire.ErrTransientNotCommitted
	}
}

// statusError returns the status for the error of a request, or nil.
func statusError(err error) error {
	if err == nil {
		return nil
	}
	return partition.StatusOf(err)
}

// OpenTransactions yields the open transactions of the partitions that this node leads.
func (s *Store) OpenTransactions() iter.Seq2[*Partition, txn.Open] {
	return func(yield func(*Partition, txn.Open) bool) {
		for _, part := range s.Running() {
			if !part.machine.Transactional() || !part.Leadership().Ready {
				continue
			}
			for _, open := range part.machine.OpenTransactions() {
				if !yield(part, open) {
					return
				}
			}
		}
	}
}

// Superseded is signalled when a request is refused because of a transaction that is [txn.Open.Superseded]. It has one receiver.
func (s *Store) Superseded() <-chan struct{} { return s.superseded }
