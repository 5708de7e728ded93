package cluster

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// hold is how long a request waits for a primary.
const hold = 5 * time.Second

// The founding requirement: sends that alternate between partitions with
// different primaries neither move the session nor stall.
func TestClusterSplitPrimaries(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, func(c *server.Config) { c.Cluster.Placement = "leader" })
		r := n.Login(n.Leader())
		stream, topic := n.TopicOn(r, 2)
		n.Move(stream, topic, 0, (n.Leader()+1)%3)
		n.Move(stream, topic, 1, (n.Leader()+2)%3)
		for p := range uint32(2) {
			r.Send(stream, topic, wire.PartitionID(p), "warm")
		}
		want := []string{"warm"}
		for i := range 20 {
			text := fmt.Sprint(i)
			want = append(want, text)
			for p := range uint32(2) {
				began := time.Now()
				if c := r.Send(stream, topic, wire.PartitionID(p), text); c.BaseOffset != uint64(i+1) {
					t.Fatal(c)
				}
				if took := time.Since(began); took > fleet.Promptly {
					t.Errorf("send %d to partition %d took %v", i, p, took)
				}
			}
		}
		for p := range uint32(2) {
			if got := r.All(stream, topic, p); !slices.Equal(got, want) {
				t.Fatalf("partition %d: %q", p, got)
			}
		}
		if n.S[n.Leader()].Router.Counters.Forwarded.Load() < 40 {
			t.Error("sends were not counted as forwarded")
		}
	})
}

// A replay of a forwarded send is the same send, whichever node it comes through.
func TestClusterReplayIsAbsorbed(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 1)
		n.Move(stream, topic, 0, 1)
		frame := r.Frame(fleet.SendTo(t, stream, topic, 0, "once"))
		for range 3 {
			r.Reconnect()
			r.Write(frame)
			var c wire.SendConfirmations
			payload, err := r.Read().Payload()
			if err != nil || c.Decode(payload) != nil || c.Confirmations[0].BaseOffset != 0 {
				t.Fatalf("%v %+v", err, c)
			}
		}
		n.Move(stream, topic, 0, 2)
		r.Reconnect()
		r.Write(frame)
		if _, err := r.Read().Payload(); err != nil {
			t.Fatal(err)
		}
		if got := r.All(stream, topic, 0); !slices.Equal(got, []string{"once"}) {
			t.Fatal(got)
		}
	})
}

func TestClusterRoutingLinkIsRefused(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 1)
		n.Move(stream, topic, 0, 1)
		if c := r.Capabilities(0); c.Flags&wire.CanForward == 0 || c.NodeName != "n0" {
			t.Fatalf("%+v", c)
		}

		// A connection that declares itself a routing link.
		q := n.Login(0)
		q.Capabilities(wire.WantRoutingLink)
		began := time.Now()
		q.Want(fleet.SendTo(t, stream, topic, 0, "x"), wire.ErrTransientNotAccepted)
		cons := wire.SingleConsumer(wire.ID(1))
		q.Want(&wire.StoreConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)},
			wire.ErrTransientNotAccepted)
		auto := fleet.PollRequest(stream, topic, 0, 0, 1)
		auto.AutoCommit = true
		q.Want(auto, wire.ErrTransientNotAccepted)
		if took := time.Since(began); took > fleet.Promptly {
			t.Errorf("refused after %v", took)
		}
		// It asks for the route and goes there.
		var route wire.Route
		q.Must(routeRequest(stream, topic, 0), &route)
		if route.Primary.Name != "n1" || route.Session.ClientID != q.Client || route.Session.Session != q.Session {
			t.Fatalf("%+v", route)
		}

		// One that is attached to a session.
		q = n.Login(0)
		q.Must(&wire.AttachConsumerSession{Attachment: wire.Attachment{ClientID: r.Client, Session: r.Session}}, nil)
		q.Want(fleet.SendTo(t, stream, topic, 0, "x"), wire.ErrTransientNotAccepted)

		// The primary accepts it.
		q = n.Login(1)
		q.Capabilities(wire.WantRoutingLink | wire.WantFence)
		q.Send(stream, topic, wire.PartitionID(0), "x")

		// The send barrier.
		q = n.Login(0)
		q.Capabilities(wire.WantRoutingLink | wire.WantFence)
		q.Want(fleet.SendTo(t, stream, topic, 0, "refused"), wire.ErrTransientNotAccepted)
		n.Move(stream, topic, 0, 0)
		// The primary is here now, but nothing may overtake what was refused.
		q.Want(fleet.SendTo(t, stream, topic, 0, "younger"), wire.ErrTransientNotAccepted)
		q.Must(routeRequest(stream, topic, 0), nil)
		q.Send(stream, topic, wire.PartitionID(0), "again")
		if got := q.All(stream, topic, 0); !slices.Equal(got, []string{"x", "again"}) {
			t.Fatal(got)
		}
	})
}

