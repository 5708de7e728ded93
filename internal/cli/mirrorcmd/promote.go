package mirrorcmd

import (
	"cmp"
	"errors"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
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
func (c *mirrorPromoteCmd) Run(inv *core.Invocation) error {
	if err := c.check(); err != nil {
		return err
	}
	var m *wire.MirrorStatus
	err := c.withClient(inv, "promote", func(conn *client.Client) error {
		return c.repeat(inv, "Run the command again to continue", func() (pending string, err error) {
			m, err = conn.PromoteMirror(inv.Ctx, c.Name, client.PromoteMirrorOptions{Topics: c.Topics, DenyWrites: c.DenyWrites, Force: c.Force})
			if errors.Is(err, wire.ErrMirrorConflict) {
				pending = "Waiting: " + err.Error()
			}
			return pending, err
		})
	})
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok && refusal.Code == wire.ErrMirrorConflict {
		return core.WithAdvice(refusal.Reason, "Remove the cause, or add --wait to retry until nothing blocks the promotion.\n"+
			`If the source is lost, use "whippet mirror failover".`)
	} else if err != nil {
		return err
	}
	printPromoted(inv, m, "Promoted")
	for _, problem := range m.Problems { // such as a topic or a config that was left behind
		inv.Warn("%s", problem)
	}
	return nil
}

func printPromoted(inv *core.Invocation, m *wire.MirrorStatus, verb string) {
	if !inv.Out.JSON {
		inv.Out.Sheet(mirrorPartitionSheet(inv, m.Topics))
	}
	inv.Out.Done(apijson.MirrorOf(m), "%s %s of mirror %s", verb, render.Plural(uint64(len(m.Topics)), "topic"), m.Settings.Name)
	for _, line := range mirrorNotes(m) {
		inv.Warn("%s", line)
	}
}

func warnOfMissingTopics(inv *core.Invocation, m *wire.MirrorStatus) {
	for _, line := range missingTopicLines(m) {
		inv.Warn("the mirror lacks %s", line)
	}
}

type mirrorFailoverCmd struct {
	mirrorTopicArgs    `embed:""`
	review.ConfirmFlag `embed:""`
}

// Help says when to use it.
func (*mirrorFailoverCmd) Help() string {
	return `A failover cannot be undone. If the source is available, use "whippet mirror promote", which loses nothing.`
}

// Run fails the topics over, and prints what may be missing.
func (c *mirrorFailoverCmd) Run(inv *core.Invocation) error {
	return c.withClient(inv, "fail over", func(conn *client.Client) error {
		if before, err := conn.Mirror(inv.Ctx, c.Name); err == nil { // a failover must not depend on the status
			warnOfMissingTopics(inv, before)
			for _, problem := range before.Problems { // a finished mirror no longer compares the ACLs
				if strings.Contains(problem, "the ACL ") {
					inv.Warn("%s", problem)
				}
			}
			if groups := pendingGroups(before); len(groups) > 0 {
				inv.Warn("the offsets of %s may not have been copied, starting with %q. Consumers without offsets start at auto.offset.reset",
					render.Plural(uint64(len(groups)), "group"), groups[0])
			}
		}
		err := c.Confirm(inv, "Fail over %s of mirror %s? Records that have not been copied are lost, and this cannot be undone.",
			cmp.Or(strings.Join(c.Topics, ", "), "all topics"), c.Name)
		if errors.Is(err, core.ErrDeclined) {
			return errors.New("canceled; nothing was changed")
		} else if err != nil {
			return err
		}
		m, err := conn.FailOverMirror(inv.Ctx, c.Name, c.Topics...)
		if err != nil {
			return err
		}
		printPromoted(inv, m, "Failed over")
		inv.Warn("records written after a topic was last in sync may be missing, even at a last known lag of 0. Restart all clients")
		return nil
	})
}
