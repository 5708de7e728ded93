package review

import (
	"context"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/apply"
	"github.com/whippetmq/whippet/wire"
)

// DeadLetterProblems describes each queue that cannot send dead letters, among those that the user may see.
func DeadLetterProblems(inv *core.Invocation) (byQueue map[string]string, ok bool) {
	ctx, cancel := context.WithTimeout(inv.Ctx, core.QueueWarningWait)
	defer cancel()
	queues, err := inv.Conn.AllQueues(ctx)
	return apply.DeadLetterProblems(queues), err == nil
}

// WatchDeadLetters precedes a change of users or ACLs. Its result follows the change, and names the queues whose dead letters it has
// stopped.
func WatchDeadLetters(inv *core.Invocation) (report func()) {
	if inv.Name == core.IggyName {
		return func() {}
	}
	before, ok := DeadLetterProblems(inv)
	if !ok {
		return func() {}
	}
	return func() {
		after, _ := DeadLetterProblems(inv)
		maps.DeleteFunc(after, func(queue, problem string) bool { return before[queue] == problem })
		WarnOfDeadLetters(inv, after)
	}
}

// WatchDeletion is WatchDeadLetters for the deletion of a user. It sends nothing after one's own, since a new login would create an
// external user again.
func WatchDeletion(inv *core.Invocation, user core.Ident) (report func()) {
	ctx, cancel := context.WithTimeout(inv.Ctx, core.QueueWarningWait)
	defer cancel()
	me, meErr := inv.Conn.Me(ctx)
	u, err := inv.Conn.User(ctx, user.Name())
	if meErr != nil || err != nil || u.ID == me.UserID {
		return func() {}
	}
	return WatchDeadLetters(inv)
}

// WatchNewACLs is WatchDeadLetters for new ACLs. An allow can stop dead letters too, by opening their topic to a denied reader.
func WatchNewACLs(inv *core.Invocation, req wire.CreateACLs) (report func()) {
	if req.DryRun {
		return func() {}
	}
	return WatchDeadLetters(inv)
}

func WarnOfDeadLetters(inv *core.Invocation, byQueue map[string]string) {
	for _, queue := range slices.Sorted(maps.Keys(byQueue)) {
		inv.WarnAlways(`queue %s %s. Its rejected records wait; "whippet cluster health" has the remedy`, queue, byQueue[queue])
	}
}
