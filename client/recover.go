package client

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// scanPause is the time between two requests while the server reads the copies of a partition.
const scanPause = 500 * time.Millisecond

// RecoverOptions are the options of [Client.RecoverPartition]; [wire.RecoverPartition] describes them.
type RecoverOptions struct {
	From              string
	ResumeAt, MinKept uint64
	Force, DryRun     bool
}

// RecoverPartition resumes a partition without a quorum from the best copy that is left, and reports which offsets that keeps. It waits
// until all copies have been read. [Client.Placement] then lists a move until the partition has a primary. A refusal is [ErrRefused], and
// comes with the report. Whippet servers only.
func (c *Client) RecoverPartition(ctx context.Context, stream, topic string, partition uint32,
	o RecoverOptions) (*wire.PartitionRecovery, error) {
	req := &wire.RecoverPartition{
		Stream: ident(stream), Topic: ident(topic), Partition: partition,
		From: o.From, ResumeAt: o.ResumeAt, MinKept: o.MinKept, Force: o.Force, DryRun: o.DryRun,
	}
	pause := time.NewTicker(scanPause)
	defer pause.Stop()
	for {
		report, err := get(ctx, c, req, new(wire.PartitionRecovery))
		if err != nil {
			return nil, err
		}
		if !report.Scanning {
			return report, refusalIn(report)
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// ForceDiscardPartition is [Client.DiscardPartition], but also deletes the copies and objects that [Client.RecoverPartition] could save.
func (c *Client) ForceDiscardPartition(ctx context.Context, stream, topic string, partition uint32) error {
	return c.changePlacement(ctx, &wire.DiscardPartition{Stream: ident(stream), Topic: ident(topic), Partition: partition, Force: true})
}
