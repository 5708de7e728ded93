package broker

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A standalone node stays ready with a fenced partition: no other node could serve the healthy ones.
func TestStandaloneNodeWithFencedPartitionIsReady(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	r := newRigOn(t, vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
		if broken.Load() && op.Kind == vfs.OpSync && strings.Contains(op.Name, "/partitions/0-") {
			return errors.New("I/O error")
		}
		return nil
	}), "", metadata.Config{}, nil)
	start := &metadata.Command{Operation: metadata.OpNodeStarted, Body: new(metadata.NodeStart).Append(nil)}
	if res := r.router.Commit(t.Context(), start); res.Err != nil {
		t.Fatal(res.Err)
	}
	p := r.root()
	stream, topic := p.topicOf(1)
	batch, _ := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("flushed only in the journal")}})
	p.want(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: batch}, 0)
	broken.Store(true)
	p.want(&wire.FlushUnsavedBuffer{Stream: stream, Topic: topic}, wire.ErrCannotSyncFile)
	until(t, "the partition is fenced", r.parts.Running()[0].Fenced)
	if got := r.b.Readiness(); !got.Ready || !slices.Equal(got.First, []UnhealthyPartition{{Condition: Fenced}}) {
		t.Errorf("%#v", got)
	}
	broken.Store(false)
	p.want(&wire.DeleteTopic{Stream: stream, Topic: topic}, 0) // the host would report the fenced group when it closes
	until(t, "its votes are gone", func() bool { return len(r.host.RecordedGroups()) <= 1 && len(r.parts.Running()) == 0 })
}
