package broker

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// CoordinatorProblem returns the cause and the remedy if a coordinator has no leader and this node's replica has stopped, and otherwise "".
func (b *Broker) CoordinatorProblem(mp metadata.Partition) string {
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
	reason := b.CoordinatorProblem(mp)
	if reason == "" || !b.cfg.Router.Coordinator(mp).Sole() { // another replica may have the log
		reason = fmt.Sprintf("coordinator %d has no leader: retry, or see whippet cluster health", mp.ID)
	}
	return &wire.Refusal{Code: wire.ErrTransientNotAccepted, Reason: reason}
}
