package store

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// A node that was elected while it was about to ask the primary does not take its own word for what is committed: it may know less than
// its predecessor has shown. It has to prove that it leads.
func TestCommittedByANewPrimary(t *testing.T) { virtualtime.Prefer(t, testCommittedByANewPrimary) }

func testCommittedByANewPrimary(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	stream, topic := p.topicOf(1)
	_, top := r.machine.Catalog().Topic(stream, topic)
	part := r.parts.Partition(top, top.Partitions[0])
	r.addLearner(&part.Replica)
	if index, ok := part.readIndex.join(t.Context(), &part.Replica); ok {
		t.Errorf("it says itself that index %d is committed", index)
	}
	if !part.Sync(t.Context()) {
		t.Error("it cannot prove that it leads")
	}
}

// While a replica's log is being replaced by a copy, a poll is to be sent again; nothing is damaged.
func TestPollOfAClosedLog(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	stream, topic := p.topicOf(1)
	_, top := r.machine.Catalog().Topic(stream, topic)
	group := r.parts.Partition(top, top.Partitions[0]).raft
	if err := group.Log().Close(); err != nil {
		t.Fatal(err)
	}
	q := wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic,
		Partition: wire.SomePartition(0), Strategy: wire.FromOffset(0), Count: 1,
	}
	if _, err := p.do(&q); !errors.Is(err, wire.ErrTransientNotAccepted) {
		t.Errorf("without auto-commit: %v", err)
	}
	q.AutoCommit = true
	if _, err := p.do(&q); !errors.Is(err, wire.ErrTransientNotAccepted) {
		t.Errorf("with auto-commit: %v", err)
	}
	// Before the host closes, which would complain of the log.
	if err := r.host.StopGroup(t.Context(), group.ID(), true); err != nil {
		t.Error(err)
	}
}

// A primary that cannot tell whether its metadata is current serves no member: the partition may be another one's by now. Once it could,
// it does not depend on the metadata for the rest of its term.
func TestPrimaryWithOldMetadata(t *testing.T) { virtualtime.Prefer(t, testPrimaryWithOldMetadata) }

func testPrimaryWithOldMetadata(t *testing.T) {
	r := newRig(t)
	r.addLearner(r.parts.Metadata())
	p := r.connect()
	p.login()
	stream, topic := p.topicOf(1)
	g := wire.Name("g")
	expect := func(want error, q wire.Request) {
		t.Helper()
		if _, err := p.do(q); !errors.Is(err, want) {
			t.Fatalf("%v: %v, want %v", q.Code(), err, want)
		}
	}
	use := func(want error) {
		t.Helper()
		who, where := wire.GroupConsumer(g), wire.SomePartition(0)
		expect(want, &wire.PollMessages{
			Consumer: who, Stream: stream, Topic: topic, Partition: where, Strategy: wire.FromOffset(1000), Count: 1, AutoCommit: true,
		})
		expect(want, &wire.StoreConsumerOffset{Consumer: who, Stream: stream, Topic: topic, Partition: where, Ack: wire.AckQuorum})
	}
	expect(nil, &wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"})
	expect(nil, &wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: g})
	use(nil)
	if err := r.host.StopGroup(t.Context(), replica.MetadataGroup, false); err != nil {
		t.Fatal(err)
	}
	use(nil)
	r.parts.Running()[0].ownersTerm.Store(0) // as in a new term
	use(wire.ErrTransientNotAccepted)
}
