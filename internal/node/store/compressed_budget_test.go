package store

import (
	"testing"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// A small reply can hold buffers of its plain length: the read-ahead, or the request in which the server compressed the batch.
func TestCompressedReplyIsChargedItsPlainLength(t *testing.T) {
	t.Parallel()
	k := newKafkaRig(t)
	plain, _ := wire.BuildBatch(nil, []wire.Message{{Payload: make([]byte, 100<<10)}})
	batch, _ := compressed.Compress(plain[:0], plain, compressed.LZ4)
	outcome := make(chan error, 1)
	send := &partition.Send{Batch: batch, Done: func(s *partition.Send) { outcome <- s.Err }}
	if code := k.part.Send(t.Context(), send, Submit{}); code != 0 || <-outcome != nil {
		t.Fatalf("status %d, %v", code, send.Err)
	}

	q := Poll{
		Consumer: k.consumer(wire.Consumer{Kind: wire.ConsumerSingle}, wire.Name("s"), wire.Name("t"), 0),
		Request:  wire.PollMessages{Strategy: wire.FromFirst(), Count: 1}, MaxBytes: ShortPoll, Budget: k.budget, Compressed: true,
	}
	var out Polled
	if _, err := q.Execute(t.Context(), &out); err != nil || out.Bytes != len(batch) {
		t.Fatalf("a reply of %d bytes, want %d: %v", out.Bytes, len(batch), err)
	}
	account := &k.r.parts.cfg.Memory[memory.Polls]
	if used := account.Used(); used != int64(len(plain)) {
		t.Errorf("charged %d bytes, want %d", used, len(plain))
	}
	if out.Release(); account.Used() != 0 {
		t.Errorf("%d bytes are still charged", account.Used())
	}
}
