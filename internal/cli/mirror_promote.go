package cli

import (
	"cmp"
	"errors"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type mirrorPromoteCmd struct {
	mirrorTopicArgs `embed:""`
	mirrorWaitFlags `embed:""`
	DenyWrites      bool `name:"deny-writes" help:"Add an ACL at the source that denies all users Write on the topics."`
	Force           bool `name:"force" help:"Pass the blockers that name this flag, and accept the loss that they describe."`
}

// Help lists the conditions.
func (*mirrorPromoteCmd) Help() string {
	return "A promotion is refused while it would leave records, topics or offsets behind, or an application still uses the source. " +
		`"whippet mirror status" lists the blockers. --wait retries until it succeeds. The command is safe to repeat.`
}

// Run promotes the topics.
func (c *mirrorPromoteCmd) Run(inv *invocation) error {
	if err := c.check(); err != nil {
		return err
	}
	var m *wire.MirrorStatus
	err := c.withClient(inv, "promote", func(conn *client.Client) error {
		return c.repeat(inv, "Run the command again to continue", func() (pending string, err error) {
			m, err = conn.PromoteMirror(inv.ctx, c.Name, client.PromoteMirrorOptions{Topics: c.Topics, DenyWrites: c.DenyWrites, Force: c.Force})
			if errors.Is(err, wire.ErrMirrorConflict) {
				pending = "Waiting: " + err.Error()
			}
			return pending, err
		})
	})
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok && refusal.Code == wire.ErrMirrorConflict {
		return &advisedError{refusal.Reason, "Remove the cause, or add --wait to retry until nothing blocks the promotion.\n" +
			`If the source is lost, use "whippet mirror failover".`}
	} else if err != nil {
		return err
	}
	printPromoted(inv, m, "Promoted")
	for _, problem := range m.Problems { // such as a topic or a config that was left behind
		inv.warn("%s", problem)
	}
	return nil
}

func printPromoted(inv *invocation, m *wire.MirrorStatus, verb string) {
	if !inv.out.JSON {
		inv.out.Sheet(mirrorPartitionSheet(inv, m.Topics))
	}
	inv.out.Done(apijson.MirrorOf(m), "%s %s of mirror %s", verb, plural(uint64(len(m.Topics)), "topic"), m.Settings.Name)
	for _, line := range mirrorNotes(m) {
		inv.warn("%s", line)
	}
}

func warnOfMissingTopics(inv *invocation, m *wire.MirrorStatus) {
	for _, line := range missingTopicLines(m) {
		inv.warn("the mirror lacks %s", line)
	}
}

type mirrorFailoverCmd struct {
	mirrorTopicArgs `embed:""`
	confirmFlag     `embed:""`
}

// Help says when to use it.
func (*mirrorFailoverCmd) Help() string {
	return `A failover cannot be undone. If the source is available, use "whippet mirror promote", which loses nothing.`
}

// Run fails the topics over, and prints what may be missing.
func (c *mirrorFailoverCmd) Run(inv *invocation) error {
	return c.withClient(inv, "fail over", func(conn *client.Client) error {
		if before, err := conn.Mirror(inv.ctx, c.Name); err == nil { // a failover must not depend on the status
			warnOfMissingTopics(inv, before)
			for _, problem := range before.Problems { // a finished mirror no longer compares the ACLs
				if strings.Contains(problem, "the ACL ") {
					inv.warn("%s", problem)
				}
			}
			if groups := pendingGroups(before); len(groups) > 0 {
				inv.warn("the offsets of %s may not have been copied, starting with %q. Consumers without offsets start at auto.offset.reset",
					plural(uint64(len(groups)), "group"), groups[0])
			}
		}
		err := c.confirm(inv, "Fail over %s of mirror %s? Records that have not been copied are lost, and this cannot be undone.",
			cmp.Or(strings.Join(c.Topics, ", "), "all topics"), c.Name)
		if errors.Is(err, errDeclined) {
			return errors.New("canceled; nothing was changed")
		} else if err != nil {
			return err
		}
		m, err := conn.FailOverMirror(inv.ctx, c.Name, c.Topics...)
		if err != nil {
			return err
		}
		printPromoted(inv, m, "Failed over")
		inv.warn("records written after a topic was last in sync may be missing, even at a last known lag of 0. Restart all clients")
		return nil
	})
}
