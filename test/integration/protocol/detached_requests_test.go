package server

import (
	"context"
	"encoding/binary"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/wire"
)

func frameCommit(partition uint32, offset uint64) *wire.StoreConsumerOffset {
	poll := framePoll(partition, false)
	return &wire.StoreConsumerOffset{
		Consumer: poll.Consumer, Stream: poll.Stream, Topic: poll.Topic, Partition: poll.Partition, Offset: offset,
	}
}

func TestDeadPartitionDelaysNoOtherRequest(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		led := f.startWithTopic(client.TopicConfig{Partitions: 6, ReplicationFactor: 1})
		extended, leased := f.loginFrames011(1), f.loginFrames012(1)
		extended.do(&wire.Capabilities{})
		f.stop(3)
		time.Sleep(5 * time.Second) // virtual
		dead, stream, topic := led[3][0], wire.Name("s"), wire.Name("t")
		check := func(c *frameClient, after string) {
			t.Helper()
			for _, healthy := range []uint32{led[1][0], led[2][0]} {
				began := time.Now()
				for _, q := range []wire.Request{c.sendRequest(healthy), framePoll(healthy, true)} {
					if reply := c.do(q); !reply.ok() || time.Since(began) > promptly {
						t.Errorf("%v after %s of a dead partition: %+v after %v", q.Code(), after, reply, time.Since(began))
					}
				}
			}
		}
		both := []wire.Request{
			framePoll(dead, true), framePoll(dead, false), frameCommit(dead, 0), new(frameCommit(dead, 0).Target()),
			&wire.GetTopic{Stream: stream, Topic: topic}, extended.sendRequest(dead),
		}
		for _, q := range append(both,
			&wire.GetPollRouting{PollMessages: *framePoll(dead, true)}, &wire.AwaitMessages{PollMessages: *framePoll(dead, false), Wait: 1000},
			&wire.GetLags{Stream: stream, Topic: topic}, &wire.FlushUnsavedBuffer{Stream: stream, Topic: topic, PartitionID: dead},
		) {
			extended.start(q)
			check(extended, q.Code().String())
		}
		for _, q := range both {
			leased.start(q)
			check(leased, q.Code().String())
		}
		began := time.Now()
		leased.writeBody(wire.OpNonReplicated, 105, binary.LittleEndian.AppendUint32(topic.Append(stream.Append(nil)), dead))
		if reply := leased.await(); reply.status != wire.ErrTransientNotAccepted || time.Since(began) > promptly {
			t.Errorf("route of a dead partition: %+v after %v", reply, time.Since(began))
		}
	})
}

func TestDetachedRequestsKeepTheirOrderAndDeadline(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		remote := f.startWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})[3][0]
		c := f.loginFrames011(1)
		c.do(&wire.Capabilities{})
		const count = 20
		for range count {
			c.do(c.sendRequest(remote))
		}
		for offset := range uint64(count) {
			c.start(frameCommit(remote, count-1-offset))
		}
		var polled wire.PolledMessages
		if reply := c.do(framePoll(remote, false)); polled.Decode(reply.body) != nil || polled.Count != 10 {
			t.Errorf("poll after the commits, of which the last is offset 0: status %d, %d messages", reply.status, polled.Count)
		}

		f.stop(3)
		began := time.Now()
		for range count {
			c.start(frameCommit(remote, 0))
		}
		if reply := c.await(); reply.status != wire.ErrTransientNotAccepted || time.Since(began) > 6*time.Second {
			t.Errorf("the last of %d held commits: %+v after %v", count, reply, time.Since(began))
		}
	})
}

// The memory for a forwarded poll's reply is reserved from the connection's budget.
func TestPollOfSilentPrimaryDelaysNoOtherPoll(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		led := f.startWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})
		c := f.loginFrames012(1)
		f.net.Cut(hostOf(3), hostOf(1), true)
		c.start(framePoll(led[3][0], true))
		time.Sleep(promptly) // virtual: it is in flight
		began := time.Now()
		if reply := c.do(framePoll(led[1][0], true)); !reply.ok() || time.Since(began) > 2*promptly {
			t.Errorf("%v after %v", reply, time.Since(began))
		}
		f.net.Cut(hostOf(3), hostOf(1), false)
	})
}

// Iggy 0.9's consumers have one request in flight, and poll their partitions in turn.
func TestPollWithoutQuorumIsNotHeld(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.startWithTopic(client.TopicConfig{Partitions: 3})
		f.with(1, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateConsumerGroup(ctx, "s", "t", "g")
			return err
		})
		c, member := f.loginFrames011(1), framePoll(0, false)
		c.do(&wire.JoinConsumerGroup{Stream: member.Stream, Topic: member.Topic, Group: wire.Name("g")})
		member.Consumer = wire.GroupConsumer(wire.Name("g"))
		f.stop(2)
		f.stop(3)
		time.Sleep(5 * time.Second) // virtual
		for _, q := range []wire.Request{framePoll(0, false), member} {
			began := time.Now()
			// Only the member gets an empty result instead of 58, which would make it leave its group.
			if reply := c.do(q); reply.ok() != (q == wire.Request(member)) || time.Since(began) > promptly {
				t.Errorf("%+v after %v", reply, time.Since(began))
			}
		}
	})
}

// Polls that wait for the budget must not each take it in turn once their primary is known to be gone.
func TestPollsOfSilentNodeDoNotAddUp(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		led := f.startWithTopic(client.TopicConfig{Partitions: 72, ReplicationFactor: 1})
		c := f.loginFrames012(1)
		f.cutLinks(true, 3, 1, 2)
		defer f.cutLinks(false, 3, 1, 2)
		began := time.Now()
		for _, partition := range led[3] {
			c.start(framePoll(partition, true))
		}
		time.Sleep(promptly) // virtual: they are waiting
		for range 10 {
			if reply := c.do(framePoll(led[1][0], true)); !reply.ok() {
				t.Fatal(reply)
			}
		}
		if took := time.Since(began); took > stallBound {
			t.Errorf("the polls of a healthy partition took %v", took)
		}
	})
}

// A discard first waits for unreachable nodes.
func TestPlacementChangeDelaysNoOtherRequest(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		led := f.startWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})
		c := f.loginFrames011(1)
		c.do(&wire.Capabilities{})
		f.stop(3)
		time.Sleep(5 * time.Second) // virtual
		began := time.Now()
		c.start(&wire.DiscardPartition{Stream: wire.Name("s"), Topic: wire.Name("t"), Partition: led[3][0]})
		if reply := c.do(c.sendRequest(led[1][0])); !reply.ok() || time.Since(began) > promptly {
			t.Fatalf("send: %v after %v", reply, time.Since(began))
		}
		if reply := c.read(); !reply.ok() {
			t.Errorf("discard: %v", reply)
		}
	})
}

func TestPollThatWaitsForMemoryDelaysNoSend(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		partition := f.startWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})[1][0]
		c, polls := f.loginFrames012(1), &f.running[1].Memory[memory.Polls]
		polls.Add(polls.Size) // as by clients that do not read their replies
		began := time.Now()
		c.start(framePoll(partition, false))
		if reply := c.do(c.sendRequest(partition)); !reply.ok() || time.Since(began) > promptly {
			t.Fatalf("send: %v after %v", reply, time.Since(began))
		}
		polls.Give(polls.Size)
		if reply := c.read(); !reply.ok() {
			t.Errorf("poll: %v", reply)
		}
	})
}
