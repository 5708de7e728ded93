package cli

type transactionDeleteCmd struct {
	transactionArg `embed:""`
	confirmFlag    `embed:""`
}

// Help says what to do first.
func (*transactionDeleteCmd) Help() string {
	return "Stop all producers with this id first: a deleted id fences nobody, and belongs to the next user who initializes it."
}

// Run deletes the id, unless it has got a newer producer by the time that the user confirms.
func (c *transactionDeleteCmd) Run(inv *invocation) error {
	t, err := c.describe(inv, "delete")
	if err != nil {
		return err
	}
	if err := c.confirm(inv, "Delete transactional id %s of user %q?", idText(c.ID), t.User); err != nil {
		return err
	}
	if err := inv.conn.DeleteTransactionalID(inv.ctx, t.Transaction); err != nil {
		return c.failed(err, "delete")
	}
	inv.out.Done(struct {
		Deleted bool   `json:"deleted"`
		ID      string `json:"transactional_id"`
	}{true, c.ID}, "Deleted transactional id %s", idText(c.ID))
	return nil
}
