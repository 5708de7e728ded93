package compaction

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// This is the procedure that docs/internals/topics.md gives.
func TestDeletingRecordsPastACorruptOneUnblocksCompaction(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.fill(20, 20)
	r.pass()
	r.checkpoint()
	r.fs.Corrupt(r.imageFile(), 64+64+256+20, 1)
	r.send("k", "old", "k", "new")
	if _, err := r.tryPass(); !errors.As(err, new(*record.CorruptionError)) {
		t.Fatalf("pass: %v", err)
	}
	readable := uint64(0)
	for ; readable < 20; readable++ {
		var out partition.PollResult
		err := r.p.Poll(partition.PollQuery{Strategy: wire.FromOffset(readable), Count: 1}, &out)
		if out.Release(); err == nil {
			break
		}
	}
	r.submit(&partition.Cut{Kind: partition.TrimBelow, Value: readable, Generation: r.p.Generation()})
	boundary := r.pass().Boundary
	r.want(compacted(r.history[readable:], boundary))
}