func routeRequest(stream, topic wire.Identifier, p uint32) *wire.GetPollRouting {
	m := fleet.PollRequest(stream, topic, p, 0, 1)
	m.AutoCommit = true
	return &wire.GetPollRouting{PollMessages: *m}
}

// Without forwarding a node that is not the leader refuses, as Iggy's server does.
func TestClusterForwardingOff(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, func(c *server.Config) { c.Cluster.Forwarding = false })
		lead := n.Leader()
		r := n.Login(lead)
		stream, topic := n.TopicOn(r, 1)
		n.Move(stream, topic, 0, (lead+1)%3)
		r.Want(fleet.SendTo(t, stream, topic, 0, "x"), wire.ErrTransientNotAccepted)
		cons := wire.SingleConsumer(wire.ID(1))
		r.Want(&wire.StoreConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)},
			wire.ErrTransientNotAccepted)
		if c := r.Capabilities(0); c.Flags&wire.CanForward != 0 {
			t.Fatalf("%+v", c)
		}
		// Login and logout are still forwarded to the leader, but no other metadata change is.
		q := n.Login((lead + 1) % 3)
		q.Send(stream, topic, wire.PartitionID(0), "x")
		a := q.Want(&wire.CreateStream{Name: "refused"}, wire.ErrTransientNotAccepted)
		if a.Header.Status != 0 {
			t.Error("a metadata operation is refused in the result section")
		}
		q.Must(&wire.LogoutUser{}, nil)
	})
}

// A link that breaks under a request leaves its outcome unknown; one that is
// down before the request leaves is no reason for that.
func TestClusterLinkLost(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 1)
		n.Move(stream, topic, 0, 1)
		r.Send(stream, topic, wire.PartitionID(0), "first")

		// Under the request.
		frame := r.Frame(fleet.SendTo(t, stream, topic, 0, "second"))
		loseLinkUnder(n, r, frame)
		// Iggy's clients resend the same frame. It is stored once, whatever happened to the first attempt.
		if code := r.Repeat(frame).Code(); code != 0 {
			t.Fatal(code)
		}
		if got := r.All(stream, topic, 0); !slices.Equal(got, []string{"first", "second"}) {
			t.Fatal(got)
		}

		// Before the request.
		at := n.Settled(stream, topic)[0]
		if at == 0 {
			n.Move(stream, topic, 0, 1)
			at = 1
		}
		n.Block(0, at, true)
		fleet.Eventually(t, func() bool { return !n.S[0].Mesh.Node(uint64(at + 1)).Connected() })
		frame = r.Frame(fleet.SendTo(t, stream, topic, 0, "third"))
		began := time.Now()
		r.Write(frame)
		// Never admitted: held until its time is over, then refused for certain.
		if code := r.Read().Code(); code != wire.ErrTransientNotAccepted {
			t.Fatalf("code %v after %v", code, time.Since(began))
		}
		if took := time.Since(began); (took - hold).Abs() > fleet.Promptly {
			t.Errorf("refused after %v", took)
		}
		n.Block(0, at, false)
		r.Write(frame)
		if code := r.Read().Code(); code != 0 {
			t.Fatal(code)
		}
	})
}

// The next message under a number whose outcome is unknown is another message.
func TestClusterNextAfterUnknown(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		r.Reuses = true
		stream, topic := n.TopicOn(r, 1)
		n.Move(stream, topic, 0, 1)
		loseLinkUnder(n, r, r.Frame(fleet.SendTo(t, stream, topic, 0, "lost")))
		var want []string
		for i := range 10 {
			want = append(want, fmt.Sprint(i))
			if code := r.Repeat(r.Frame(fleet.SendTo(t, stream, topic, 0, want[i]))).Code(); code != 0 {
				t.Fatal(code)
			}
		}
		got := r.All(stream, topic, 0)
		if len(got) > 0 && got[0] == "lost" {
			got = got[1:] // it may have been written
		}
		if !slices.Equal(got, want) {
			t.Fatalf("stored %q, want %q", got, want)
		}
	})
}

