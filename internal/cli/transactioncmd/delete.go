package transactioncmd

import (
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
)

type transactionDeleteCmd struct {
	transactionArg     `embed:""`
	review.ConfirmFlag `embed:""`
}

// Help says what to do first.
func (*transactionDeleteCmd) Help() string {
	return "Stop all producers with this id first: a deleted id fences nobody, and belongs to the next user who initializes it."
}

// Run deletes the id, unless it has got a newer producer by the time that the user confirms.
func (c *transactionDeleteCmd) Run(inv *core.Invocation) error {
	t, err := c.describe(inv, "delete")
	if err != nil {
		return err
	}
	if err := c.Confirm(inv, "Delete transactional id %s of user %q?", render.IDText(c.ID), t.User); err != nil {
		return err
	}
	if err := inv.Conn.DeleteTransactionalID(inv.Ctx, t.Transaction); err != nil {
		return c.failed(err, "delete")
	}
	inv.Out.Done(struct {
		Deleted bool   `json:"deleted"`
		ID      string `json:"transactional_id"`
	}{true, c.ID}, "Deleted transactional id %s", render.IDText(c.ID))
	return nil
}
