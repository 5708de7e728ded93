package store

import (
	"errors"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// newRigWithPollMemory returns a rig whose polls share size bytes, and hardly wait for them.
func newRigWithPollMemory(t *testing.T, size int64) *rig {
	return newRigOn(t, vfs.NewMem(1), "", metadata.Config{}, func(c *Config) {
		c.Memory[memory.Polls].Size, c.BudgetWait = size, 20*time.Millisecond
	})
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
	r := newRigWithPollMemory(t, 16<<20)
	r.maxPoll = 4 << 20
	first := r.connect()
	first.login()
	stream, topic := first.topicOf(32)
	room := &r.parts.cfg.Memory[memory.Polls]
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
		case i < 2 && size < 3<<20, i >= 2 && (size < 256<<10 || size > ShortPoll):
			t.Fatalf("poll %d: %d bytes", i, size)
		}
		held = append(held, out)
	}
	if used := room.Used(); used > 17<<20 {
		t.Fatalf("%d bytes held", used)
	}
	first.budget.wait = 20 * time.Second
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
	r := newRigWithPollMemory(t, 8<<20)
	room := &r.parts.cfg.Memory[memory.Polls]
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
	virtualtime.Test(t, testPollWaitsForItsOwnReplies)
}

func testPollWaitsForItsOwnReplies(t *testing.T) {
	r := newRig(t)
	p := r.connect()
	p.login()
	stream, topic := p.topicOf(80)
	one, err := p.pollAll(stream, topic)
	if err != nil || one.Bytes < MaxUnwritten {
		t.Fatalf("%d bytes, %v", one.Bytes, err)
	}
	done := make(chan *Polled, 1)
	go func() {
		out, _ := p.pollAll(stream, topic)
		done <- out
	}()
	for r.parts.cfg.Memory[memory.Polls].Waiting() == 0 {
		select {
		case <-done:
			t.Fatal("the second poll did not wait")
		case <-time.After(time.Millisecond):
		}
	}
	one.Release()
	two := <-done
	if two.Bytes < MaxUnwritten {
		t.Fatalf("a reply of %d bytes", two.Bytes)
	}
	two.Release()
}
