package iggyimport

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/iggyimport/source"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

func (c *partitionCopy) diverged(at uint64) error {
	return fmt.Errorf("the source and the target differ at offset %d: the source was purged or has lost messages, "+
		"or a producer has written to the target; %s", at, c.run.plan.remedy())
}

// resume finds the end of the copy, and checks that the source continues it.
func (c *partitionCopy) resume(ctx context.Context, from *source.Reader) error {
	p := c.source
	c.next = p.first
	if there := p.topic.in(c.run.plan.target); there != nil {
		if p.first < there.Partitions[p.ID].First {
			return c.diverged(p.first)
		}
		gapStart, err := c.readTarget(ctx)
		if err != nil {
			return fmt.Errorf("target: %w", err)
		}
		if err := c.compare(ctx, from, gapStart); err != nil {
			return err
		}
	}
	c.reportProgress(0, 0)
	return nil
}

// readTarget sets start, next and last, and returns the start of the gap with which the copy ends, or next.
func (c *partitionCopy) readTarget(ctx context.Context) (gapStart uint64, err error) {
	p, target := c.source, c.run.target
	q := wire.ExportMessages{StreamID: p.Stream, TopicID: p.Topic, PartitionID: p.ID, MaxBytes: 1, Packed: true, Gaps: true, Bounds: true}
	got, err := target.ExportMessages(ctx, q)
	if err != nil {
		return 0, err
	}
	var bounds wire.PartitionBounds
	if err := bounds.Decode(got.Records); err != nil {
		return 0, err
	}
	c.start = bounds.Start
	for c.next, gapStart = bounds.Next, bounds.Next; gapStart > bounds.Start; gapStart = min(q.Offset, wire.Batch(got.Records).BaseOffset()) {
		q.Offset, q.Bounds = gapStart-1, false
		if got, err = target.ExportMessages(ctx, q); err != nil {
			return 0, err
		}
		if len(got.Records) < wire.BatchHeaderSize || !record.IsGap(got.Records) {
			return gapStart, c.readLast(ctx, q.Offset)
		}
	}
	return gapStart, nil
}

func (c *partitionCopy) readLast(ctx context.Context, offset uint64) error {
	p := c.source
	got, err := c.run.target.Poll(ctx, client.PollRequest{
		Stream: client.ID(p.Stream), Topic: client.ID(p.Topic), Partition: p.ID, Strategy: wire.FromOffset(offset), Count: 1,
	})
	if err != nil {
		return err
	}
	defer got.Release()
	for m := range got.Messages() {
		c.last = new(fingerprintOf(m.MessageView))
		return nil
	}
	return fmt.Errorf("its last message, at offset %d, cannot be read", offset)
}

func (c *partitionCopy) compare(ctx context.Context, from *source.Reader, gapStart uint64) error {
	p := c.source
	if c.next > p.end {
		return c.diverged(p.end)
	}
	if c.last != nil && c.last.offset >= p.first {
		if polled, err := c.pollFromLast(ctx, from, 1); err != nil {
			return err
		} else if polled.Count == 0 {
			return fmt.Errorf("the source does not return offset %d, which was copied last; if that persists: %s",
				c.last.offset, c.run.plan.remedy())
		}
	}
	if gapStart == c.next {
		return nil
	}
	polled, err := c.poll(ctx, from, gapStart, 1)
	if m, found := polled.First(); err == nil && found && m.Offset < c.next {
		return c.diverged(m.Offset)
	}
	return err
}
