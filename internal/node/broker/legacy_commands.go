package broker

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// legacy is the row of a handler that makes all checks itself.
func legacy[Q wire.Request](code wire.Code, run func(*Conn, *binding, Q) (wire.Reply, error), mode dispatchMode) Command {
	info, _ := code.Info()
	return Command{Authorize: ByHandler, mode: mode, Run: Handler{
		newRequest: info.New,
		run: func(_ context.Context, a *Access, q wire.Request) (wire.Reply, error) {
			return run(a.c, a.bound, q.(Q))
		},
	}}
}

func (b *Broker) registerLegacy() {
	b.Register(
		legacy(wire.CodeTransferLeader, (*Conn).transferLeader, detached),
		legacy(wire.CodeGetPlacement, getPlacement, detached),
		legacy(wire.CodeGetTopicPlacement, getTopicPlacement, detached),
		legacy(wire.CodeMoveReplica, changePlacement, detached),
		legacy(wire.CodeRemoveNode, changePlacement, detached),
		legacy(wire.CodeDiscardPartition, changePlacement, detached),
		legacy(wire.CodeRecoverPartition, recoverPartition, detached),
		legacy(wire.CodeGetClusterInfo, getClusterInfo, detached),
		legacy(wire.CodeGetHolders, (*Conn).holders, detached),
		legacy(wire.CodeListTransactions, transactionAdminCommand, detached),
		legacy(wire.CodeDescribeTransaction, transactionAdminCommand, detached),
		legacy(wire.CodeAbortTransaction, transactionAdminCommand, detached),
		legacy(wire.CodeGetBlockedPartitions, transactionAdminCommand, detached),
		legacy(wire.CodeDeleteTransactionalID, transactionAdminCommand, detached),
		legacy(wire.CodeGetObjectStore, getObjectStore, detached),
		legacy(wire.CodeGetScrub, getScrub, detached),
		legacy(wire.CodeStartScrub, startScrub, detached),
		legacy(wire.CodeGetTieredTopics, getTieredTopics, detached),
		legacy(wire.CodeGetTieredTopic, getTieredTopic, detached),
		legacy(wire.CodeVerifyTier, verifyTier, detached),
		legacy(wire.CodeClaimObjectStore, claimObjectStore, detached),
		legacy(wire.CodeGiveUpObject, giveUpObject, detached),
		legacy(wire.CodeGetMirrors, mirrorCommand, detached),
		legacy(wire.CodePutMirror, mirrorCommand, detached),
		legacy(wire.CodeControlMirror, mirrorCommand, detached),
		legacy(wire.CodeVerifyMirror, mirrorCommand, detached),
		legacy(wire.CodeGetQueues, queueCommand, detached),
		legacy(wire.CodePutQueue, queueCommand, detached),
		legacy(wire.CodeResetQueue, queueCommand, detached),
		legacy(wire.CodeDeleteQueue, queueCommand, detached),
		legacy(wire.CodeGetPin, getPin, detached),
		legacy(wire.CodeGetConnections, getConnections, detached),
		legacy(wire.CodeGetLags, (*Conn).lags, detached),
		legacy(wire.CodeClusterStatus, (*Conn).clusterStatus, detached),
		legacy(wire.CodeExportCatalog, (*Conn).exportCatalog, detached),
		legacy(wire.CodeRestoreUser, (*Conn).restoreUser, inline),
		legacy(wire.CodeRestoreTopic, (*Conn).restoreTopic, inline),
		legacy(wire.CodeRestoreQueue, restoreQueue, inline),
		legacy(wire.CodeExportQueueProgress, exportQueueProgress, detached),
		legacy(wire.CodeRestoreQueueProgress, restoreQueueProgress, inline),
		legacy(wire.CodeGetImportTarget, getImportTarget, inline),
		legacy(wire.CodeImportObjects, importObjects, detached),
		legacy(wire.CodeRestoreMessages, (*Conn).restoreMessages, inline),
		legacy(wire.CodeGetNodeActivity, (*Conn).nodeActivity, detached),
		legacy(wire.CodeGetTopicActivity, (*Conn).topicActivity, detached),
	)
}

// accessWith starts a request that needs a feature. Like a Kafka login, it waits for a new cluster to raise its version.
func (c *Conn) accessWith(feature metadata.Feature) (*Access, error) {
	_ = c.awaitVersion() // the feature is checked below
	a, err := c.Access()
	if err == nil && !a.Catalog.Supports(feature) {
		return nil, wire.ErrFeatureUnavailable
	}
	return a, err
}

// adminAccess is accessWith for the methods that check their feature themselves, and refuse with the reason.
func (c *Conn) adminAccess() (*Access, error) {
	_ = c.awaitVersion()
	return c.Access()
}

// pinnedContext returns the context under which a command of Get makes its changes.
func (c *Conn) pinnedContext(bound *binding) context.Context {
	return metadata.WithPins(c.ctx, bound.pins)
}

// replyOrRefusal returns reply, after moving an error that has a reason into its field refusal. Any other error fails the request.
func replyOrRefusal(reply wire.Reply, refusal *wire.Refusal, err error) (wire.Reply, error) {
	if refused, ok := errors.AsType[*wire.Refusal](err); ok {
		*refusal = *refused
	} else if err != nil {
		return nil, err
	}
	refusal.Code = command.Coarse(refusal.Code)
	return reply, nil
}
