package server

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/wire"
)

// What a partition takes for a replay, and what it must not. Some clients send all partition operations of a session under
// one request number; others repeat a request under its number until they know that it was done.

// everywhere runs a test against a node of its own, and through a node of three that does not lead the topic.
func everywhere(t *testing.T, partitions uint32, test func(t *testing.T, r *raw, stream, topic wire.Identifier)) {
	t.Run("one node", func(t *testing.T) {
		r := login(t, start(t, nil))
		stream, topic := r.topic(partitions)
		test(t, r, stream, topic)
	})
	t.Run("through a follower", func(t *testing.T) {
		inVirtualTime(t, func(t *testing.T, f *fleet) {
			n := startNodes(f, nil)
			r := n.login(0)
			stream, topic := n.topicOn(r, partitions)
			for p := range partitions {
				n.move(stream, topic, p, 1)
			}
			test(t, r, stream, topic)
		})
	})
}

func TestOneNumberForAll(t *testing.T) {
	t.Parallel()
	everywhere(t, 3, func(t *testing.T, r *raw, stream, topic wire.Identifier) {
		r.reuses = true
		var want []string
		for i := range 100 {
			if i == 50 {
				r.must(&wire.CreateStream{Name: "in between"}, nil)
			}
			text := fmt.Sprint(i)
			want = append(want, text)
			if c := r.send(stream, topic, wire.PartitionID(0), text); c.BaseOffset != uint64(i) {
				t.Fatalf("send %d was answered with offset %d", i, c.BaseOffset)
			}
		}
		// Even what is equal to the last byte was meant anew.
		frame := r.frame(sendTo(t, stream, topic, 0, "twin"))
		for range 3 {
			want = append(want, "twin")
			r.write(frame)
			if code := r.read().code(); code != 0 {
				t.Fatal(code)
			}
		}
		if got := r.all(stream, topic, 0); !slices.Equal(got, want) {
			t.Fatalf("%d messages answered with success, %d stored: %q", len(want), len(got), got)
		}

		cons := wire.SingleConsumer(wire.ID(7))
		store := &wire.StoreConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 5, Ack: 1}
		remove := &wire.DeleteConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Ack: 1}
		for round := range 3 {
			r.must(store, nil)
			var o wire.OffsetReply
			r.must(&wire.GetConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)}, &o)
			if o.StoredOffset != 5 {
				t.Fatalf("round %d: %+v", round, o)
			}
			r.must(remove, nil)
			if a := r.must(&wire.GetConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)},
				nil); len(a.body) != 0 {
				t.Fatalf("round %d: the offset was not deleted", round)
			}
		}

		seen := map[uint32]int{}
		for range 9 {
			seen[r.send(stream, topic, wire.Balanced(), "x").PartitionID]++
		}
		if seen[0] != 3 || seen[1] != 3 || seen[2] != 3 {
			t.Errorf("the server spreads 9 sends as %v", seen)
		}
	})
}

// The same without waiting for answers. A client repeats nothing before it has one.
func TestOneNumberInFlight(t *testing.T) {
	t.Parallel()
	everywhere(t, 1, func(t *testing.T, r *raw, stream, topic wire.Identifier) {
		r.reuses = true
		var want []string
		var frames, frame []byte
		for i := range 100 {
			want = append(want, fmt.Sprint(i/2)) // each twice, with an equal body
			if i%2 == 0 {
				frame = r.frame(sendTo(t, stream, topic, 0, want[i]))
			}
			frames = append(frames, frame...)
		}
		r.write(frames)
		for range want {
			if code := r.read().code(); code != 0 {
				t.Fatal(code)
			}
		}
		if got := r.all(stream, topic, 0); !slices.Equal(got, want) {
			t.Fatalf("%d messages answered with success, %d stored: %q", len(want), len(got), got)
		}
	})
}

// A client that lost the connection before it had the answer sends the same again.
func TestReplayOverANewConnection(t *testing.T) {
	t.Parallel()
	everywhere(t, 1, func(t *testing.T, r *raw, stream, topic wire.Identifier) {
		cons := wire.SingleConsumer(wire.ID(7))
		stored := func() uint64 {
			var o wire.OffsetReply
			r.must(&wire.GetConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)}, &o)
			return o.StoredOffset
		}
		r.send(stream, topic, wire.PartitionID(0), "a", "b", "c")
		send := r.frame(sendTo(t, stream, topic, 0, "once"))
		number := r.request
		store := r.frame(&wire.StoreConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 1,
			Ack: 1})
		r.write(send)
		first := r.read()
		r.write(store)
		if code := r.read().code(); first.code() != 0 || code != 0 {
			t.Fatal(first.code(), code)
		}
		r.must(&wire.StoreConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 2, Ack: 1}, nil)

		r.reconnect()
		r.write(send)
		if again := r.read(); again.code() != 0 || !slices.Equal(first.body, again.body) {
			t.Errorf("the replay was answered %v with % x, the first with % x", again.code(), again.body, first.body)
		}
		r.write(store)
		if code := r.read().code(); code != 0 || stored() != 2 {
			t.Errorf("a replayed store: code %v, stored offset %d, want 2", code, stored())
		}
		// Another message under the number of one that was lost sight of is another message.
		r.reconnect()
		r.request = number - 1
		r.send(stream, topic, wire.PartitionID(0), "other")
		if got := r.all(stream, topic, 0); !slices.Equal(got, []string{"a", "b", "c", "once", "other"}) {
			t.Errorf("stored: %q", got)
		}
	})
}

// What comes again over a new connection while the first is still being written has an unknown outcome. The next message
// under that number is another one, and is stored.
func TestNextNumberAfterUnknown(t *testing.T) {
	t.Parallel()
	var holding atomic.Bool // flushes of partitions
	held, release := make(chan struct{}, 100), make(chan struct{})
	fs := vfs.NewFaulty(smallDisk(1), func(op vfs.Op) error {
		if holding.Load() && op.Kind == vfs.OpSync && strings.Contains(op.Name, "/streams/") {
			held <- struct{}{}
			<-release
		}
		return nil
	})
	r := login(t, start(t, func(c *Config) { c.Path = "/node" }, withFS(fs)))
	stream, topic := r.topic(1, wire.Option{Key: wire.OptDurability, Value: wire.StringValue("persisted")})
	r.all(stream, topic, 0) // waits for the partition, whose start flushes too
	r.reuses = true
	holding.Store(true)
	frame := r.frame(sendTo(t, stream, topic, 0, "first"))
	r.write(frame)
	<-held
	r.reconnect()
	r.write(frame)
	if code := r.read().code(); code != wire.ErrTransientNotCommitted {
		t.Errorf("the replay is answered %v while the first is being written", code)
	}
	r.write(r.frame(sendTo(t, stream, topic, 0, "next")))
	close(release)
	if code := r.read().code(); code != 0 {
		t.Errorf("the next message is answered %v", code)
	}
	if got := r.all(stream, topic, 0); !slices.Equal(got, []string{"first", "next"}) {
		t.Errorf("stored: %q", got)
	}
}
