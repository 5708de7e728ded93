package store

import (
	"bytes"
	"testing"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

func TestCompressedBatchForOtherReaders(t *testing.T) {
	t.Parallel()
	k, payload := newKafkaRig(t), bytes.Repeat([]byte("order "), 1000)
	plain, _ := wire.BuildBatch(nil, []wire.Message{{Payload: payload}, {Payload: payload}})
	batch, _ := compressed.Compress(nil, plain, compressed.LZ4)
	outcome := make(chan error, 1)
	send := &partition.Send{Batch: batch, Done: func(s *partition.Send) { outcome <- s.Err }}
	if code := k.part.Send(t.Context(), send, Submit{}); code != 0 || <-outcome != nil {
		t.Fatalf("status %d, %v", code, send.Err)
	}

	fetched, err := k.fetch(1, 1)
	if err != nil || len(fetched.Batches) != 1 || bytes.Count(fetched.Batches[0], payload) != 2 {
		t.Fatalf("a Kafka fetch: %d batches, %v", len(fetched.Batches), err)
	}
	if _, err := recordbatch.Check(fetched.Batches[0], 1<<20); err != nil {
		t.Error(err)
	}
	if used := k.r.parts.cfg.Memory[memory.Polls].Used(); used < int64(len(plain)) {
		t.Errorf("the fetch is charged only %d bytes", used)
	}

	var exported Polled // as the backup program of an older release asks for it
	defer exported.Release()
	c := k.consumer(wire.Consumer{Kind: wire.ConsumerSingle}, wire.Name("s"), wire.Name("t"), 0)
	if err := c.Export(t.Context(), &wire.ExportMessages{}, 1, k.budget, &exported); err != nil {
		t.Fatal(err)
	}
	got, _, err := wire.ParseBatch(bytes.Join(exported.Records(), nil))
	if err != nil || got.Verify() != nil || !bytes.Equal(got.Frames(), wire.Batch(plain).Frames()) {
		t.Errorf("the export is not the whole plain batch: %v", err)
	}
}
