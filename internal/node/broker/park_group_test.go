package broker

import (
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func TestRebalanceDoesNotWakeOtherConsumers(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		producer, consumer := parkRig(t, nil)
		s, topic := wire.Name("s"), wire.Name("t")
		do := func(p *peer, q wire.Request) {
			t.Helper()
			if _, err := p.do(q); err != nil {
				t.Fatal(err)
			}
		}
		do(consumer, &wire.CreateConsumerGroup{Stream: s, Topic: topic, Name: "own"})
		do(consumer, &wire.JoinConsumerGroup{Stream: s, Topic: topic, Group: wire.Name("own")})
		member := pollOf(1, 0)
		member.Consumer = wire.GroupConsumer(wire.Name("own"))
		consumer.await(wire.AwaitMessages{PollMessages: member, Wait: 60_000})
		consumer.await(wire.AwaitMessages{PollMessages: pollOf(0, 0), Wait: 60_000})

		do(producer, &wire.CreateConsumerGroup{Stream: s, Topic: topic, Name: "other"})
		do(producer, &wire.JoinConsumerGroup{Stream: s, Topic: topic, Group: wire.Name("other")})
		if synctest.Wait(); len(consumer.answers) != 0 {
			t.Fatalf("%d polls were answered because of another group", len(consumer.answers))
		}
		do(producer, &wire.UpdateTopic{Stream: s, Topic: topic, Name: "renamed"})
		if synctest.Wait(); len(consumer.answers) != 2 {
			t.Errorf("%d of 2 polls were answered when the topic was renamed", len(consumer.answers))
		}
	})
}

// A join wakes only the members that give up partitions, not the whole group.
func TestRebalanceDoesNotWakeUnaffectedMembers(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		producer, _ := parkRig(t, nil)
		s, topic, group := wire.Name("s"), wire.Name("t"), wire.Name("g")
		if _, err := producer.do(&wire.CreateConsumerGroup{Stream: s, Topic: topic, Name: "g"}); err != nil {
			t.Fatal(err)
		}
		join := func() *peer {
			p := producer.r.connect()
			t.Cleanup(p.conn.Close)
			p.login()
			if _, err := p.do(&wire.JoinConsumerGroup{Stream: s, Topic: topic, Group: group}); err != nil {
				t.Fatal(err)
			}
			return p
		}
		await := func(p *peer, partition uint32) {
			q := pollOf(partition, 0)
			q.Consumer = wire.GroupConsumer(group)
			p.await(wire.AwaitMessages{PollMessages: q, Wait: 60_000})
		}
		first, second := join(), join()
		await(first, 0) // it has partition 1 too
		await(second, 2)
		join()
		if synctest.Wait(); len(first.answers) != 1 || len(second.answers) != 0 {
			t.Errorf("%d answers for the member that gave up a partition, %d for the other", len(first.answers), len(second.answers))
		}
	})
}
