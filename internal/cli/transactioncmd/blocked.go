package transactioncmd

import (
	"cmp"
	"fmt"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
)

type transactionBlockedCmd struct {
	Stream        core.Ident `arg:"" optional:"" name:"stream" help:"Stream ID or name, or a Kafka topic name. Default: all streams."`
	Topic         core.Ident `arg:"" optional:"" name:"topic" help:"Topic ID or name. Default: all topics."`
	core.ListMode `embed:""`
}

// Run lists the blocked partitions. If a partition is unavailable, it prints the others and fails.
func (c *transactionBlockedCmd) Run(inv *core.Invocation) error {
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	inv.ResolveScope(conn, &c.Stream, &c.Topic)
	blocked, err := lookup.BlockedPartitions(inv.Ctx, inv, c.Stream, c.Topic)
	if err != nil {
		return core.Failed(core.NeedsKafkaNames(err), "list the blocked partitions")
	}
	if blocked.Unavailable > 0 {
		if err = fmt.Errorf("could not check %s: no leader is reachable", render.Plural(blocked.Unavailable, "partition")); blocked.Total == 0 {
			return err
		}
	}
	sheet := output.Sheet{
		Header: []string{"Stream", "Topic", "Partition", "Stable Offset", "Log End", "Blocked Offsets", "Age", "Transactional ID", "Producer ID"},
		Doc:    apijson.BlockedPartitionsOf(blocked), List: c.List(),
	}
	for _, p := range blocked.Partitions {
		id := cmp.Or(render.IDText(p.TransactionalID), "("+lookup.WithoutID(&p)+")")
		sheet.Rows = append(sheet.Rows, append(transactionPartitionRow(&p.TransactionPartition), render.Waited(p.Age), id,
			fmt.Sprint(p.ProducerID)))
	}
	if inv.Out.Terse {
		sheet.None = "No open transaction holds consumers back."
	}
	inv.Out.Sheet(sheet)
	if len(blocked.Partitions) < int(blocked.Total) {
		inv.Warn("only %d of %d are listed; name a stream or a topic", len(blocked.Partitions), blocked.Total)
	}
	return err
}
