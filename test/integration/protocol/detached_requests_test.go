package protocol

import (
	"context"
	"encoding/binary"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func frameCommit(partition uint32, offset uint64) *wire.StoreConsumerOffset {
	poll := fleet.FramePoll(partition, false)
	return &wire.StoreConsumerOffset{
		Consumer: poll.Consumer, Stream: poll.Stream, Topic: poll.Topic, Partition: poll.Partition, Offset: offset,
	}
}

func TestDeadPartitionDelaysNoOtherRequest(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		led := f.StartWithTopic(client.TopicConfig{Partitions: 6, ReplicationFactor: 1})
		extended, leased := f.LoginFrames011(1), f.LoginFrames012(1)
		extended.Do(&wire.Capabilities{})
		f.Stop(3)
		time.Sleep(5 * time.Second) // virtual
		dead, stream, topic := led[3][0], wire.Name("s"), wire.Name("t")
		check := func(c *fleet.FrameClient, after string) {
			t.Helper()
			for _, healthy := range []uint32{led[1][0], led[2][0]} {
				began := time.Now()
				for _, q := range []wire.Request{c.SendRequest(healthy), fleet.FramePoll(healthy, true)} {
					if reply := c.Do(q); !reply.Ok() || time.Since(began) > fleet.Promptly {
						t.Errorf("%v after %s of a dead partition: %+v after %v", q.Code(), after, reply, time.Since(began))
					}
				}
			}
		}
		both := []wire.Request{
			fleet.FramePoll(dead, true), fleet.FramePoll(dead, false), frameCommit(dead, 0), new(frameCommit(dead, 0).Target()),
			&wire.GetTopic{Stream: stream, Topic: topic}, extended.SendRequest(dead),
		}
		for _, q := range append(both,
			&wire.GetPollRouting{PollMessages: *fleet.FramePoll(dead, true)}, &wire.AwaitMessages{
				PollMessages: *fleet.FramePoll(dead, false), Wait: 1000,
			},
			&wire.GetLags{Stream: stream, Topic: topic}, &wire.FlushUnsavedBuffer{Stream: stream, Topic: topic, PartitionID: dead},
		) {
			extended.Start(q)
			check(extended, q.Code().String())
		}
		for _, q := range both {
			leased.Start(q)
			check(leased, q.Code().String())
		}
		began := time.Now()
		leased.WriteBody(wire.OpNonReplicated, 105, binary.LittleEndian.AppendUint32(topic.Append(stream.Append(nil)), dead))
		if reply := leased.Await(); reply.Status != wire.ErrTransientNotAccepted || time.Since(began) > fleet.Promptly {
			t.Errorf("route of a dead partition: %+v after %v", reply, time.Since(began))
		}
	})
}

func TestDetachedRequestsKeepTheirOrderAndDeadline(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		remote := f.StartWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})[3][0]
		c := f.LoginFrames011(1)
		c.Do(&wire.Capabilities{})
		const count = 20
		for range count {
			c.Do(c.SendRequest(remote))
		}
		for offset := range uint64(count) {
			c.Start(frameCommit(remote, count-1-offset))
		}
		var polled wire.PolledMessages
		if reply := c.Do(fleet.FramePoll(remote, false)); polled.Decode(reply.Body) != nil || polled.Count != 10 {
			t.Errorf("poll after the commits, of which the last is offset 0: status %d, %d messages", reply.Status, polled.Count)
		}

		f.Stop(3)
		began := time.Now()
		for range count {
			c.Start(frameCommit(remote, 0))
		}
		if reply := c.Await(); reply.Status != wire.ErrTransientNotAccepted || time.Since(began) > 6*time.Second {
			t.Errorf("the last of %d held commits: %+v after %v", count, reply, time.Since(began))
		}
	})
}

