package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type transactionBlockedCmd struct {
	Stream   ident `arg:"" optional:"" name:"stream" help:"Stream ID or name, or a Kafka topic name. Default: all streams."`
	Topic    ident `arg:"" optional:"" name:"topic" help:"Topic ID or name. Default: all topics."`
	listMode `embed:""`
}

// Run lists the blocked partitions. If a partition is unavailable, it prints the others and fails.
func (c *transactionBlockedCmd) Run(inv *invocation) error {
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	inv.resolveScope(conn, &c.Stream, &c.Topic)
	blocked, err := inv.blockedPartitions(inv.ctx, c.Stream, c.Topic)
	if err != nil {
		return failed(needsKafkaNames(err), "list the blocked partitions")
	}
	if blocked.Unavailable > 0 {
		if err = fmt.Errorf("could not check %s: no leader is reachable", plural(blocked.Unavailable, "partition")); blocked.Total == 0 {
			return err
		}
	}
	sheet := output.Sheet{
		Header: []string{"Stream", "Topic", "Partition", "Stable Offset", "Log End", "Blocked Offsets", "Age", "Transactional ID", "Producer ID"},
		Doc:    apijson.BlockedPartitionsOf(blocked), List: c.list(),
	}
	for _, p := range blocked.Partitions {
		id := cmp.Or(idText(p.TransactionalID), "("+withoutID(&p)+")")
		sheet.Rows = append(sheet.Rows, append(transactionPartitionRow(&p.TransactionPartition), waited(p.Age), id, fmt.Sprint(p.ProducerID)))
	}
	if inv.out.Terse {
		sheet.None = "No open transaction holds consumers back."
	}
	inv.out.Sheet(sheet)
	if len(blocked.Partitions) < int(blocked.Total) {
		inv.warn("only %d of %d are listed; name a stream or a topic", len(blocked.Partitions), blocked.Total)
	}
	return err
}

func (inv *invocation) blockedPartitions(ctx context.Context, stream, topic ident) (*wire.BlockedPartitions, error) {
	conn, err := inv.connect()
	if err != nil {
		return nil, err
	}
	name := func(i ident) string {
		if i.text == "" {
			return ""
		}
		return i.name()
	}
	return conn.BlockedPartitions(ctx, name(stream), name(topic))
}

// withoutID says why a transaction has no transactional id.
func withoutID(p *wire.BlockedPartition) string {
	if p.Incomplete {
		return "coordinator unavailable"
	}
	return "another user's, or ending"
}

const (
	// notableAge spares users a warning for the short transactions of a healthy pipeline.
	notableAge = time.Second
	// mostBlockedWarnings limits the partitions that a warning names.
	mostBlockedWarnings = 3
	blockedCheckTimeout = 5 * time.Second
)

// warnOfBlocked explains why consumers do not read the messages after an open transaction's first. The check is advisory, so it
// ignores failures, such as that of a server without transactions. A nil filter selects all partitions.
func (inv *invocation) warnOfBlocked(stream, topic ident, filter func(*wire.TransactionPartition) bool) {
	if inv.out.JSON || inv.out.Quiet {
		return
	}
	ctx, cancel := context.WithTimeout(inv.ctx, blockedCheckTimeout)
	defer cancel()
	blocked, err := inv.blockedPartitions(ctx, stream, topic)
	if err != nil {
		return
	}
	notable := slices.DeleteFunc(blocked.Partitions, func(p wire.BlockedPartition) bool {
		return p.Age < uint64(notableAge.Microseconds()) || filter != nil && !filter(&p.TransactionPartition)
	})
	for _, p := range notable[:min(len(notable), mostBlockedWarnings)] {
		who := fmt.Sprintf("transaction %q", p.TransactionalID)
		if p.TransactionalID == "" {
			who = fmt.Sprintf("a transaction of producer %d (%s)", p.ProducerID, withoutID(&p))
		}
		inv.warn("%s, open for %s, blocks %s in %s/%s partition %d", who, waited(p.Age), plural(uint64(p.Blocked()), "offset"),
			p.Stream, p.Topic, p.PartitionID)
	}
	if len(notable) > 0 {
		inv.warn(`run "whippet transaction blocked" to list all blocked partitions`)
	}
}
