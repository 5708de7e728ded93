package store

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

func (k *kafkaRig) sendGranted(g txn.Grant, sequence int32) error {
	batch, err := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("x")}})
	if err != nil {
		k.t.Fatal(err)
	}
	s := &partition.Send{Batch: batch, Done: func(s *partition.Send) { k.outcomes <- statusError(s.Err) }}
	if code := k.part.Send(k.t.Context(), s, Submit{Grant: g, Sequence: sequence}); code != 0 {
		return code
	}
	return <-k.outcomes
}

func (k *kafkaRig) endGranted(g txn.Grant, commit bool) (ended bool, err error) {
	k.part.EndTransaction(k.t.Context(), txn.Marker{Producer: g.Producer, Number: g.Number, Commit: commit}, func(closed bool, err error) {
		ended = closed
		k.outcomes <- err
	})
	err = <-k.outcomes
	return ended, err
}

func TestTransactionOnAPartition(t *testing.T) {
	k := newKafkaRig(t)
	g := txn.Grant{Producer: txn.Producer{ID: 7}, Number: 16, Seen: k.part.Seen()}
	offset := partition.PreparedOffset{Kind: wire.ConsumerSingle, Key: 1, Expected: partition.NoOffset}
	if err := errors.Join(k.sendGranted(g, 0), k.part.PrepareOffset(t.Context(), g, offset)); err != nil || !k.part.GrantValid(g) {
		t.Fatal(err)
	}
	if got, err := k.part.Producers(t.Context()); err != nil || len(got) != 1 || got[0].ID != 7 || got[0].FirstOffset != 0 {
		t.Errorf("producers %+v, %v", got, err)
	}

	if err := k.sendGranted(txn.Grant{Producer: g.Producer, Number: 32}, 1); !errors.Is(err, command.ErrTransactionBusy) {
		t.Errorf("a batch of the next transaction: %v", err)
	}
	open := slices.Collect(maps.Values(maps.Collect(k.r.parts.OpenTransactions())))
	if len(k.r.parts.Superseded()) != 1 || !slices.Equal(open, []txn.Open{{Producer: g.Producer, Number: 16, Superseded: true}}) {
		t.Errorf("open %+v, %d signals", open, len(k.r.parts.Superseded()))
	}

	for _, want := range []bool{true, false} {
		if ended, err := k.endGranted(g, true); ended != want || err != nil {
			t.Errorf("ended %v, want %v; %v", ended, want, err)
		}
	}
	if _, stored := k.part.machine.Offset(offset.Kind, offset.Key); !stored || k.part.GrantValid(g) {
		t.Errorf("offset stored %v, grant valid %v", stored, k.part.GrantValid(g))
	}
}

// shrinkingDisk reports the free space that a test sets.
type shrinkingDisk struct {
	vfs.FS

	free atomic.Uint64
}

func (d *shrinkingDisk) Free(string) (free, total uint64, err error) {
	return d.free.Load(), 1 << 40, nil
}

func TestMarkerOnAFullDisk(t *testing.T) {
	disk := &shrinkingDisk{FS: vfs.NewMem(1)}
	disk.free.Store(1 << 39)
	p := newRigOn(t, disk, "", metadata.Config{}, nil).connect()
	p.login()
	stream, topic := p.topicOf(0)
	k := (&kafkaRig{peer: p, part: p.consumer(wire.Consumer{Kind: wire.ConsumerSingle}, stream, topic, 0).Part})
	until(t, "the partition leads", func() bool { return k.part.Running() && k.part.Leadership().Ready })
	g, sequence := txn.Grant{Producer: txn.Producer{ID: 7}, Number: 16}, int32(0)
	if err := k.sendGranted(g, sequence); err != nil {
		t.Fatal(err)
	}
	disk.free.Store(12 << 20) // in the upper half of the reserve
	until(t, "batches are refused", func() bool {
		sequence++
		return errors.Is(k.sendGranted(g, sequence), wire.ErrCannotAppendMessage)
	})
	if ended, err := k.endGranted(g, false); !ended || err != nil {
		t.Fatalf("ended %v, %v", ended, err)
	}
	if got, n := k.part.machine.Ends(), uint64(sequence)+1; got != (partition.Ends{Next: n, Stable: n}) {
		t.Errorf("ends %+v after %d batches", got, sequence)
	}
}

// The offset of a deleted group would hold back retention for ever.
func TestGroupDeletedDuringATransaction(t *testing.T) {
	k := newKafkaRig(t)
	stream, topic := wire.ID(k.part.Stream), wire.ID(k.part.Topic)
	if _, err := k.do(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"}); err != nil {
		t.Fatal(err)
	}
	group := k.r.parts.Catalog().Group(stream, topic, wire.Name("g"))
	g := txn.Grant{Producer: txn.Producer{ID: 7}, Number: 16}
	offset := partition.PreparedOffset{Kind: wire.ConsumerGroup, Key: group.ID, Expected: partition.NoOffset}
	if err := errors.Join(k.sendGranted(g, 0), k.part.PrepareOffset(t.Context(), g, offset)); err != nil {
		t.Fatal(err)
	}
	if _, err := k.do(&wire.DeleteConsumerGroup{Stream: stream, Topic: topic, Group: wire.Name("g")}); err != nil {
		t.Fatal(err)
	}
	k.r.parts.DeleteOrphanedOffsets(t.Context())
	if _, err := k.endGranted(g, true); err != nil {
		t.Fatal(err)
	}
	until(t, "the offset is deleted", func() bool {
		k.r.parts.DeleteOrphanedOffsets(t.Context())
		return len(k.part.machine.Consumers(wire.ConsumerGroup)) == 0
	})
	g.Number = 32
	if err := k.part.PrepareOffset(t.Context(), g, offset); !errors.Is(err, wire.ErrConsumerGroupIdNotFound) {
		t.Errorf("an offset of the deleted group: %v", err)
	}
}
