package broker

import (
	"context"
	"testing"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/state/metadata"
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

func TestCompressedBatchesNeedTheClusterVersion(t *testing.T) {
	p := newRig(t).connect()
	p.login()
	stream, topic := p.topicOf(1)
	b := compressedZeros(t, 1000)
	compressed.Stamp(b, 0, 2, 1)
	for _, version := range []uint16{metadata.CompressedBatches.Version() - 1, metadata.CompressedBatches.Version()} {
		p.r.raiseVersion(version)
		want := wire.ErrFeatureUnavailable
		if version == metadata.CompressedBatches.Version() {
			want = 0
		}
		var caps wire.CapabilitiesReply
		payload, err := p.do(&wire.Capabilities{Version: 1})
		if caps.Decode(payload) != nil || (caps.Flags&wire.CanCompress != 0) != (want == 0) {
			t.Errorf("version %d: flags %d, %v", version, caps.Flags, err)
		}
		send := &wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: b}
		for _, q := range []wire.Request{send, &wire.RestoreMessages{Records: b}} {
			if _, err := p.do(q); wire.StatusOf(err) != want {
				t.Errorf("version %d, %v: %v", version, q.Code(), err)
			}
		}
	}
}

func TestDecompressionWaitsForMemory(t *testing.T) {
	r := newRig(t)
	r.raiseVersion(metadata.CompressedBatches.Version())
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
