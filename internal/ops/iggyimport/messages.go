package iggyimport

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/ops/iggyimport/source"
	"github.com/whippetmq/whippet/wire"
)

const (
	// stepBytes is the intended size of a poll's reply, and of a write.
	stepBytes = 1 << 20
	// maxPollCount limits what the source must buffer when messages suddenly get larger.
	maxPollCount = 4096
	// writeOverhead covers the frame header, the fields of the request, a gap and a batch header.
	writeOverhead = 4 * wire.HeaderSize
	// maxProbes is how many consecutive unreadable offsets are tried one by one.
	maxProbes = 20_000
	// A poll that lacks messages which the source has announced is tried emptyPolls times.
	emptyPolls     = 10
	emptyPollPause = 300 * time.Millisecond
)

// partitionCopy is the target's side of a partition. One goroutine uses it at a time.
type partitionCopy struct {
	recordWriter
	run       *run
	source    *partition
	start     uint64 // the lowest offset that the target had before this run
	writeSize int    // the intended size of a write
	remaining uint64 // its share of Progress.Remaining
	notes     notes
}

func (c *partitionCopy) poll(ctx context.Context, from *source.Reader, offset uint64, count uint32) (source.Polled, error) {
	polled, err := from.Poll(ctx, c.source.Partition, offset, count)
	if err != nil {
		return source.Polled{}, fmt.Errorf("source: read from offset %d: %w", offset, err)
	}
	return polled, nil
}

// pollFromLast fails unless the source has the last copied message, or retention has deleted it with all before it.
func (c *partitionCopy) pollFromLast(ctx context.Context, from *source.Reader, count uint32) (source.Polled, error) {
	polled, err := c.poll(ctx, from, c.last.offset, count)
	if m, found := polled.First(); !found || fingerprintOf(m) == *c.last {
		return polled, err
	}
	polled, err = c.poll(ctx, from, 0, 1)
	if oldest, _ := polled.First(); err == nil && oldest.Offset < c.next {
		err = c.diverged(c.last.offset)
	}
	return polled, err
}

// pollNext returns new messages, which may follow the last copied one. It returns none only if several attempts find none.
func (c *partitionCopy) pollNext(ctx context.Context, from *source.Reader, count uint32) (polled source.Polled, err error) {
	done := func() bool {
		return err != nil || polled.Count > 0 && polled.Batches[len(polled.Batches)-1].LastOffset() >= c.next
	}
	for range emptyPolls {
		if c.last != nil {
			if polled, err = c.pollFromLast(ctx, from, count+1); done() {
				return polled, err
			}
		}
		if polled, err = c.poll(ctx, from, c.next, count); done() { // the first reply may have ended at a size limit or a gap
			return polled, err
		}
		if !clock.Sleep(ctx, emptyPollPause) {
			break
		}
	}
	return source.Polled{}, context.Cause(ctx)
}

// copyMessages copies at least up to the end in the inventory.
func (c *partitionCopy) copyMessages(ctx context.Context, from *source.Reader) error {
	defer func() { c.records = nil }()
	p := c.source
	average := max(1, p.listed.SizeBytes/max(1, p.listed.MessagesCount))
	for size := average; max(c.next, p.first) < p.end; {
		polled, err := c.pollNext(ctx, from, uint32(min(1+stepBytes/size, maxPollCount)))
		if err == nil && polled.Count == 0 {
			polled, err = c.skipUnreadable(ctx, from)
		}
		if err != nil {
			return err
		} else if polled.Count == 0 {
			break
		}
		for _, b := range polled.Batches {
			if err := c.appendBatch(ctx, b); err != nil {
				return err
			}
		}
		size = max(average, uint64(polled.Bytes)/uint64(polled.Count))
	}
	if err := c.flush(ctx); err != nil {
		return err
	}
	if c.skipped > 0 {
		c.notes.add(NotExportable, fmt.Sprintf("%d offsets of %v", c.skipped, p), "the source returns no messages there, so they stay unused")
	}
	if c.next < p.end {
		c.notes.add(NotExportable, fmt.Sprintf("offsets %d to %d of %v", c.next, p.end-1, p), "the source does not return them")
	}
	return nil
}

