package protocol

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/wire"
)

// awaits has a connection wait for messages for longer than a test has patience. The answer to the ping shows that it does, and that
// other requests go on.
func awaits(r *fleet.Raw, q *wire.PollMessages, onPrimary bool) {
	r.T.Helper()
	wait := wire.AwaitMessages{PollMessages: *q, Wait: 60_000}
	var req wire.Request = &wait
	if onPrimary {
		req = &wire.AwaitMessagesOnPrimary{AwaitMessages: wait}
	}
	h := r.Header(req.Code())
	h.Request = 1 << 62
	r.Write(wire.AppendCommand(nil, h, req))
	if a := r.Do(&wire.Ping{}); a.Header.Request == h.Request {
		r.T.Fatalf("did not wait: %v, %d bytes", a.Code(), len(a.Body))
	}
}

// One connection waits and sends; a client that will not ask for more, and a node that stops, do not wait for the end of a wait.
func TestAwaitOnAConnection(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	r := fleet.Login(t, s)
	stream, topic := r.NewTopic(1)
	awaits(r, fleet.PollRequest(stream, topic, 0, 0, 10), false)
	r.Write(r.Frame(fleet.SendTo(t, stream, topic, 0, "a")))
	var got []string
	for range 2 { // either may be written first
		if a := r.Read(); a.Header.Operation == wire.OpNonReplicated {
			var pm wire.PolledMessages
			if err := pm.Decode(a.Body); err != nil {
				t.Fatal(err)
			}
			for m := range pm.Messages() {
				got = append(got, string(m.Payload))
			}
		}
	}
	if !slices.Equal(got, []string{"a"}) {
		t.Errorf("got %q", got)
	}
	began := time.Now()
	awaits(r, fleet.PollRequest(stream, topic, 0, 1, 10), false)
	if err := r.Conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if texts := r.Texts(); len(texts) > 0 {
		t.Errorf("got %q", texts)
	}
	other := fleet.Login(t, s)
	awaits(other, fleet.PollRequest(stream, topic, 0, 1, 10), false)
	if err := s.Gateway.Close(context.Background()); err != nil {
		t.Error(err)
	}
	if texts := other.Texts(); len(texts) > 0 {
		t.Errorf("got %q", texts)
	}
	if took := time.Since(began); took > 5*time.Second { // half of the limit of a graceful stop
		speed.Missed(t, "took %v", took)
	}
}

// An Iggy client gets the same frame, whether the answer to its poll was delayed or not.
func TestQuietFrames(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(1, fleet.Standalone)
		r := fleet.Login(t, f.Running[1])
		stream, topic := r.NewTopic(1)
		first := r.Do(fleet.PollRequest(stream, topic, 0, 0, 10))
		began, delayed := time.Now(), 0
		for delayed < 3 {
			from := time.Now()
			a := r.Do(fleet.PollRequest(stream, topic, 0, 0, 10))
			if time.Since(from) > 20*time.Millisecond && time.Since(began) > time.Second {
				delayed++
			}
			if !bytes.Equal(a.Head, first.Head) || !bytes.Equal(a.Body, first.Body) {
				t.Fatalf("%x %x, at first %x %x", a.Head, a.Body, first.Head, first.Body)
			}
		}
	})
}

// A poll waits on whichever node it came to: for a consumer on its own, for a member of a group, whose polls are the primary's, and on a
// link to the primary, which says so when it is that no more.
func TestClusterAwait(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		producer := n.Login(0)
		stream, topic := producer.GroupTopic(1, 0)
		n.Settled(stream, topic)
		n.Move(stream, topic, 0, 0)
		q := fleet.PollRequest(stream, topic, 0, 0, 10)
		inGroup := *q
		inGroup.Consumer = wire.GroupConsumer(fleet.GroupG)
		member := n.Login(1).Join(stream, topic)
		member.WantAssigned(0)
		readers := []*fleet.Raw{n.Login(0), n.Login(1), n.Login(2)}
		for _, r := range readers {
			awaits(r, q, false)
		}
		awaits(member.Raw, &inGroup, false)
		session := n.Login(2)
		link := n.Login(0)
		link.Must(&wire.AttachConsumerSession{Attachment: wire.Attachment{ClientID: session.Client, Session: session.Session}}, nil)
		awaits(link, q, true)
		producer.Send(stream, topic, wire.PartitionID(0), "a")
		for i, r := range append(readers, member.Raw, link) {
			if got := r.Texts(); !slices.Equal(got, []string{"a"}) {
				t.Errorf("reader %d got %q", i, got)
			}
		}

		q.Strategy = wire.FromOffset(1)
		awaits(link, q, true)
		awaits(readers[1], q, false)
		n.Move(stream, topic, 0, 2)
		if code := link.Read().Code(); code != wire.ErrTransientNotAccepted {
			t.Errorf("the former primary answers %v", code)
		}
		producer.Send(stream, topic, wire.PartitionID(0), "b")
		if got := readers[1].Texts(); !slices.Equal(got, []string{"b"}) {
			t.Errorf("after the move: %q", got)
		}
	})
}

// The Go client's consumer waits at the primary, and goes after it. If it asked again and again, an hour would pass between two messages.
func TestClusterConsumerWaits(t *testing.T) {
	fleet.OnEitherClock(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		producer := n.Login(0)
		ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
		defer cancel()
		c := f.Connect(0)
		name := func(id wire.Identifier) string {
			number, _ := id.Number()
			return client.ID(number)
		}
		for _, opts := range [][]client.ConsumerOption{nil, {client.InGroup()}} {
			stream, topic := producer.GroupTopic(1, 1)
			n.Settled(stream, topic)
			k := c.Consumer(name(stream), name(topic), "g", append(opts, client.WithPollInterval(time.Hour))...)
			got := 0
			for _, err := range k.Messages(ctx) {
				if err != nil {
					t.Fatal(err)
				}
				if got++; got == 6 {
					break
				}
				if got%2 == 0 {
					n.Move(stream, topic, 0, got/2)
				}
				producer.Send(stream, topic, wire.PartitionID(0), "a")
			}
			if got != 6 {
				t.Errorf("%d messages", got)
			}
		}
	})
}

// Messages come in pairs, the second while the readers' next polls are on their way. A lost wake-up on any node would delay the second
// one until its poll's wait is over.
func TestWaitingReadersMissNoMessage(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		producer := n.Login(0)
		stream, topic := n.TopicOn(producer, 1)
		next := fleet.PollRequest(stream, topic, 0, 0, 10)
		received := make(chan struct{}, 4*len(n.S))
		var reading sync.WaitGroup
		defer reading.Wait()
		for i := range 2 * len(n.S) {
			r, q := n.Login(i%len(n.S)), *next
			defer func() { _ = r.Conn.Close() }()
			reading.Go(func() {
				for {
					if _, err := r.Conn.Write(r.Frame(&wire.AwaitMessages{PollMessages: q, Wait: 10_000})); err != nil {
						return
					}
					var polled wire.PolledMessages
					if a, err := r.TryRead(fleet.Patience); err != nil || polled.Decode(a.Body) != nil {
						return
					}
					for range polled.Count {
						q.Strategy.Value++
						received <- struct{}{}
					}
				}
			})
		}
		for round := range 100 {
			for range 2 {
				time.Sleep(rand.N(4 * simnet.Tick))
				producer.Send(stream, topic, wire.PartitionID(0), "a")
			}
			for range cap(received) {
				select {
				case <-received:
				case <-time.After(fleet.Promptly):
					t.Fatalf("a reader lacks a message of round %d", round)
				}
			}
		}
	})
}
