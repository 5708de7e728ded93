package broker

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/wire"
)

// digestTransaction returns a non-zero hash of a transaction's topics, keys, payloads, headers and offsets. It omits the ids, timestamps
// and partitions of messages, which the HTTP gateway may choose differently for a repeated request. The batches need not be valid.
func digestTransaction(q *wire.CommitTransaction) uint64 {
	h, length := xxh3.New(), make([]byte, 4)
	add := func(field []byte) {
		binary.LittleEndian.PutUint32(length, uint32(len(field)))
		_, _ = h.Write(length)
		_, _ = h.Write(field)
	}
	add((&wire.CommitTransaction{ID: q.ID, Offsets: q.Offsets}).Append(nil))
	for i := range q.Sends {
		s := &q.Sends[i]
		add(s.Topic.Append(s.Stream.Append(nil)))
		add(s.Partitioning.Key)
		batch, _, err := compressed.ParseBatch(s.Batch)
		if err != nil || compressed.Is(batch) {
			add(s.Batch)
			continue
		}
		for m := range batch.Messages() {
			add(m.Payload)
			add(m.HeadersBytes)
		}
	}
	return max(1, h.Sum64())
}
