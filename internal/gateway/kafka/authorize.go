package kafka

import (
	"errors"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

var errClusterDenied = errorf(codeClusterAuthorizationFailed, "the user lacks the global permission or the ACL for this request")

// authorizeCluster checks an action on the cluster.
func authorizeCluster(access *broker.Access, action metadata.Action) error {
	return clusterError(access.Authorize(action, metadata.ClusterResource()))
}

// clusterError translates the errors of authorizing an action on the cluster.
func clusterError(err error) error {
	switch {
	case errors.Is(err, wire.ErrUnauthorized):
		return errClusterDenied
	case errors.Is(err, wire.ErrTransientNotAccepted):
		return errorf(codeRequestTimedOut, "permissions cannot be checked; the cluster may have lost its quorum")
	}
	return err
}

// authorizeGroup applies the ACLs of a group on any node, for a request that does not reach its coordinator, or that reports this denial
// before other errors. Only the coordinator knows who owns the group.
func authorizeGroup(access *broker.Access, op acl.Operation, id string) error {
	return applyACLs(access, op, metadata.GroupResource(id), coordinator.ErrUnauthorized)
}

// authorizeTransaction is authorizeGroup for a transactional id.
func authorizeTransaction(access *broker.Access, op acl.Operation, id string) error {
	return applyACLs(access, op, metadata.TransactionResource(id), errForeignTransactionalID)
}

func applyACLs(access *broker.Access, op acl.Operation, r metadata.Resource, denial error) error {
	if !access.HasACLs() {
		return nil
	}
	switch err := access.Authorize(metadata.Action{Operation: op}, r); {
	case errors.Is(err, wire.ErrUnauthorized):
		return denial
	case err != nil:
		return coordinator.ErrUnavailable
	}
	return nil
}

// authorizeTransactionalCommit checks a request that adds a group's offsets to a transaction.
func authorizeTransactionalCommit(access *broker.Access, id, group string) error {
	if err := authorizeTransaction(access, acl.Write, id); err != nil {
		return err
	}
	return authorizeGroup(access, acl.Read, group)
}

// clusterOperations returns the authorized operations of the cluster, which are none for a user who may not describe it.
func clusterOperations(access *broker.Access) int32 {
	if !access.May(metadata.ActionReadServers, metadata.ClusterResource()) {
		return 0
	}
	return access.AuthorizedOperations(metadata.ClusterResource())
}

func topicOperations(access *broker.Access, name string) int32 {
	return access.AuthorizedOperations(access.Catalog.KafkaTopicResource(name))
}

// groupOperations returns the authorized operations of a group that this node coordinates.
func (c *conn) groupOperations(access *broker.Access, group string) (int32, error) {
	return askGroup(c, access, group, func(l *coordinator.Leader, who coordinator.Caller, id string) (int32, error) {
		return l.Operations(who, id), nil
	})
}
