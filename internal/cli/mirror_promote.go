package cli

import (
	"cmp"
	"errors"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/schema"
	"github.com/whippetmq/whippet/wire"
)

type mirrorPromoteCmd struct {
	mirrorTopicArgs `embed:""`
	mirrorWaitFlags `embed:""`
	DenyWrites      bool `name:"deny-writes" help:"Add an ACL at the source that denies all users Write on the topics."`
}

// Help lists the conditions.
func (*mirrorPromoteCmd) Help() string {
	return "A promotion is refused while a topic is stopped or lags by more than 5 s, a group that reads it has members at the source, or a " +
		"producer has written to the source directly in the last 30 s. --wait retries until it succeeds. The command is safe to repeat."
}

// Run promotes the topics.
func (c *mirrorPromoteCmd) Run(inv *invocation) error {
	if err := c.check(); err != nil {
		return err
	}
	var m *wire.MirrorStatus
	err := c.withClient(inv, "promote", func(conn *client.Client) error {
		return c.repeat(inv, "Run the command again to continue", func() (pending string, err error) {
			m, err = conn.PromoteMirror(inv.ctx, c.Name, client.PromoteMirrorOptions{Topics: c.Topics, DenyWrites: c.DenyWrites})
			if errors.Is(err, wire.ErrMirrorConflict) {
				pending = "Waiting: " + err.Error()
			}
			return pending, err
		})
	})
	if refusal, ok := errors.AsType[*wire.Refusal](err); ok && refusal.Code == wire.ErrMirrorConflict {
		return &advisedError{refusal.Reason, "Add --wait to retry until nothing blocks the promotion.\n" +
			`If the source is lost, use "whippet mirror failover".`}
	} else if err != nil {
		return err
	}
	printPromoted(inv, m, "Promoted")
	return nil
}

func printPromoted(inv *invocation, m *wire.MirrorStatus, verb string) {
	if !inv.out.JSON {
		inv.out.Sheet(mirrorPartitionSheet(inv, m.Topics))
	}
	inv.out.Done(schema.MirrorOf(m), "%s %s of mirror %s", verb, plural(uint64(len(m.Topics)), "topic"), m.Settings.Name)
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
