package cluster

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// A session lives on the node that was dialled, and everywhere in the table.
func TestClusterSessionOnAFollower(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(n.Follower())
		for _, s := range n.S {
			fleet.Eventually(t, func() bool { _, ok := s.Machine.Session(r.Client); return ok })
		}

		// Wrong password.
		q := fleet.Dial(t, n.S[n.Follower()])
		if a := q.Do(fleet.LoginBody("iggy", "wrong")); a.Eviction != wire.EvictInvalidCredentials {
			t.Fatalf("%+v", a)
		}

		// A repeated operation is answered from the table.
		frame := r.Frame(&wire.CreateStream{Name: "once"})
		r.Write(frame)
		first := r.Read()
		r.Write(frame)
		again := r.Read()
		if first.Code() != 0 || again.Code() != 0 || first.Header.Op != again.Header.Op || string(first.Body) != string(again.Body) {
			t.Fatalf("%+v %+v", first.Header, again.Header)
		}

		// An error comes as from the leader.
		if a := r.Want(&wire.CreateStream{Name: "once"}, wire.ErrStreamNameAlreadyExists); a.Header.Status != 0 || a.Header.Op == 0 {
			t.Fatalf("%+v", a.Header)
		}
		r.Want(&wire.CreateTopic{Stream: wire.Name("once"), Name: "t", PartitionsCount: 5000}, wire.ErrTooManyPartitions)

		// The same client logs in on another node.
		q = n.Login(n.Follower())
		other := fleet.Dial(t, n.S[n.Leader()])
		other.Client = q.Client
		other.Login("iggy", "iggy")
		fleet.Eventually(t, func() bool { a := q.Do(&wire.GetStreams{}); return a.Eviction == wire.EvictSessionTooLow })
		other.Must(&wire.GetStreams{}, nil)

		// A logout ends the session everywhere.
		q = n.Login(n.Follower())
		q.Must(&wire.LogoutUser{}, nil)
		for _, s := range n.S {
			fleet.Eventually(t, func() bool { _, ok := s.Machine.Session(q.Client); return !ok })
		}

		// So does a lost connection.
		q = n.Login(n.Follower())
		_ = q.Conn.Close()
		for _, s := range n.S {
			fleet.Eventually(t, func() bool { _, ok := s.Machine.Session(q.Client); return !ok })
		}
	})
}

// A metadata leader that goes away does not end sessions elsewhere.
func TestClusterMetadataLeaderStops(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		n := fleet.StartNodes(machines, nil)
		lead := n.Leader()
		r := n.Login(n.Follower())
		n.Isolate(lead, true)
		began := time.Now()
		f := r.Frame(&wire.CreateStream{Name: "meanwhile"})
		for {
			r.Write(f)
			code := r.Read().Code()
			if code == 0 {
				break
			}
			if code != wire.ErrTransientNotAccepted && code != wire.ErrTransientNotCommitted {
				t.Fatal(code)
			}
		}
		t.Logf("created after %v", time.Since(began))
		if took := time.Since(began); took > fleet.StallBound {
			t.Errorf("took %v", took)
		}
		next := lead
		fleet.Eventually(t, func() bool { next = n.Leader(); return next != lead })
		q := n.Login(3 - lead - next) // the third one
		var list wire.Streams
		q.Must(&wire.GetStreams{}, &list)
		if len(list.Streams) != 1 {
			t.Fatal(list)
		}
		n.Isolate(lead, false)
	})
}

// A ticket authenticates on every node, and only while it is valid.
func TestClusterTicket(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		var ticket wire.TicketReply
		r.Must(&wire.Ticket{}, &ticket)
		if ticket.Valid != 60_000_000 || len(ticket.Token) < 10 || ticket.Token[:4] != "wt1." {
			t.Fatalf("%+v", ticket)
		}
		version := wire.ClientVersion{Protocol: wire.CurrentVersion, SDKName: "raw", SDKVersion: "1"}
		for i := range n.S {
			q := fleet.Dial(t, n.S[i])
			began := time.Now()
			var lr wire.LoginReply
			q.Must(&wire.LoginRegisterWithPat{Version: version, Token: ticket.Token}, &lr)
			t.Logf("node %d: %v", i, time.Since(began))
			q.Session = lr.Session
			q.Must(&wire.GetStreams{}, nil)
			if lr.UserID != 0 {
				t.Fatal(lr)
			}
		}
		changed := []byte(ticket.Token)
		changed[12] ^= 1
		for name, token := range map[string]string{"cut": ticket.Token[:len(ticket.Token)-1], "changed": string(changed), "prefix": "wt1.",
			"none": "x"} {
			q := fleet.Dial(t, n.S[1])
			if a := q.Do(&wire.LoginRegisterWithPat{Version: version, Token: token}); a.Eviction != wire.EvictInvalidToken {
				t.Errorf("%s: %+v", name, a.Header)
			}
		}
	})
}