// loseLinkUnder sends a frame to node 0 whose answer is lost on the way from node 1, which leads the partition.
func loseLinkUnder(n *fleet.Nodes, r *fleet.Raw, frame []byte) {
	n.T.Helper()
	served := n.S[1].Router.Counters.Served.Load()
	// The primary cannot commit, so that it does not answer before the link breaks.
	n.Block(1, 0, true)
	n.Block(1, 2, true)
	r.Write(frame)
	fleet.Eventually(n.T, func() bool { return n.S[1].Router.Counters.Served.Load() > served })
	n.Block(0, 1, true)
	if code := r.Read().Code(); code != wire.ErrTransientNotCommitted {
		n.T.Fatalf("code %v", code)
	}
	n.Block(0, 1, false)
	n.Block(1, 0, false)
	n.Block(1, 2, false)
}

// Sends wait out an election on the node that they came to.
func TestClusterPrimaryStops(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 1)
		n.Move(stream, topic, 0, 1)
		r.Send(stream, topic, wire.PartitionID(0), "a")
		n.Isolate(1, true) // as if its machine had gone
		began := time.Now()
		// A forward may be under way when the link goes: 57, and the replay goes through.
		if c := r.Replay(stream, topic, wire.PartitionID(0), "b"); c.BaseOffset != 1 {
			t.Fatal(c)
		}
		t.Logf("sent through the failover in %v", time.Since(began))
		if got := r.All(stream, topic, 0); !slices.Equal(got, []string{"a", "b"}) {
			t.Fatal(got)
		}
		n.Isolate(1, false)
		// The old primary follows, and its clients see what was written without it.
		q := n.Login(1)
		fleet.Eventually(t, func() bool { return slices.Equal(q.All(stream, topic, 0), []string{"a", "b"}) })
	})
}

// Sends of one connection keep their order while primaries move under them.
func TestClusterOrderUnderLoad(t *testing.T) {
	fleet.OnEitherClock(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		const partitions, count, window = 2, 400, 16
		stream, topic := n.TopicOn(r, partitions)
		stop := make(chan struct{})
		var wg sync.WaitGroup
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				for p := range uint32(partitions) {
					n.Move(stream, topic, p, (i+int(p))%3)
				}
			}
		})
		want := make([][]string, partitions)
		inFlight := 0
		settle := func() {
			inFlight--
			if code := r.Read().Code(); code != 0 {
				t.Errorf("a send fails at its caller: %v", code)
			}
		}
		for i := range count {
			for p := range uint32(partitions) {
				text := fmt.Sprintf("%d-%d", p, i)
				want[p] = append(want[p], text)
				r.Write(r.Frame(fleet.SendTo(t, stream, topic, p, text)))
				if inFlight++; inFlight == window {
					settle()
				}
			}
		}
		for inFlight > 0 {
			settle()
		}
		close(stop)
		wg.Wait()
		for p := range uint32(partitions) {
			got := r.All(stream, topic, p)
			for i := range max(len(got), len(want[p])) {
				if i >= len(got) || i >= len(want[p]) || got[i] != want[p][i] {
					t.Errorf("partition %d: %d messages of %d; from %d on they are %q, sent were %q", p, len(got), len(want[p]), i,
						got[min(i, len(got)):min(i+window, len(got))], want[p][min(i, len(want[p])):min(i+window, len(want[p]))])
					break
				}
			}
		}
	})
}

// What waits for a primary is bounded in time and refused for certain.
func TestClusterHoldIsBounded(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 1)
		r.Send(stream, topic, wire.PartitionID(0), "a")
		n.Halt(1)
		n.Halt(2)
		fleet.Eventually(t, func() bool { return n.Group(0, stream, topic, 0).Status().Leader == 0 })
		began := time.Now()
		const sends = 20
		for i := range sends {
			r.Write(r.Frame(fleet.SendTo(t, stream, topic, 0, fmt.Sprint(i))))
		}
		for range sends {
			if code := r.Read().Code(); code != wire.ErrTransientNotAccepted {
				t.Fatalf("code %v", code)
			}
		}
		if took := time.Since(began); (took - hold).Abs() > fleet.Promptly {
			t.Errorf("refused after %v", took)
		}
		if s := n.S[0]; s.Router.Held() != 0 || s.Memory[memory.Forwards].Used() != 0 {
			t.Error("refused sends still count as held")
		}
		// What is here is served without a primary.
		if got := r.All(stream, topic, 0); !slices.Equal(got, []string{"a"}) {
			t.Fatal(got)
		}
	})
}
