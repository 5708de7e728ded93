package broker

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// What a group has stored goes with it: else deleted groups would take the room of others, and hold back the deletion of messages.
func TestOffsetsGoWithTheirGroup(t *testing.T) {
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
	part := r.parts.get(top, top.Partitions[0])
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
		return slices.Equal(part.machine.Consumers(wire.ConsumerGroup), []uint32{1})
	})
}
