package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// transactionCmd groups the commands for the transactions of Kafka clients, the Go client and HTTP.
type transactionCmd struct {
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
func (a transactionArg) describe(inv *invocation, action string) (*wire.TransactionDetails, error) {
	if !utf8.ValidString(a.ID) {
		return nil, badUsage("the transactional id %q is not UTF-8", a.ID)
	}
	conn, err := inv.connect()
	if err != nil {
		return nil, err
	}
	t, err := conn.DescribeTransaction(inv.ctx, a.ID)
	if err != nil {
		return nil, a.failed(err, action)
	}
	return t, nil
}

func (a transactionArg) failed(err error, action string) error {
	switch {
	case errors.Is(err, client.ErrNotFound):
		return &advisedError{fmt.Sprintf("transactional id %q not found", a.ID), `Run "whippet transaction list --all" to see the ids.`}
	case errors.Is(err, wire.ErrUnauthorized):
		return &advisedError{
			fmt.Sprintf("transactional id %q belongs to another user", a.ID), "Log in as its owner, or as a user with the global manage_streams.",
		}
	}
	return failed(needsKafkaNames(err), "%s transaction %q", action, a.ID)
}

// idText quotes an id that would break a row or has invisible ends.
func idText(id string) string {
	if strings.TrimSpace(id) != id || strings.ContainsFunc(id, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.Quote(id)
	}
	return id
}

func ageText(t *wire.Transaction) string {
	if !t.Open() {
		return "-"
	}
	return waited(t.Age)
}

type transactionListCmd struct {
	All      bool   `name:"all" short:"a" help:"List all transactional ids, sorted by id, including those without an open transaction."`
	Prefix   string `name:"prefix" placeholder:"TEXT" help:"List only ids that begin with TEXT."`
	Limit    uint32 `name:"limit" default:"1000" placeholder:"N" help:"List at most N; 0 lists all. Default: 1000."`
	listMode `embed:""`
}

// Run lists the transactions. If a coordinator is unavailable, it prints the others and fails.
func (c *transactionListCmd) Run(inv *invocation) error {
	if !utf8.ValidString(c.Prefix) || len(c.Prefix) > 1024 {
		return badUsage("--prefix must be at most 1,024 bytes of UTF-8")
	}
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	list, err := c.pages(inv, conn)
	if err != nil {
		if err = failed(needsKafkaNames(err), "list all transactions"); len(list.Transactions) == 0 {
			return err
		}
	}
	sheet := output.Sheet{
		Header: []string{"Transactional ID", "State", "Age", "Timeout", "Partitions", "User", "Producer ID"},
		Doc:    apijson.TransactionListOf(list), List: c.list(),
	}
	for _, t := range list.Transactions {
		sheet.Rows = append(sheet.Rows, []string{
			idText(t.ID), t.State, ageText(&t), units.Duration(t.Timeout), fmt.Sprint(t.PartitionsCount), cmp.Or(t.User, "-"),
			fmt.Sprint(t.ProducerID),
		})
	}
	if !c.All && inv.out.Terse {
		sheet.None = "No open transactions. Use --all to list idle transactional ids."
	}
	inv.out.Sheet(sheet)
	if list.Next != "" && err == nil {
		inv.warn("only %d of %d are listed; use --prefix or --limit", len(list.Transactions), list.Total)
	}
	return err
}

// pages joins pages up to the limit or the first error. The list is never nil.
func (c *transactionListCmd) pages(inv *invocation, conn *client.Client) (*wire.Transactions, error) {
	list := new(wire.Transactions)
	for {
		q := wire.ListTransactions{All: c.All, Prefix: c.Prefix, After: list.Next}
		if c.Limit > 0 {
			q.Limit = c.Limit - uint32(len(list.Transactions))
		}
		page, err := conn.Transactions(inv.ctx, q)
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
func (c *transactionGetCmd) Run(inv *invocation) error {
	t, err := c.describe(inv, "get")
	if err != nil {
		return err
	}
	started, partitions := "-", fmt.Sprint(t.PartitionsCount)
	if t.Started != 0 {
		started = inv.times.utc(t.Started)
	}
	if omitted := int(t.PartitionsCount) - len(t.Partitions); omitted > 0 {
		partitions += fmt.Sprintf(" (%d deleted or not permitted)", omitted)
	}
	if t.GroupOffsets {
		partitions += ", and offsets of Kafka groups"
	}
	inv.out.Details("Property", "Value", [][]string{
		{"Transactional ID", idText(t.ID)},
		{"State", t.State},
		{"User", cmp.Or(t.User, "-")},
		{"Producer ID", fmt.Sprint(t.ProducerID)},
		{"Producer epoch", fmt.Sprint(t.ProducerEpoch)},
		{"Started" + inv.times.utcLabel, started},
		{"Age", ageText(&t.Transaction)},
		{"Timeout", units.Duration(t.Timeout)},
		{"Coordinator", t.Coordinator},
		{"Partitions", partitions},
	}, apijson.TransactionDetailsOf(t))
	sheet := output.Sheet{Header: []string{"Stream", "Topic", "Partition", "First Offset", "Log End", "Blocked Offsets"}}
	for i := range t.Partitions {
		sheet.Rows = append(sheet.Rows, transactionPartitionRow(&t.Partitions[i]))
	}
	if len(sheet.Rows) > 0 && !inv.out.JSON {
		inv.out.Sheet(sheet)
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
		offsetText(p.FirstOffset, absent), offsetText(p.End, absent), offsetText(p.Blocked(), absent),
	}
}

type transactionAbortCmd struct {
	transactionArg `embed:""`
	confirmFlag    `embed:""`
}

// Help says what happens to the producer.
func (*transactionAbortCmd) Help() string {
	return "The records and offsets of the transaction are discarded. Its producer gets a fatal error and must be restarted. " +
		"A Flink job loses the records of a transaction that belongs to a completed checkpoint."
}

// Run aborts the transaction that is open now, even if another has begun by the time that the user confirms.
func (c *transactionAbortCmd) Run(inv *invocation) error {
	t, err := c.describe(inv, "abort")
	if err != nil {
		return err
	}
	if !t.Open() {
		return fmt.Errorf("transactional id %q has no open transaction (its state is %s)", c.ID, t.State)
	}
	about := fmt.Sprintf("%s (open for %s, %s)", idText(c.ID), waited(t.Age), plural(t.PartitionsCount, "partition"))
	if err := c.confirm(inv, "Abort transaction %s and fence its producer?", about); err != nil {
		return err
	}
	if err := inv.conn.AbortTransaction(inv.ctx, t.Transaction); err != nil {
		return c.failed(err, "abort")
	}
	inv.out.Done(struct {
		Aborted bool   `json:"aborted"`
		ID      string `json:"transactional_id"`
	}{true, c.ID}, "Aborted transaction %s", about)
	return nil
}
