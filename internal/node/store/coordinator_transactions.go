package store

import (
	"context"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/coordinator"
)

// Decision is a transaction whose markers are due.
type Decision struct {
	coordinator.DueMarkers

	from   *Coordinator
	leader *coordinator.Leader // identifies the term
}

// Current reports whether the term lasts in which the decision was handed out. Each term hands out all that are not complete.
func (d Decision) Current() (current bool) {
	d.from.do(func(l *coordinator.Leader) { current = l == d.leader })
	return current && !d.from.Deleted()
}

// Complete reports that every participant has applied the marker.
func (d Decision) Complete() {
	d.from.do(func(l *coordinator.Leader) { l.MarkersApplied(d.Marker.Number) })
}

// MarkerSender sends a decision to its participants in the background, at least while it is [Decision.Current]. It does not block.
type MarkerSender func(Decision)

// SetMarkerSender lets the coordinators complete their transactions.
func (s *Store) SetMarkerSender(send MarkerSender) {
	s.markerSender.Store(&send)
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, c := range s.coordinators {
		task.Signal(c.wake) // its markers may be due
	}
}

// AwaitMarkers waits briefly until the markers of an id's decision are applied. The decision stands whether or not they are.
func (c *Coordinator) AwaitMarkers(ctx context.Context, id string) {
	_, _ = CallLeader(ctx, c, func(l *coordinator.Leader, reply func(struct{}, error)) {
		l.AwaitCompletion(id, func(err error) { reply(struct{}{}, err) })
	})
}

// deliverMarkers hands out the decisions whose markers are due. They stay with the machine until the store has its MarkerSender.
func (c *Coordinator) deliverMarkers() {
	send := c.store.markerSender.Load()
	if send == nil {
		return
	}
	for _, due := range c.machine.Markers() {
		// The term is identified afterwards. If it is a later one, the markers are delivered twice rather than never.
		d := Decision{DueMarkers: due, from: c}
		if c.do(func(l *coordinator.Leader) { d.leader = l }) {
			(*send)(d)
		}
	}
}

// EndTransaction commits or drops the offsets that are pending in a transaction, if this node leads. done is called once, and must not
// block; ended says that there were any.
func (c *Coordinator) EndTransaction(m txn.Marker, done func(ended bool, err error)) {
	if !c.do(func(l *coordinator.Leader) { l.EndOffsets(m, done) }) {
		done(false, coordinator.ErrNotCoordinator)
	}
}

// PendingTransactions returns the transactions with pending offsets, if this node leads.
func (c *Coordinator) PendingTransactions() []txn.Open { return c.machine.PendingTransactions() }

// TransactionStats returns the figures of this replica.
func (c *Coordinator) TransactionStats() coordinator.TransactionStats {
	return c.machine.TransactionStats()
}
