package kafka

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/coordinator"
)

// checkHandover refuses a join or a new subscription of any protocol while a mirror's source still has the group in one of its topics.
// Asking the source counts as a wait, so that a source that hangs holds no memory of other requests. reads is called only for a group that
// may have to wait.
func (c *conn) checkHandover(access *broker.Access, group string, reads func() coordinator.Interest) error {
	origin, err := access.GroupOrigin(group, reads)
	if err != nil || origin.Local {
		return err
	}
	ctx, cancel := context.WithCancel(c.closing)
	defer cancel()
	if !c.requests.beginWait(cancel) {
		return coordinator.ErrUnavailable
	}
	defer c.requests.endWait()
	return access.HandOver(ctx, group, origin)
}