// A data link brings the requests of a session for as long as that lasts, and only those of the same user.
func TestClusterAttachment(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		parent := n.Login(0)
		stream, topic := n.TopicOn(parent, 1)
		n.Move(stream, topic, 0, 1)
		parent.Send(stream, topic, wire.PartitionID(0), "a")
		attach := func(client wire.U128, session, watermark uint64) *wire.AttachConsumerSession {
			return &wire.AttachConsumerSession{Attachment: wire.Attachment{ClientID: client, Session: session, Watermark: watermark}}
		}
		on := func(p *wire.PollMessages) *wire.PollMessagesOnPrimary {
			return &wire.PollMessagesOnPrimary{PollMessages: *p}
		}
		poll := fleet.PollRequest(stream, topic, 0, 0, 10)
		poll.AutoCommit = true
		cons := wire.SingleConsumer(wire.ID(1))

		bare := fleet.Dial(t, n.S[1])
		bare.Want(attach(parent.Client, parent.Session, 0), wire.ErrUnauthenticated)
		link := n.Login(1)
		link.Want(on(poll), wire.ErrUnauthenticated)
		link.Want(attach(parent.Client, parent.Session+1, 0), wire.ErrStaleClient)
		link.Want(attach(parent.Client, parent.Session-1, 0), wire.ErrStaleClient)
		link.Want(attach(wire.NewID(), parent.Session, 0), wire.ErrStaleClient)
		link.Want(attach(parent.Client, parent.Session, 1<<40), wire.ErrTransientNotAccepted)

		var route wire.Route
		parent.Must(routeRequest(stream, topic, 0), &route)
		link.Must(&wire.AttachConsumerSession{Attachment: route.Session}, nil)
		var pm wire.PolledMessages
		link.Must(on(poll), &pm)
		if pm.Count != 1 {
			t.Fatalf("%+v", pm)
		}
		link.Must(&wire.StoreConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 0}, nil)
		// The offset is everywhere.
		for i := range n.S {
			var o wire.OffsetReply
			n.Login(i).Must(&wire.GetConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0)}, &o)
			if o.StoredOffset != 0 || o.CurrentOffset != 0 {
				t.Fatalf("node %d: %+v", i, o)
			}
		}
		// Not on a node that is not the primary.
		other := n.Login(2)
		other.Must(&wire.AttachConsumerSession{Attachment: route.Session}, nil)
		other.Want(on(poll), wire.ErrTransientNotAccepted)
		// The parent ends.
		parent.Must(&wire.LogoutUser{}, nil)
		fleet.Eventually(t, func() bool { return link.Do(on(poll)).Code() == wire.ErrStaleClient })
		link.Want(&wire.StoreConsumerOffset{Consumer: cons, Stream: stream, Topic: topic, Partition: wire.SomePartition(0), Offset: 0},
			wire.ErrStaleClient)
		// Its sends need no parent.
		link.Send(stream, topic, wire.PartitionID(0), "b")
	})
}

// 103 and 123 name the primary on every node, and nobody while there is none.
func TestClusterRoute(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		r := n.Login(0)
		stream, topic := n.TopicOn(r, 3)
		led := n.Settled(stream, topic)
		offset := func(p uint32) *wire.GetConsumerOffsetRouting {
			return &wire.GetConsumerOffsetRouting{GetConsumerOffset: wire.GetConsumerOffset{
				Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic, Partition: wire.SomePartition(p)}}
		}
		for i := range n.S {
			q := n.Login(i)
			for p := range uint32(3) {
				for _, req := range []wire.Request{routeRequest(stream, topic, p), offset(p)} {
					var route wire.Route
					q.Must(req, &route)
					if want := n.Roster[led[p]]; route.Primary.Name != want.Name || route.Primary.IP != want.Host ||
						route.Primary.TCP != want.Ports.TCP || route.Session.Session != q.Session || route.Session.Watermark < q.Session {
						t.Fatalf("node %d, partition %d: %+v, primary %v", i, p, route, want.Name)
					}
				}
			}
			q.Want(routeRequest(stream, topic, 3), wire.ErrPartitionNotFound)
			plain := routeRequest(stream, topic, 0)
			plain.AutoCommit = false
			q.Want(plain, wire.ErrInvalidCommand)
		}
		n.Halt(1)
		n.Halt(2)
		fleet.Eventually(t, func() bool { return n.Group(0, stream, topic, 0).Status().Leader == 0 })
		r.Want(routeRequest(stream, topic, 0), wire.ErrTransientNotAccepted)
	})
}

// Whoever is told of a change finds it, over any connection to any node.
func TestClusterAnsweredIsSeen(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		others := []*fleet.Raw{n.Login(0), n.Login(1), n.Login(2)}
		for node := range n.S {
			admin := n.Login(node)
			change := func(q wire.Request) {
				t.Helper()
				index := admin.Must(q, nil).Header.Op
				for i, s := range n.S {
					if has := s.Machine.Catalog().Index(); has < index || index == 0 {
						t.Fatalf("node %d has answered %T, entry %d, while node %d is at %d", node, q, index, i, has)
					}
				}
			}
			stream, topic := wire.Name("s"), wire.Name("t")
			for range 5 {
				change(&wire.CreateStream{Name: "s"})
				change(&wire.CreateTopic{Stream: stream, Name: "t", PartitionsCount: 1})
				for i, r := range others {
					if got := r.Replay(stream, topic, wire.PartitionID(0), "a").BaseOffset; got != uint64(i) {
						t.Fatalf("message %d of a new topic has offset %d", i, got)
					}
				}
				change(&wire.CreateConsumerGroup{Stream: stream, Topic: topic, Name: "g"})
				change(&wire.DeleteStream{Stream: stream})
			}
		}
	})
}
