package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/wire"
)

// findCoordinator serves both forms of the request: one key before version 4, and a list from then on. All keys share one electionWait.
func (c *conn) findCoordinator(access *broker.Access, req *kmsg.FindCoordinatorRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(c.closing, electionWait)
	defer cancel()
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	if req.Version < 4 {
		n, err := c.coordinatorNode(ctx, access, req.CoordinatorType, req.CoordinatorKey)
		resp.NodeID, resp.Host, resp.Port = n.ID, n.Host, n.Port
		resp.ErrorCode, resp.ErrorMessage = describeError(err)
	}
	for _, key := range distinct(req.CoordinatorKeys) {
		n, err := c.coordinatorNode(ctx, access, req.CoordinatorType, key)
		found := kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: n.ID, Host: n.Host, Port: n.Port}
		found.ErrorCode, found.ErrorMessage = describeError(err)
		resp.Coordinators = append(resp.Coordinators, found)
	}
	return resp
}

func (c *conn) coordinatorNode(ctx context.Context, access *broker.Access, kind int8, key string) (Node, error) {
	const groupCoordinator, transactionCoordinator = 0, 1
	none := Node{ID: -1, Port: -1}
	var err error
	switch kind {
	case groupCoordinator:
		err = authorizeGroup(access, acl.Describe, key)
	case transactionCoordinator:
		err = authorizeTransaction(access, acl.Describe, key)
	default:
		err = errorf(codeInvalidRequest, "coordinator type %d is not supported", kind)
	}
	if err != nil {
		return none, err
	}
	id, err := c.g.cfg.Broker.FindCoordinator(ctx, key)
	if n, found := findNode(c.nodes(), id); err == nil && found {
		return n, nil
	}
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok {
		return none, errorf(codeCoordinatorNotAvailable, "%s", refusal.Reason)
	}
	return none, coordinator.ErrUnavailable
}
