package broker

import (
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// coordinatorProblem returns the cause and the remedy if a coordinator has no leader and this node's replica has stopped, and otherwise "".
func (b *Broker) coordinatorProblem(mp metadata.Partition) string {
	local := b.cfg.Store.Coordinator(mp)
	if local == nil || b.cfg.Router.Coordinator(mp).Leader().Leader != 0 {
		return ""
	}
	cause := local.StopCause()
	if cause == "" {
		return ""
	}
	return fmt.Sprintf("coordinator %d of Kafka groups and transactions has stopped because %s: %s",
		mp.ID, cause, store.CoordinatorRemedy(mp.ID))
}

// coordinatorRefusal is the error of a request whose coordinator has no leader. It is transient, so clients wait for the remedy instead of
// resetting their offsets.
func (b *Broker) coordinatorRefusal(mp metadata.Partition) error {
	reason := b.coordinatorProblem(mp)
	if reason == "" || !b.cfg.Router.Coordinator(mp).Sole() { // another replica may have the log
		reason = fmt.Sprintf("coordinator %d has no leader: retry, or see whippet cluster health", mp.ID)
	}
	return &wire.Refusal{Code: wire.ErrTransientNotAccepted, Reason: reason}
}

// coordinatorFindings reports the coordinators that have stopped on this node, and that no other replica can restore.
func (b *Broker) coordinatorFindings(ctx context.Context) (found []finding) {
	for _, mp := range b.cfg.Metadata.Catalog().Coordinators() {
		if problem := b.coordinatorProblem(mp); problem != "" && !b.mayHaveCoordinatorLog(ctx, mp) {
			found = append(found, finding{Group: mp.Group(), Problem: problem})
		}
	}
	return found
}

// mayHaveCoordinatorLog reports whether a voter has a log of the coordinator, or does not answer and has not been declared dead.
func (b *Broker) mayHaveCoordinatorLog(ctx context.Context, mp metadata.Partition) bool {
	logs, table := b.cfg.Router.Coordinator(mp).FindLogs(ctx), b.cfg.Metadata.Catalog().NodeTable()
	return slices.ContainsFunc(mp.Members, func(id uint8) bool {
		has, answered := logs[id]
		n := table.Node(id)
		return has || !answered && (n == nil || !n.Dead)
	})
}
