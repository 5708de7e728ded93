package store

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// codecSampleBytes is how much of the log a new leader reads to find the producers' codec.
const codecSampleBytes = 256 << 10

// recentCodec is the codec of the last compressed Kafka batch that this node has seen in a partition. Uncompressed batches do not reset
// it, since producers leave small batches uncompressed.
type recentCodec struct {
	codec     atomic.Uint32
	sampledIn atomic.Uint64 // the last term in which sampleCodec read records
}

func (r *recentCodec) get() recordbatch.Codec { return recordbatch.Codec(r.codec.Load()) }

func (r *recentCodec) observe(codec recordbatch.Codec) {
	if codec != recordbatch.Uncompressed && codec != r.get() {
		r.codec.Store(uint32(codec))
	}
}

func (r *recentCodec) observeStored(records []reader.Record) {
	for _, stored := range records {
		if stored.Joined > 0 {
			for batch, rest, err := recordbatch.Parse(stored.Batches); err == nil; batch, rest, err = recordbatch.Parse(rest) {
				r.observe(batch.Codec())
			}
		} else if record.IsPacked(stored.Data) {
			r.observe(recordbatch.Batch(stored.Data[record.HeaderSize:]).Codec())
		}
	}
}

// compactedCodec returns the codec for the compacted records of a fetch. They do not name their original one, and a consumer may lack
// any codec that no Kafka batch has had. That includes the topic's own, because consumers get Iggy's batches uncompressed.
func (p *Partition) compactedCodec(f *Fetched) recordbatch.Codec {
	if !f.Compress || f.Wrapped || !slices.ContainsFunc(f.read.Stored(), func(r reader.Record) bool { return r.Compacted }) {
		return recordbatch.Uncompressed
	}
	if p.codec.get() == recordbatch.Uncompressed {
		p.codec.observeStored(f.read.Stored()) // a mirror has no producers, and its sparse records lie between batches
	}
	return p.codec.get()
}

// sampleCodec looks at the batches after the image, before a fetch from an offset within it. That finds the codec if nothing has been
// produced since a restart or a failover. A failure only leaves the records uncompressed.
func (p *Partition) sampleCodec(ctx context.Context, offset uint64, budget *Budget) {
	boundary := p.machine.Image().Boundary()
	if offset >= boundary || p.codec.get() != recordbatch.Uncompressed {
		return
	}
	term := p.Leadership().Term
	if boundary >= p.machine.Ends().Next || p.codec.sampledIn.Swap(term) == term {
		return
	}
	res, err := budget.Reserve(ctx, codecSampleBytes)
	if err != nil {
		return
	}
	defer res.Cancel()
	var sample partition.PollResult
	defer sample.Release()
	if p.Read(ctx, storedQuery(wire.FromOffset(boundary), res.Bytes, ReadUncommitted), &res, &sample) == nil {
		p.codec.observeStored(sample.Stored())
	}
}

// joinCompacted adds the compacted records at the start of stored to f.Batches, and returns the others. The batches are appended to dst.
// Compaction keeps only committed records, so they need no producer id under ReadCommitted.
func (f *Fetched) joinCompacted(dst []byte, stored []reader.Record, codec recordbatch.Codec) (_ []byte, rest []reader.Record) {
	joiner := recordbatch.Joiner{Buffer: dst}
	// The fetch holds memory already, so it must not wait for more.
	if account := f.read.budget.account; codec != recordbatch.Uncompressed && account.Take(recordbatch.EncoderMemory) {
		defer account.Give(recordbatch.EncoderMemory)
		joiner.Codec = codec
	}
	for ; len(stored) > 0 && stored[0].Compacted; stored = stored[1:] {
		joiner.Add(stored[0].Data, record.LeaderEpoch(stored[0].Term), stored[0].AppendTime)
	}
	joiner.Flush()
	f.Saved += joiner.Saved
	for joined := joiner.Buffer[len(dst):]; len(joined) > 0; {
		var batch recordbatch.Batch
		batch, joined, _ = recordbatch.Parse(joined) // it has just been encoded
		f.addBatch(batch)
	}
	return joiner.Buffer, stored
}
