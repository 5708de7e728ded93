package broker

import (
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/metrics"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/wire"
)

// The topic option wire.OptCompressionType is applied where a batch enters the cluster, on its connection's goroutine. So no lock is held,
// the order of sends is kept, and a forwarded send is already compressed. The result replaces the batch in the request's buffer.

// CompressionStats are the sizes of the batches that this node tried to compress, before and after. One that stayed plain counts in both.
type CompressionStats struct{ InputBytes, OutputBytes uint64 }

type compressionMeters struct{ input, output metrics.Counter }

func (m *compressionMeters) sum() CompressionStats {
	return CompressionStats{m.input.Sum(), m.output.Sum()}
}

// compressSend returns a verified batch as a topic with this codec stores it, and may overwrite it.
func compressSend(c *Conn, batch wire.Batch, codec compressed.Codec) (wire.Batch, wire.ErrorCode) {
	if codec == compressed.None || compressed.Is(batch) {
		return batch, 0
	}
	return runEncoder(c, batch, func() wire.Batch {
		if packed, ok := compressed.Compress(batch[:0], batch, codec); ok {
			return packed
		}
		return batch
	})
}

// Compress returns a checked batch as the topic stores it, and may overwrite it.
func (p KafkaPartition) Compress(batch recordbatch.Batch) (recordbatch.Batch, wire.ErrorCode) {
	codec := p.Topic.SendCodec()
	if codec == compressed.None || batch.Codec() != recordbatch.Uncompressed {
		return batch, 0
	}
	return runEncoder(p.c, batch, func() recordbatch.Batch {
		if codec == compressed.LZ4 {
			return recordbatch.Compress(batch, recordbatch.LZ4)
		}
		return recordbatch.Compress(batch, recordbatch.Zstd)
	})
}

// runEncoder calls encode within the node's memory budget. If no memory is free in time, it returns plain and a transient refusal.
func runEncoder[B ~[]byte](c *Conn, plain B, encode func() B) (B, wire.ErrorCode) {
	need := recordbatch.EncoderMemory + 2*int64(len(plain))
	if !c.b.takeCompressionMemory(c.ctx, need) {
		return plain, wire.ErrTransientNotAccepted
	}
	defer c.b.cfg.Memory[memory.Compression].Give(need)
	result := encode()
	c.b.meters.compression.input.Add(c.id, uint64(len(plain)))
	c.b.meters.compression.output.Add(c.id, uint64(len(result)))
	return result, 0
}
