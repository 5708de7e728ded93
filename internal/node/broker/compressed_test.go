package broker

import (
	"context"
	"testing"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/wire"
)

func compressedZeros(t *testing.T, size int) wire.Batch {
	plain, err := wire.BuildBatch(nil, []wire.Message{{Payload: make([]byte, size)}})
	b, ok := compressed.Compress(nil, plain, compressed.LZ4)
	if err != nil || !ok {
		t.Fatal(err, ok)
	}
	return b
}

func TestDecompressionWaitsForMemory(t *testing.T) {
	r := newRig(t)
	b, account := compressedZeros(t, 100_000), &r.b.cfg.Memory[memory.Compression]
	var during int64
	if err := r.b.verifyCompressed(t.Context(), b, func(wire.Batch) { during = account.Used() }); err != nil {
		t.Fatal(err)
	}
	if during != compressed.PlainLength(b) || account.Used() != 0 {
		t.Errorf("the account held %d bytes, and then %d", during, account.Used())
	}
	account.Add(account.Size - int64(len(b)))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := r.b.verifyCompressed(ended, b, nil); wire.StatusOf(err) != wire.ErrTransientNotAccepted {
		t.Errorf("with a full account: %v", err)
	}
}
