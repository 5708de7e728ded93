package redrive

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/deadletter"
	"github.com/whippetmq/whippet/wire"
)

// memoryCluster has dead letters that alternate between two partitions. Each has its offset as its id.
type memoryCluster struct {
	Cluster

	letters   []wire.MessageView
	committed uint64
	sent      [2][]uint64
	sends     int
	refused   uint64 // the offset of a letter that no send may contain; 0 = none
	exposed   int    // the most letters that were sent but not committed
}

func newMemoryCluster(count, microsApart uint64) *memoryCluster {
	c := new(memoryCluster)
	for i := range count {
		origin := deadletter.Origin{Stream: "s", Topic: "t", Partition: uint32(i % 2)}
		c.letters = append(c.letters, wire.MessageView{
			ID: wire.U128{Lo: i}, Offset: i, OriginTimestamp: 1 + i*microsApart, Payload: []byte("x"),
			HeadersBytes: origin.Headers(1, "").Append(nil),
		})
	}
	return c
}

func (*memoryCluster) Find(context.Context, string, string) (Topic, error) {
	t := Topic{Name: "t", Path: "s/t", Details: new(wire.TopicDetails)}
	t.Details.PartitionsCount = 2
	return t, nil
}

func (c *memoryCluster) Poll(_ context.Context, _ Topic, at Cursor) ([]wire.MessageView, error) {
	from := at.Strategy.Value
	if at.Strategy == wire.FromNext() {
		from = c.committed
	}
	return c.letters[from:min(from+uint64(at.Count), uint64(len(c.letters)))], nil
}

func (c *memoryCluster) Send(_ context.Context, _ Topic, to wire.Partitioning, messages []wire.Message) error {
	c.sends++
	_, err := wire.BuildBatch(nil, messages)
	if err != nil {
		return fmt.Errorf("invalid batch: %v", err)
	}
	if c.refused != 0 && slices.ContainsFunc(messages, func(m wire.Message) bool { return m.ID.Lo == c.refused }) {
		return wire.ErrInvalidKeyValueLength
	}
	for _, m := range messages {
		c.sent[to.ID] = append(c.sent[to.ID], m.ID.Lo)
	}
	c.exposed = max(c.exposed, len(c.sent[0])+len(c.sent[1])-int(c.committed))
	return nil
}

func (c *memoryCluster) Commit(_ context.Context, _ Topic, _ wire.Consumer, _ uint32, next uint64) error {
	c.committed = next
	return nil
}

func (c *memoryCluster) run(t *testing.T) (Result, error) {
	return Run(t.Context(), c, Config{Ends: []uint64{uint64(len(c.letters))}, Consumer: DefaultConsumer})
}

func TestReplaySendsBatches(t *testing.T) {
	const count = 10_000
	for _, microsApart := range []uint64{1, 10_000_000} { // a batch cannot span more than 71 minutes
		c := newMemoryCluster(count, microsApart)
		result, err := c.run(t)
		if err != nil || result.Records != count || c.committed != count || c.sends > 100 || c.exposed > 2000 {
			t.Errorf("%d records in %d sends, %d committed, up to %d uncommitted: %v", result.Records, c.sends, c.committed, c.exposed, err)
		}
		for _, ids := range c.sent {
			if len(ids) != count/2 || !slices.IsSorted(ids) {
				t.Errorf("a partition has %d records, or they are out of order", len(ids))
			}
		}
	}
}

func TestReplayStopsAtTheRefusedRecordOfABatch(t *testing.T) {
	c := newMemoryCluster(100, 1)
	c.refused = 20 // in the batch of offsets 15 to 30
	result, err := c.run(t)
	if err == nil || !strings.Contains(err.Error(), "offset 20:") || !strings.Contains(err.Error(), "5 later messages") {
		t.Fatalf("got %v", err)
	}
	sent := len(c.sent[0]) + len(c.sent[1])
	if result.Records != 20 || c.committed != 20 || sent != 25 {
		t.Errorf("%d replayed, %d committed, %d sent", result.Records, c.committed, sent)
	}
	_, err = c.run(t)
	if err == nil || len(c.sent[0])+len(c.sent[1]) != sent {
		t.Errorf("a second run has sent records again: %v", err)
	}
}
