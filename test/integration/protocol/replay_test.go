package protocol

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// What a partition takes for a replay, and what it must not. Some clients send all partition operations of a session under
// one request number; others repeat a request under its number until they know that it was done.

// everywhere runs a test against a node of its own, and through a node of three that does not lead the topic.
func everywhere(t *testing.T, partitions uint32, test func(t *testing.T, r *fleet.Raw, stream, topic wire.Identifier)) {
	t.Run("one node", func(t *testing.T) {
		r := fleet.Login(t, fleet.Start(t, nil))
		stream, topic := r.NewTopic(partitions)
		test(t, r, stream, topic)
	})
	t.Run("through a follower", func(t *testing.T) {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			n := fleet.StartNodes(f, nil)
			r := n.Login(0)
			stream, topic := n.TopicOn(r, partitions)
			for p := range partitions {
				n.Move(stream, topic, p, 1)
			}
			test(t, r, stream, topic)
		})
	})
}

func TestOneNumberForAll(t *testing.T) {
	t.Parallel()
	everywhere(t, 3, func(t *testing.T, r *fleet.Raw, stream, topic wire.Identifier) {
		r.Reuses = true
		var want []string
		for i := range 100 {
			if i == 50 {
				r.Must(&wire.CreateStream{Name: "in between"}, nil)
			}
			text := fmt.Sprint(i)
			want = append(want, text)
			if c := r.Send(stream, topic, wire.PartitionID(0), text); c.BaseOffset != uint64(i) {
				t.Fatalf("send %d was answered with offset %d", i, c.BaseOffset)
			}
		}
		// Even what is equal to the last byte was meant anew.
		frame := r.Frame(fleet.SendTo(t, stream, topic, 0, "twin"))
		for range 3 {
			want = append(want, "twin")
			r.Write(frame)
			if code := r.Read().Code(); code != 0 {
				t.Fatal(code)
			}
		}
		if got := r.All(stream, topic, 0); !slices.Equal(got, want) {
			t.Fatalf("%d messages answered with success, %d stored: %q", len(want), len(got), got)
		}

		cons := wire.SingleConsumer(wire.ID(7))
		store := &wire.StoreConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 5, Ack: 1}
		remove := &wire.DeleteConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Ack: 1}
		for round := range 3 {
			r.Must(store, nil)
			var o wire.OffsetReply
			r.Must(&wire.GetConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)}, &o)
			if o.StoredOffset != 5 {
				t.Fatalf("round %d: %+v", round, o)
			}
			r.Must(remove, nil)
			if a := r.Must(&wire.GetConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)},
				nil); len(a.Body) != 0 {
				t.Fatalf("round %d: the offset was not deleted", round)
			}
		}

		seen := map[uint32]int{}
		for range 9 {
			seen[r.Send(stream, topic, wire.Balanced(), "x").PartitionID]++
		}
		if seen[0] != 3 || seen[1] != 3 || seen[2] != 3 {
			t.Errorf("the server spreads 9 sends as %v", seen)
		}
	})
}

// The same without waiting for answers. A client repeats nothing before it has one.
func TestOneNumberInFlight(t *testing.T) {
	t.Parallel()
	everywhere(t, 1, func(t *testing.T, r *fleet.Raw, stream, topic wire.Identifier) {
		r.Reuses = true
		var want []string
		var frames, frame []byte
		for i := range 100 {
			want = append(want, fmt.Sprint(i/2)) // each twice, with an equal body
			if i%2 == 0 {
				frame = r.Frame(fleet.SendTo(t, stream, topic, 0, want[i]))
			}
			frames = append(frames, frame...)
		}
		r.Write(frames)
		for range want {
			if code := r.Read().Code(); code != 0 {
				t.Fatal(code)
			}
		}
		if got := r.All(stream, topic, 0); !slices.Equal(got, want) {
			t.Fatalf("%d messages answered with success, %d stored: %q", len(want), len(got), got)
		}
	})
}

// A client that lost the connection before it had the answer sends the same again.
func TestReplayOverANewConnection(t *testing.T) {
	t.Parallel()
	everywhere(t, 1, func(t *testing.T, r *fleet.Raw, stream, topic wire.Identifier) {
		cons := wire.SingleConsumer(wire.ID(7))
		stored := func() uint64 {
			var o wire.OffsetReply
			r.Must(&wire.GetConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)}, &o)
			return o.StoredOffset
		}
		r.Send(stream, topic, wire.PartitionID(0), "a", "b", "c")
		send := r.Frame(fleet.SendTo(t, stream, topic, 0, "once"))
		number := r.Request
		store := r.Frame(&wire.StoreConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 1,
			Ack: 1})
		r.Write(send)
		first := r.Read()
		r.Write(store)
		if code := r.Read().Code(); first.Code() != 0 || code != 0 {
			t.Fatal(first.Code(), code)
		}
		r.Must(&wire.StoreConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 2, Ack: 1}, nil)

		r.Reconnect()
		r.Write(send)
		if again := r.Read(); again.Code() != 0 || !slices.Equal(first.Body, again.Body) {
			t.Errorf("the replay was answered %v with % x, the first with % x", again.Code(), again.Body, first.Body)
		}
		r.Write(store)
		if code := r.Read().Code(); code != 0 || stored() != 2 {
			t.Errorf("a replayed store: code %v, stored offset %d, want 2", code, stored())
		}
		// Another message under the number of one that was lost sight of is another message.
		r.Reconnect()
		r.Request = number - 1
		r.Send(stream, topic, wire.PartitionID(0), "other")
		if got := r.All(stream, topic, 0); !slices.Equal(got, []string{"a", "b", "c", "once", "other"}) {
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
	fs := vfs.NewFaulty(fleet.SmallDisk(1), func(op vfs.Op) error {
		if holding.Load() && op.Kind == vfs.OpSync && strings.Contains(op.Name, "/streams/") {
			held <- struct{}{}
			<-release
		}
		return nil
	})
	r := fleet.Login(t, fleet.Start(t, func(c *server.Config) { c.Path = "/node" }, fleet.WithFS(fs)))
	stream, topic := r.NewTopic(1, wire.Option{Key: wire.OptDurability, Value: wire.StringValue("persisted")})
	r.All(stream, topic, 0) // waits for the partition, whose start flushes too
	r.Reuses = true
	holding.Store(true)
	frame := r.Frame(fleet.SendTo(t, stream, topic, 0, "first"))
	r.Write(frame)
	<-held
	r.Reconnect()
	r.Write(frame)
	if code := r.Read().Code(); code != wire.ErrTransientNotCommitted {
		t.Errorf("the replay is answered %v while the first is being written", code)
	}
	r.Write(r.Frame(fleet.SendTo(t, stream, topic, 0, "next")))
	close(release)
	if code := r.Read().Code(); code != 0 {
		t.Errorf("the next message is answered %v", code)
	}
	if got := r.All(stream, topic, 0); !slices.Equal(got, []string{"first", "next"}) {
		t.Errorf("stored: %q", got)
	}
}
