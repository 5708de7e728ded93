package store

import (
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

// deliverMarkers hands out the decisions whose markers are due. They stay with the machine until the store has its Remote.
func (c *Coordinator) deliverMarkers() {
	remote := c.store.remote()
	if remote == nil {
		return
	}
	for _, due := range c.machine.Markers() {
		// The term is identified afterwards. If it is a later one, the markers are delivered twice rather than never.
		d := Decision{DueMarkers: due, from: c}
		if c.do(func(l *coordinator.Leader) { d.leader = l }) {
			remote.DeliverMarkers(d)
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
