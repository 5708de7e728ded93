package broker

import (
	"errors"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/memory"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/wire"
)

// topicOf makes a topic of one partition with n messages of 256 KiB.
func (p *peer) topicOf(n int) (stream, topic wire.Identifier) {
	p.t.Helper()
	stream, topic = wire.Name("s"), wire.Name("t")
	batch, err := wire.BuildBatch(nil, []wire.Message{{ID: wire.NewID(), Payload: make([]byte, 256<<10)}})
	reqs := []wire.Request{&wire.CreateStream{Name: "s"}, &wire.CreateTopic{Stream: stream, Name: "t", PartitionsCount: 1}}
	for range n {
		reqs = append(reqs, &wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: batch})
	}
	for _, q := range reqs {
		if err == nil {
			_, err = p.do(q)
		}
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return stream, topic
}

// pollAll asks for everything and leaves the result where a gateway would queue it.
func (p *peer) pollAll(stream, topic wire.Identifier) (*Polled, error) {
	return p.poll(&wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic,
		Partition: wire.SomePartition(0), Strategy: wire.FromOffset(0), Count: 1<<32 - 1,
	})
}

// Replies that nobody reads hold less and less, and at the bound polls are refused; all of it comes back.
func TestUnwrittenPollRepliesAreBounded(t *testing.T) {
	r := newRigWith(t, metadata.Config{}, func(c *Config) { c.MaxFrame = 4 << 20 })
	first := r.connect()
	first.login()
	stream, topic := first.topicOf(32)
	room := &r.b.polls
	room.Size, room.patience = 16<<20, 20*time.Millisecond
	var held []*Polled
	for i := 0; ; i++ {
		p := r.connect()
		p.login()
		out, err := p.pollAll(stream, topic)
		if errors.Is(err, wire.ErrTransientNotAccepted) && i > 4 {
			break
		}
		switch size := out.Bytes; {
		case err != nil || i > 20:
			t.Fatalf("poll %d: %v, %d bytes held", i, err, room.Used())
		case i < 2 && size < 3<<20, i >= 2 && (size < 256<<10 || size > pollShort):
			t.Fatalf("poll %d: %d bytes", i, size)
		}
		held = append(held, out)
	}
	if used := room.Used(); used > 17<<20 {
		t.Fatalf("%d bytes held", used)
	}
	room.patience = 20 * time.Second
	done := make(chan *Polled)
	go func() {
		out, _ := first.pollAll(stream, topic) // waits for the others
		done <- out
	}()
	for _, out := range held {
		out.Release()
	}
	last := <-done
	if last.Bytes < 256<<10 {
		t.Fatalf("a reply of %d bytes after the others were written", last.Bytes)
	}
	last.Release()
	if used := room.Used(); used != 0 {
		t.Fatalf("%d bytes are still held", used)
	}
}

// Messages that are larger than a poll may be once much is held take no more together than there is.
func TestPollsOfLargeMessagesAreBounded(t *testing.T) {
	r := newRig(t)
	room := &r.b.polls
	room.Size, room.patience = 8<<20, 20*time.Millisecond
	first := r.connect()
	first.login()
	stream, topic := first.topicOf(0)
	batch, err := wire.BuildBatch(nil, []wire.Message{{ID: wire.NewID(), Payload: make([]byte, 2<<20)}})
	if err == nil {
		_, err = first.do(&wire.SendMessages{Stream: stream, Topic: topic, Partitioning: wire.PartitionID(0), Batch: batch})
	}
	if err != nil {
		t.Fatal(err)
	}
	ask := &wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic,
		Partition: wire.SomePartition(0), Strategy: wire.FromOffset(0), Count: 1,
	}
	room.Add(5 << 20)
	one, err := first.poll(ask)
	if err != nil || one.Count != 1 {
		t.Fatalf("%d messages, %v", one.Count, err)
	}
	full := room.Used()
	other := r.connect()
	other.login()
	two, err := other.poll(ask)
	var busy *memory.BusyError
	if !errors.Is(err, wire.ErrTransientNotAccepted) || !errors.As(err, &busy) || busy.Account != "polls" ||
		two.Count != 0 || room.Used() != full {
		t.Fatalf("%d messages, %v, %d bytes held, were %d", two.Count, err, room.Used(), full)
	}
	one.Release()
	if two, err = other.poll(ask); err != nil || two.Count != 1 {
		t.Fatalf("%d messages, %v", two.Count, err)
	}
	two.Release()
}

// A connection's next poll waits while the client does not read.
func TestPollWaitsForItsOwnReplies(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	stream, topic := p.topicOf(80)
	one, err := p.pollAll(stream, topic)
	if err != nil || one.Bytes < pollOwn {
		t.Fatalf("%d bytes, %v", one.Bytes, err)
	}
	done := make(chan *Polled, 1)
	go func() {
		out, _ := p.pollAll(stream, topic)
		done <- out
	}()
	for r.b.polls.Waiting() == 0 {
		select {
		case <-done:
			t.Fatal("the second poll did not wait")
		case <-time.After(time.Millisecond):
		}
	}
	one.Release()
	two := <-done
	if two.Bytes < pollOwn {
		t.Fatalf("a reply of %d bytes", two.Bytes)
	}
	two.Release()
}

// A node that forwards a poll says how much it has room for; what is on its way back holds room until it is written.
func TestForwardedPollKeepsToTheRoomOfItsNode(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	stream, topic := p.topicOf(16)
	s, top := r.machine.Catalog().Topic(stream, topic)
	mp, ok := top.Partition(0)
	if s == nil || !ok {
		t.Fatal("no partition")
	}
	q := wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: stream, Topic: topic,
		Partition: wire.SomePartition(0), Strategy: wire.FromOffset(0), Count: 100,
	}
	for body, limit := range map[string]int{
		string(q.Append(nil)):                               4 << 20,
		string(le.AppendUint32(q.Append(nil), 1<<20+8<<10)): 1 << 20,
		string(le.AppendUint32(q.Append(nil), 1<<32-1)):     4 << 20,
		string(append(q.Append(nil), "more that"...)):       4 << 20,
		string(append(q.Append(nil), make([]byte, 4)...)):   256 << 10, // one message
	} {
		answers := make(chan *cluster.Reply, 1)
		r.b.serveClient(t.Context(), &cluster.Request{
			Operation: wire.OpNonReplicated, Code: wire.CodePollMessages,
			Client: p.client, Session: 1, User: 1, Group: mp.Group(), Body: []byte(body),
		}, func(reply *cluster.Reply) { answers <- reply })
		reply := <-answers
		if n := len(reply.Payload); reply.Status != 0 || n < limit*9/10 || n > limit+8<<10 {
			t.Fatalf("status %v, %d bytes, want about %d", reply.Status, n, limit)
		}
		if used := r.b.polls.Used(); used != int64(len(reply.Payload)-wire.PollReplyPrefix) {
			t.Fatalf("%d bytes are held while %d are not written", used, len(reply.Payload))
		}
		reply.Written()
	}
	if used := r.b.polls.Used(); used != 0 {
		t.Fatalf("%d bytes are still held", used)
	}
}
