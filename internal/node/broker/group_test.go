package broker

import (
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// What a group has stored goes with it: else deleted groups would take the room of others, and hold back the deletion of messages.
func TestOffsetsGoWithTheirGroup(t *testing.T) { virtualtime.Prefer(t, testOffsetsGoWithTheirGroup) }

func testOffsetsGoWithTheirGroup(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	defer p.conn.Close()
	p.login()
	stream, topic := p.topicOf(1)
	must := func(q wire.Request) {
		t.Helper()
		if _, err := p.do(q); err != nil {
			t.Fatalf("%v: %v", q.Code(), err)
		}
	}
	_, top := r.machine.Catalog().Topic(stream, topic)
	part := r.parts.Partition(top, top.Partitions[0])
	for _, name := range []string{"goes", "stays"} {
		g := wire.Name(name)
		must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: name})
		must(&wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: g})
		must(&wire.StoreConsumerOffset{
			Consumer: wire.GroupConsumer(g), Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Ack: wire.AckQuorum,
		})
	}
	must(&wire.DeleteConsumerGroup{Stream: stream, Topic: topic, Group: wire.Name("goes")})
	until(t, "the deleted group's offset goes, and no other", func() bool {
		_, goes := r.groupOffset(part, 0)
		_, stays := r.groupOffset(part, 1)
		return !goes && stays
	})
}

// A partition goes to another member and comes back while a commit is under way. That commit is the owner's, and must not undo what the
// other one has stored.
func TestCommitFromBeforeRebalance(t *testing.T) {
	virtualtime.Prefer(t, testCommitFromBeforeRebalance)
}

func testCommitFromBeforeRebalance(t *testing.T) {
	r := newRig(t)
	first, second := r.root(), r.root()
	stream, topic := first.topicOf(0)
	first.must(&wire.CreatePartitions{Stream: stream, Topic: topic, PartitionsCount: 1})
	for range 10 {
		first.say(1, "x")
	}
	g := wire.Name("g")
	group := func() *metadata.Group { return r.machine.Catalog().Group(stream, topic, g) }
	_, top := r.machine.Catalog().Topic(stream, topic)
	commit := func(p *peer, offset, generation, want uint64) {
		t.Helper()
		p.must(&wire.StoreConsumerOffset{
			Consumer: wire.GroupConsumer(g), Stream: stream, Topic: topic, Partition: wire.SomePartition(1), Offset: offset, Ack: wire.AckQuorum,
			Generation: generation,
		})
		if got, _ := r.groupOffset(r.parts.Partition(top, top.Partitions[1]), group().ID); got != want {
			t.Fatalf("offset %d of generation %d, in generation %d: %d is stored, want %d", offset, generation, group().Generation, got, want)
		}
	}
	first.must(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"})
	first.must(&wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: g})
	before := group().Generation
	commit(first, 4, before, 4)
	commit(first, 2, before, 2) // the owner may go back

	second.must(&wire.JoinConsumerGroup{Stream: stream, Topic: topic, Group: g})
	until(t, "the second member has its partition", func() bool { return len(group().Members[1].Partitions) == 1 })
	commit(second, 7, group().Generation, 7)
	second.must(&wire.LeaveConsumerGroup{Stream: stream, Topic: topic, Group: g})

	commit(first, 3, before, 7)
	commit(first, 8, before, 8)
	commit(first, 5, group().Generation, 5)
	commit(first, 1, 0, 1) // of a released client
}