// skipUnreadable returns the next message that the source can read, if the operator accepts the loss. Iggy returns nothing for a corrupt
// batch, but serves those after it.
func (c *partitionCopy) skipUnreadable(ctx context.Context, from *source.Reader) (source.Polled, error) {
	first := max(c.next, c.source.first)
	unreadable, readable := first, c.source.end
	for step := uint64(1); unreadable+1 < readable; step *= 2 {
		step = min(step, (readable-unreadable)/2)
		if polled, err := c.poll(ctx, from, unreadable+step, 1); err != nil {
			return polled, err
		} else if polled.Count > 0 {
			readable = unreadable + step
		} else {
			unreadable += step
		}
	}
	if !c.run.SkipUnreadable {
		return source.Polled{}, fmt.Errorf("the source does not return offsets %d to %d: check its log, and repeat the import. "+
			"If they are lost or were never used, add --skip-unreadable", first, unreadable)
	}
	// The search may have jumped over readable batches between two corrupt ones.
	probed := min(unreadable, first+maxProbes)
	for offset := first + 1; offset < probed; offset++ {
		if polled, err := c.poll(ctx, from, offset, 1); err != nil || polled.Count > 0 {
			return polled, err
		}
	}
	if probed < unreadable {
		c.notes.add(NotExportable, fmt.Sprintf("offsets %d to %d of %v", probed, unreadable, c.source), "only sampled, so some may be readable")
	}
	return c.poll(ctx, from, readable, 1)
}

func (c *partitionCopy) appendBatch(ctx context.Context, b wire.Batch) error {
	room := c.run.maxFrame - writeOverhead
	for {
		r, found := b.Range(c.next, math.MaxUint32, room)
		if !found {
			return nil
		}
		size := r.End - r.Start
		if size > room {
			return fmt.Errorf("a message has %d bytes: raise the target's message_bus.max_message_size to at least %d", size, size+writeOverhead)
		}
		if len(c.records)+size > min(c.writeSize, room) {
			if err := c.flush(ctx); err != nil {
				return err
			}
		}
		if err := c.appendRange(b, r); err != nil || r.End == len(b) {
			return err
		}
	}
}

func (c *partitionCopy) flush(ctx context.Context) error {
	if len(c.records) == 0 {
		return nil
	}
	return c.write(ctx, nil)
}

// finish makes the copy end where the source does, and commits offsets.
func (c *partitionCopy) finish(ctx context.Context, offsets []wire.RestoredOffset) error {
	timestamp := c.source.listed.CreatedAt
	if c.last != nil {
		timestamp = c.last.appended
	}
	if c.appendGap(c.source.end, timestamp); c.next != c.source.end {
		return c.diverged(c.source.end)
	}
	return c.write(ctx, offsets)
}

// write sends the buffered records, and checks that the partition ends with them.
func (c *partitionCopy) write(ctx context.Context, offsets []wire.RestoredOffset) error {
	p := c.source
	next, err := c.run.target.RestoreMessages(ctx, wire.RestoreMessages{
		StreamID: p.Stream, TopicID: p.Topic, PartitionID: p.ID, Records: c.records, Offsets: offsets,
	})
	if errors.Is(err, wire.ErrInvalidOffset) || err == nil && next != c.next {
		return errors.New("a producer or another import is writing to the target: stop it, and repeat the import")
	} else if err != nil {
		return fmt.Errorf("target: %w", err)
	}
	c.reportProgress(c.messages, len(c.records))
	c.records, c.messages = c.records[:0], 0
	return nil
}

func (c *partitionCopy) reportProgress(messages uint64, bytes int) {
	p, r := c.source, c.run
	before := c.remaining
	c.remaining = p.end - min(p.end, max(c.next, p.first))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress.Messages += messages
	r.progress.Bytes += uint64(bytes)
	if r.progress.Remaining += c.remaining - before; messages > 0 && r.OnProgress != nil {
		r.OnProgress(r.progress)
	}
}
