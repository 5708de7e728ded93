package broker

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// The HTTP gateway builds batches that never were in a frame. The limit applies to them too.
func TestBatchAboveTheFrameLimitIsRefused(t *testing.T) {
	t.Parallel()
	const frame = 64 << 10
	p := newRigWith(t, metadata.Config{}, func(c *Config) { c.MaxFrame = frame }).connect()
	p.login()
	stream, topic := p.topicOf(0)
	const largest = frame - 256 - 16 - 256 - 48 // less the headers of the frame, the poll reply, the batch and the message
	for size, want := range map[int]error{largest: nil, largest + 1: wire.ErrTooBigMessagePayload} {
		batch, err := wire.BuildBatch(nil, []wire.Message{{ID: wire.NewID(), Payload: make([]byte, size)}})
		if err != nil {
			t.Fatal(err)
		}
		send := &wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: batch}
		if _, err := p.do(send); !errors.Is(err, want) {
			t.Errorf("payload of %d bytes: %v, want %v", size, err, want)
		}
	}
	out, err := p.poll(new(pollOf(0, 0)))
	defer out.Release()
	if err != nil || out.Count != 1 {
		t.Errorf("%d messages are stored: %v", out.Count, err)
	}
}
