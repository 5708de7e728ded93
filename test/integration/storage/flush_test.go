package storage

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// TestFlush: whatever node is asked, when a flush is answered a quorum of the disks has what was acknowledged before, should all nodes
// lose their power now.
func TestFlush(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 1)
		caching := wire.Options{}.Set(wire.OptWriteCaching, wire.StringValue("true"))
		r.Must(&wire.UpdateTopic{Stream: stream, Topic: topic, Name: "t", Options: caching}, nil)
		const batches = 5
		var sent uint32
		for node := range n.S {
			r := n.Login(node)
			for range batches {
				r.Send(stream, topic, wire.PartitionID(0), "a", "b")
				sent += 2
			}
			r.Must(&wire.FlushUnsavedBuffer{Stream: stream, Topic: topic, Fsync: node > 0}, nil)
			for seed := range uint64(10) {
				have := 0
				for _, disk := range f.Disks {
					if fleet.Stored(t, disk.CrashClone(seed), fleet.DataDir) == sent {
						have++
					}
				}
				if have < 2 {
					t.Fatalf("after a flush by node %d all %d messages are on %d disks", node, sent, have)
				}
			}
		}

		// Refusals.
		r.Want(&wire.FlushUnsavedBuffer{Stream: wire.ID(9), Topic: topic}, wire.ErrStreamIdNotFound)
		r.Want(&wire.FlushUnsavedBuffer{Stream: stream, Topic: wire.ID(9)}, wire.ErrTopicIdNotFound)
		r.Want(&wire.FlushUnsavedBuffer{Stream: stream, Topic: topic, PartitionID: 9}, wire.ErrPartitionNotFound)
		r.Must(&wire.CreateUser{Username: "reader", Password: "secret",
			Permissions: &wire.Permissions{Global: wire.GlobalPermissions{PollMessages: true}}}, nil)
		reader, code := fleet.SignIn(t, n.S[1], fleet.LoginBody("reader", "secret"))
		if code != 0 {
			t.Fatal(code)
		}
		reader.Want(&wire.FlushUnsavedBuffer{Stream: stream, Topic: topic}, wire.ErrUnauthorized)

		// No quorum.
		led := n.Settled(stream, topic)[0]
		r = n.Login(led)
		for i := range n.S {
			if i != led {
				n.Halt(i)
			}
		}
		r.Want(&wire.FlushUnsavedBuffer{Stream: stream, Topic: topic}, wire.ErrTransientNotAccepted)
	})
}
