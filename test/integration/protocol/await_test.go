package server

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
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/speed"
	"github.com/whippetmq/whippet/wire"
)

// awaits has a connection wait for messages for longer than a test has patience. The answer to the ping shows that it does, and that
// other requests go on.
func awaits(r *raw, q *wire.PollMessages, onPrimary bool) {
	r.t.Helper()
	wait := wire.AwaitMessages{PollMessages: *q, Wait: 60_000}
	var req wire.Request = &wait
	if onPrimary {
		req = &wire.AwaitMessagesOnPrimary{AwaitMessages: wait}
	}
	h := r.header(req.Code())
	h.Request = 1 << 62
	r.write(wire.AppendCommand(nil, h, req))
	if a := r.do(&wire.Ping{}); a.h.Request == h.Request {
		r.t.Fatalf("did not wait: %v, %d bytes", a.code(), len(a.body))
	}
}

// One connection waits and sends; a client that will not ask for more, and a node that stops, do not wait for the end of a wait.
func TestAwaitOnAConnection(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	r := login(t, s)
	stream, topic := r.topic(1)
	awaits(r, pollRequest(stream, topic, 0, 0, 10), false)
	r.write(r.frame(sendTo(t, stream, topic, 0, "a")))
	var got []string
	for range 2 { // either may be written first
		if a := r.read(); a.h.Operation == wire.OpNonReplicated {
			var pm wire.PolledMessages
			if err := pm.Decode(a.body); err != nil {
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
	awaits(r, pollRequest(stream, topic, 0, 1, 10), false)
	if err := r.nc.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if texts := r.texts(); len(texts) > 0 {
		t.Errorf("got %q", texts)
	}
	other := login(t, s)
	awaits(other, pollRequest(stream, topic, 0, 1, 10), false)
	if err := s.Gateway.Close(context.Background()); err != nil {
		t.Error(err)
	}
	if texts := other.texts(); len(texts) > 0 {
		t.Errorf("got %q", texts)
	}
	if took := time.Since(began); took > 5*time.Second { // half of the limit of a graceful stop
		speed.Missed(t, "took %v", took)
	}
}

// A released client sees the same frame, whether the answer to its poll was delayed or not.
func TestQuietFrames(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(1, standalone)
		r := login(t, f.running[1])
		stream, topic := r.topic(1)
		first := r.do(pollRequest(stream, topic, 0, 0, 10))
		began, delayed := time.Now(), 0
		for delayed < 3 {
			from := time.Now()
			a := r.do(pollRequest(stream, topic, 0, 0, 10))
			if time.Since(from) > 20*time.Millisecond && time.Since(began) > time.Second {
				delayed++
			}
			if !bytes.Equal(a.head, first.head) || !bytes.Equal(a.body, first.body) {
				t.Fatalf("%x %x, at first %x %x", a.head, a.body, first.head, first.body)
			}
		}
	})
}

// A poll waits on whichever node it came to: for a consumer on its own, for a member of a group, whose polls are the primary's, and on a
// link to the primary, which says so when it is that no more.
func TestClusterAwait(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		producer := n.login(0)
		stream, topic := producer.groupTopic(1, 0)
		n.settled(stream, topic)
		n.move(stream, topic, 0, 0)
		q := pollRequest(stream, topic, 0, 0, 10)
		inGroup := *q
		inGroup.Consumer = wire.GroupConsumer(groupG)
		member := n.login(1).join(stream, topic)
		member.wantAssigned(0)
		readers := []*raw{n.login(0), n.login(1), n.login(2)}
		for _, r := range readers {
			awaits(r, q, false)
		}
		awaits(member.raw, &inGroup, false)
		session := n.login(2)
		link := n.login(0)
		link.must(&wire.AttachConsumerSession{Attachment: wire.Attachment{ClientID: session.client, Session: session.session}}, nil)
		awaits(link, q, true)
		producer.send(stream, topic, wire.PartitionID(0), "a")
		for i, r := range append(readers, member.raw, link) {
			if got := r.texts(); !slices.Equal(got, []string{"a"}) {
				t.Errorf("reader %d got %q", i, got)
			}
		}

		q.Strategy = wire.FromOffset(1)
		awaits(link, q, true)
		awaits(readers[1], q, false)
		n.move(stream, topic, 0, 2)
		if code := link.read().code(); code != wire.ErrTransientNotAccepted {
			t.Errorf("the former primary answers %v", code)
		}
		producer.send(stream, topic, wire.PartitionID(0), "b")
		if got := readers[1].texts(); !slices.Equal(got, []string{"b"}) {
			t.Errorf("after the move: %q", got)
		}
	})
}

// The Go client's consumer waits at the primary, and goes after it. If it asked again and again, an hour would pass between two messages.
func TestClusterConsumerWaits(t *testing.T) {
	onEitherClock(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		producer := n.login(0)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		c := f.connect(0)
		name := func(id wire.Identifier) string {
			number, _ := id.Number()
			return client.ID(number)
		}
		for _, opts := range [][]client.ConsumerOption{nil, {client.InGroup()}} {
			stream, topic := producer.groupTopic(1, 1)
			n.settled(stream, topic)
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
					n.move(stream, topic, 0, got/2)
				}
				producer.send(stream, topic, wire.PartitionID(0), "a")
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
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		producer := n.login(0)
		stream, topic := n.topicOn(producer, 1)
		next := pollRequest(stream, topic, 0, 0, 10)
		received := make(chan struct{}, 4*len(n.s))
		var reading sync.WaitGroup
		defer reading.Wait()
		for i := range 2 * len(n.s) {
			r, q := n.login(i%len(n.s)), *next
			defer func() { _ = r.nc.Close() }()
			reading.Go(func() {
				for {
					if _, err := r.nc.Write(r.frame(&wire.AwaitMessages{PollMessages: q, Wait: 10_000})); err != nil {
						return
					}
					var polled wire.PolledMessages
					if a, err := r.tryRead(patience); err != nil || polled.Decode(a.body) != nil {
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
				producer.send(stream, topic, wire.PartitionID(0), "a")
			}
			for range cap(received) {
				select {
				case <-received:
				case <-time.After(promptly):
					t.Fatalf("a reader lacks a message of round %d", round)
				}
			}
		}
	})
}
