package server

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// TestFlush: whatever node is asked, when a flush is answered a quorum of the disks has what was acknowledged before, should all nodes
// lose their power now.
func TestFlush(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		r := n.login(0)
		stream, topic := n.topicOn(r, 1)
		const batches = 5
		var sent uint32
		for node := range n.s {
			r := n.login(node)
			for range batches {
				r.send(stream, topic, wire.PartitionID(0), "a", "b")
				sent += 2
			}
			r.must(&wire.FlushUnsavedBuffer{Stream: stream, Topic: topic, Fsync: node > 0}, nil)
			for seed := range uint64(10) {
				have := 0
				for _, disk := range f.disks {
					if stored(t, disk.CrashClone(seed), dataDir) == sent {
						have++
					}
				}
				if have < 2 {
					t.Fatalf("after a flush by node %d all %d messages are on %d disks", node, sent, have)
				}
			}
		}

		// Refusals.
		r.want(&wire.FlushUnsavedBuffer{Stream: wire.ID(9), Topic: topic}, wire.ErrStreamIdNotFound)
		r.want(&wire.FlushUnsavedBuffer{Stream: stream, Topic: wire.ID(9)}, wire.ErrTopicIdNotFound)
		r.want(&wire.FlushUnsavedBuffer{Stream: stream, Topic: topic, PartitionID: 9}, wire.ErrPartitionNotFound)
		r.must(&wire.CreateUser{Username: "reader", Password: "secret",
			Permissions: &wire.Permissions{Global: wire.GlobalPermissions{PollMessages: true}}}, nil)
		reader, code := signIn(t, n.s[1], loginBody("reader", "secret"))
		if code != 0 {
			t.Fatal(code)
		}
		reader.want(&wire.FlushUnsavedBuffer{Stream: stream, Topic: topic}, wire.ErrUnauthorized)

		// No quorum.
		led := n.settled(stream, topic)[0]
		r = n.login(led)
		for i := range n.s {
			if i != led {
				n.halt(i)
			}
		}
		r.want(&wire.FlushUnsavedBuffer{Stream: stream, Topic: topic}, wire.ErrTransientNotAccepted)
	})
}
