package cli

import (
	"context"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/ops/apply"
	"github.com/whippetmq/whippet/wire"
)

// deadLetterProblems describes each queue that cannot send dead letters, among those that the user may see.
func (inv *invocation) deadLetterProblems() (byQueue map[string]string, ok bool) {
	ctx, cancel := context.WithTimeout(inv.ctx, queueWarningWait)
	defer cancel()
	queues, err := inv.conn.AllQueues(ctx)
	return apply.DeadLetterProblems(queues), err == nil
}

// watchDeadLetters precedes a change of users or ACLs. Its result follows the change, and names the queues whose dead letters it has
// stopped.
func (inv *invocation) watchDeadLetters() (report func()) {
	if inv.Name == iggyName {
		return func() {}
	}
	before, ok := inv.deadLetterProblems()
	if !ok {
		return func() {}
	}
	return func() {
		after, _ := inv.deadLetterProblems()
		maps.DeleteFunc(after, func(queue, problem string) bool { return before[queue] == problem })
		inv.warnOfDeadLetters(after)
	}
}

// watchDeletion is watchDeadLetters for the deletion of a user. It sends nothing after one's own, since a new login would create an
// external user again.
func (inv *invocation) watchDeletion(user ident) (report func()) {
	ctx, cancel := context.WithTimeout(inv.ctx, queueWarningWait)
	defer cancel()
	me, meErr := inv.conn.Me(ctx)
	u, err := inv.conn.User(ctx, user.name())
	if meErr != nil || err != nil || u.ID == me.UserID {
		return func() {}
	}
	return inv.watchDeadLetters()
}

// watchNewACLs is watchDeadLetters for new ACLs. An allow can stop dead letters too, by opening their topic to a denied reader.
func (inv *invocation) watchNewACLs(req wire.CreateACLs) (report func()) {
	if req.DryRun {
		return func() {}
	}
	return inv.watchDeadLetters()
}

func (inv *invocation) warnOfDeadLetters(byQueue map[string]string) {
	for _, queue := range slices.Sorted(maps.Keys(byQueue)) {
		inv.warnAlways(`queue %s %s. Its rejected records wait; "whippet cluster health" has the remedy`, queue, byQueue[queue])
	}
}