// The memory for a forwarded poll's reply is reserved from the connection's budget.
func TestPollOfSilentPrimaryDelaysNoOtherPoll(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		led := f.StartWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})
		c := f.LoginFrames012(1)
		f.Net.Cut(fleet.HostOf(3), fleet.HostOf(1), true)
		c.Start(fleet.FramePoll(led[3][0], true))
		time.Sleep(fleet.Promptly) // virtual: it is in flight
		began := time.Now()
		if reply := c.Do(fleet.FramePoll(led[1][0], true)); !reply.Ok() || time.Since(began) > 2*fleet.Promptly {
			t.Errorf("%v after %v", reply, time.Since(began))
		}
		f.Net.Cut(fleet.HostOf(3), fleet.HostOf(1), false)
	})
}

// Iggy 0.9's consumers have one request in flight, and poll their partitions in turn.
func TestPollWithoutQuorumIsNotHeld(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3})
		f.With(1, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateConsumerGroup(ctx, "s", "t", "g")
			return err
		})
		c, member := f.LoginFrames011(1), fleet.FramePoll(0, false)
		c.Do(&wire.JoinConsumerGroup{Stream: member.Stream, Topic: member.Topic, Group: wire.Name("g")})
		member.Consumer = wire.GroupConsumer(wire.Name("g"))
		f.Stop(2)
		f.Stop(3)
		time.Sleep(5 * time.Second) // virtual
		for _, q := range []wire.Request{fleet.FramePoll(0, false), member} {
			began := time.Now()
			// Only the member gets an empty result instead of 58, which would make it leave its group.
			if reply := c.Do(q); reply.Ok() != (q == wire.Request(member)) || time.Since(began) > fleet.Promptly {
				t.Errorf("%+v after %v", reply, time.Since(began))
			}
		}
	})
}

// Polls that wait for the budget must not each take it in turn once their primary is known to be gone.
func TestPollsOfSilentNodeDoNotAddUp(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		led := f.StartWithTopic(client.TopicConfig{Partitions: 72, ReplicationFactor: 1})
		c := f.LoginFrames012(1)
		f.CutLinks(true, 3, 1, 2)
		defer f.CutLinks(false, 3, 1, 2)
		began := time.Now()
		for _, partition := range led[3] {
			c.Start(fleet.FramePoll(partition, true))
		}
		time.Sleep(fleet.Promptly) // virtual: they are waiting
		for range 10 {
			if reply := c.Do(fleet.FramePoll(led[1][0], true)); !reply.Ok() {
				t.Fatal(reply)
			}
		}
		if took := time.Since(began); took > fleet.StallBound {
			t.Errorf("the polls of a healthy partition took %v", took)
		}
	})
}

// A discard first waits for unreachable nodes.
func TestPlacementChangeDelaysNoOtherRequest(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		led := f.StartWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})
		c := f.LoginFrames011(1)
		c.Do(&wire.Capabilities{})
		f.Stop(3)
		time.Sleep(5 * time.Second) // virtual
		began := time.Now()
		c.Start(&wire.DiscardPartition{Stream: wire.Name("s"), Topic: wire.Name("t"), Partition: led[3][0]})
		if reply := c.Do(c.SendRequest(led[1][0])); !reply.Ok() || time.Since(began) > fleet.Promptly {
			t.Fatalf("send: %v after %v", reply, time.Since(began))
		}
		if reply := c.Read(); !reply.Ok() {
			t.Errorf("discard: %v", reply)
		}
	})
}

func TestPollThatWaitsForMemoryDelaysNoSend(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		partition := f.StartWithTopic(client.TopicConfig{Partitions: 3, ReplicationFactor: 1})[1][0]
		c, polls := f.LoginFrames012(1), &f.Running[1].Memory[memory.Polls]
		polls.Add(polls.Size) // as by clients that do not read their replies
		began := time.Now()
		c.Start(fleet.FramePoll(partition, false))
		if reply := c.Do(c.SendRequest(partition)); !reply.Ok() || time.Since(began) > fleet.Promptly {
			t.Fatalf("send: %v after %v", reply, time.Since(began))
		}
		polls.Give(polls.Size)
		if reply := c.Read(); !reply.Ok() {
			t.Errorf("poll: %v", reply)
		}
	})
}
