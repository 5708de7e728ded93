package transactioncmd

import (
	"cmp"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// Cmd groups the commands for the transactions of Kafka clients, the Go client and HTTP.
type Cmd struct {
	List    transactionListCmd    `cmd:"" name:"list" aliases:"l,ls" help:"List the open transactions, oldest first."`
	Get     transactionGetCmd     `cmd:"" name:"get" aliases:"g,describe" help:"Show a transaction and its partitions."`
	Blocked transactionBlockedCmd `cmd:"" name:"blocked" help:"List the partitions in which an open transaction holds consumers back."`
	Abort   transactionAbortCmd   `cmd:"" name:"abort" help:"Abort an open transaction and fence its producer."`
	Delete  transactionDeleteCmd  `cmd:"" name:"delete" help:"Delete an idle transactional id, so that another user can take it."`
}

// transactionArg is a transactional id.
type transactionArg struct {
	ID string `arg:"" name:"transactional-id" help:"The producer's transactional.id."`
}

// describe returns the transaction. action names the command in errors.
func (a transactionArg) describe(inv *core.Invocation, action string) (*wire.TransactionDetails, error) {
	if !utf8.ValidString(a.ID) {
		return nil, core.BadUsage("the transactional id %q is not UTF-8", a.ID)
	}
	conn, err := inv.Connect()
	if err != nil {
		return nil, err
	}
	t, err := conn.DescribeTransaction(inv.Ctx, a.ID)
	if err != nil {
		return nil, a.failed(err, action)
	}
	return t, nil
}

func (a transactionArg) failed(err error, action string) error {
	switch {
	case errors.Is(err, client.ErrNotFound):
		return core.WithAdvice(fmt.Sprintf("transactional id %q not found", a.ID), `Run "whippet transaction list --all" to see the ids.`)
	case errors.Is(err, wire.ErrUnauthorized):
		return core.WithAdvice(
			fmt.Sprintf("transactional id %q belongs to another user", a.ID), "Log in as its owner, or as a user with the global manage_streams.",
		)
	}
	return core.Failed(core.NeedsKafkaNames(err), "%s transaction %q", action, a.ID)
}

func ageText(t *wire.Transaction) string {
	if !t.Open() {
		return "-"
	}
	return render.Waited(t.Age)
}

type transactionListCmd struct {
	All           bool   `name:"all" short:"a" help:"List all transactional ids, sorted by id, including those without an open transaction."`
	Prefix        string `name:"prefix" placeholder:"TEXT" help:"List only ids that begin with TEXT."`
	Limit         uint32 `name:"limit" default:"1000" placeholder:"N" help:"List at most N; 0 lists all. Default: 1000."`
	core.ListMode `embed:""`
}

// Run lists the transactions. If a coordinator is unavailable, it prints the others and fails.
func (c *transactionListCmd) Run(inv *core.Invocation) error {
	if !utf8.ValidString(c.Prefix) || len(c.Prefix) > 1024 {
		return core.BadUsage("--prefix must be at most 1,024 bytes of UTF-8")
	}
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	list, err := c.pages(inv, conn)
	if err != nil {
		if err = core.Failed(core.NeedsKafkaNames(err), "list all transactions"); len(list.Transactions) == 0 {
			return err
		}
	}
	sheet := output.Sheet{
		Header: []string{"Transactional ID", "State", "Age", "Timeout", "Partitions", "User", "Producer ID"},
		Doc:    apijson.TransactionListOf(list), List: c.List(),
	}
	for _, t := range list.Transactions {
		sheet.Rows = append(sheet.Rows, []string{
			render.IDText(t.ID), t.State, ageText(&t), units.Duration(t.Timeout), fmt.Sprint(t.PartitionsCount), cmp.Or(t.User, "-"),
			fmt.Sprint(t.ProducerID),
		})
	}
	if !c.All && inv.Out.Terse {
		sheet.None = "No open transactions. Use --all to list idle transactional ids."
	}
	inv.Out.Sheet(sheet)
	if list.Next != "" && err == nil {
		inv.Warn("only %d of %d are listed; use --prefix or --limit", len(list.Transactions), list.Total)
	}
	return err
}

// pages joins pages up to the limit or the first error. The list is never nil.
func (c *transactionListCmd) pages(inv *core.Invocation, conn *client.Client) (*wire.Transactions, error) {
	list := new(wire.Transactions)
	for {
		q := wire.ListTransactions{All: c.All, Prefix: c.Prefix, After: list.Next}
		if c.Limit > 0 {
			q.Limit = c.Limit - uint32(len(list.Transactions))
		}
		page, err := conn.Transactions(inv.Ctx, q)
		if list.Incomplete = err != nil; page != nil {
			list.Transactions, list.Total, list.Next = append(list.Transactions, page.Transactions...), page.Total, page.Next
		}
		if err != nil || list.Next == "" || c.Limit > 0 && len(list.Transactions) >= int(c.Limit) {
			return list, err
		}
	}
}

type transactionGetCmd struct {
	transactionArg `embed:""`
}

// Run shows the transaction.
func (c *transactionGetCmd) Run(inv *core.Invocation) error {
	t, err := c.describe(inv, "get")
	if err != nil {
		return err
	}
	started, partitions := "-", fmt.Sprint(t.PartitionsCount)
	if t.Started != 0 {
		started = inv.Times.UTC(t.Started)
	}
	if omitted := int(t.PartitionsCount) - len(t.Partitions); omitted > 0 {
		partitions += fmt.Sprintf(" (%d deleted or not permitted)", omitted)
	}
	if t.GroupOffsets {
		partitions += ", and offsets of Kafka groups"
	}
	inv.Out.Details("Property", "Value", [][]string{
		{"Transactional ID", render.IDText(t.ID)},
		{"State", t.State},
		{"User", cmp.Or(t.User, "-")},
		{"Producer ID", fmt.Sprint(t.ProducerID)},
		{"Producer epoch", fmt.Sprint(t.ProducerEpoch)},
		{"Started" + inv.Times.UTCLabel, started},
		{"Age", ageText(&t.Transaction)},
		{"Timeout", units.Duration(t.Timeout)},
		{"Coordinator", t.Coordinator},
		{"Partitions", partitions},
	}, apijson.TransactionDetailsOf(t))
	sheet := output.Sheet{Header: []string{"Stream", "Topic", "Partition", "First Offset", "Log End", "Blocked Offsets"}}
	for i := range t.Partitions {
		sheet.Rows = append(sheet.Rows, transactionPartitionRow(&t.Partitions[i]))
	}
	if len(sheet.Rows) > 0 && !inv.Out.JSON {
		inv.Out.Sheet(sheet)
	}
	return nil
}

func transactionPartitionRow(p *wire.TransactionPartition) []string {
	absent := "-"
	if p.End == wire.UnknownOffset {
		absent = "unknown"
	}
	return []string{
		p.Stream, p.Topic, fmt.Sprint(p.PartitionID),
		render.OffsetText(p.FirstOffset, absent), render.OffsetText(p.End, absent), render.OffsetText(p.Blocked(), absent),
	}
}

type transactionAbortCmd struct {
	transactionArg     `embed:""`
	review.ConfirmFlag `embed:""`
}

// Help says what happens to the producer.
func (*transactionAbortCmd) Help() string {
	return "The records and offsets of the transaction are discarded. Its producer gets a fatal error and must be restarted. " +
		"A Flink job loses the records of a transaction that belongs to a completed checkpoint."
}

// Run aborts the transaction that is open now, even if another has begun by the time that the user confirms.
func (c *transactionAbortCmd) Run(inv *core.Invocation) error {
	t, err := c.describe(inv, "abort")
	if err != nil {
		return err
	}
	if !t.Open() {
		return fmt.Errorf("transactional id %q has no open transaction (its state is %s)", c.ID, t.State)
	}
	about := fmt.Sprintf("%s (open for %s, %s)", render.IDText(c.ID), render.Waited(t.Age), render.Plural(t.PartitionsCount, "partition"))
	if err := c.Confirm(inv, "Abort transaction %s and fence its producer?", about); err != nil {
		return err
	}
	if err := inv.Conn.AbortTransaction(inv.Ctx, t.Transaction); err != nil {
		return c.failed(err, "abort")
	}
	inv.Out.Done(struct {
		Aborted bool   `json:"aborted"`
		ID      string `json:"transactional_id"`
	}{true, c.ID}, "Aborted transaction %s", about)
	return nil
}
