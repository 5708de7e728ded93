package route

import (
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// effectOfCall is [command.EffectOf] for the calls of [Router.CallLeader] and [Coordinator.call], which have no client's request. A call
// that it does not name is never repeated after an unknown outcome.
func effectOfCall(code wire.Code) command.Effect {
	switch code {
	case cluster.CodeMirrorPromote, cluster.CodeMirrorCommit, cluster.CodeHandOverGroup,
		cluster.CodeTransactorInit, cluster.CodeAbortTransaction, cluster.CodeDeleteTransactionalID:
		return command.Idempotent
	case cluster.CodeReportObjects, cluster.CodeReplaceObjects, cluster.CodeCommitGiveUp:
		return command.Idempotent
	case cluster.CodeGrant, cluster.CodeTransactionBegin, cluster.CodeTransactionEnd, cluster.CodePrepareStore:
		return command.Read // idempotent steps of a larger request, whose outcome the caller determines itself
	case cluster.CodeOutcome, cluster.CodeListTransactions, cluster.CodeDescribeTransaction, cluster.CodeQuorum,
		cluster.CodeMirrorStatus, cluster.CodeMirrorVerify, cluster.CodeStoreStatus:
		return command.Read
	}
	return command.Once
}
