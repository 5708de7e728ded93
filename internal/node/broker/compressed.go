package broker

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// compressionWait is how long a request waits for memory to compress or decompress a batch.
const compressionWait = 5 * time.Second

// verifyCompressed runs compressed.Verify on a batch from a client, within the node's limits. No other node decompresses the batch before
// it is stored.
func (b *Broker) verifyCompressed(ctx context.Context, batch wire.Batch, inspect func(plain wire.Batch)) error {
	size := compressed.PlainLength(batch)
	switch {
	case size > int64(b.maxBatch()):
		return wire.ErrTooBigMessagePayload
	case !b.takeCompressionMemory(ctx, size):
		return wire.ErrTransientNotAccepted
	}
	defer b.cfg.Memory[memory.Compression].Give(size)
	return compressed.Verify(batch, b.maxBatch(), inspect)
}

// takeCompressionMemory takes n bytes of the account memory.Compression, and reports false if they are not free in time.
func (b *Broker) takeCompressionMemory(ctx context.Context, n int64) bool {
	account := &b.cfg.Memory[memory.Compression]
	if memory.Fits(account.Used(), n, account.Size) && account.Take(n) { // without the cost of a timer
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, compressionWait)
	defer cancel()
	return account.TakeWhenFree(n, ctx.Done())
}

// verifyRestored verifies the compressed batches among the records of a backup.
func (b *Broker) verifyRestored(ctx context.Context, records []byte) error {
	for len(records) > 0 {
		record, rest, err := partition.ParseExported(records)
		if err != nil {
			return wire.ErrInvalidCommand
		}
		if records = rest; compressed.Is(record) {
			if err := b.verifyCompressed(ctx, wire.Batch(record), nil); err != nil {
				return err
			}
		}
	}
	return nil
}
