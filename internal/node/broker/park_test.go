package broker

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// parkRig is a node in a bubble of time, a topic of three partitions, who sends to it and who reads it.
func parkRig(t *testing.T, change func(*Config)) (producer, reader *peer) {
	r := newRigWith(t, metadata.Config{}, change)
	producer, reader = r.connect(), r.connect()
	t.Cleanup(producer.conn.Close)
	t.Cleanup(reader.conn.Close)
	producer.login()
	reader.login()
	for _, q := range []wire.Request{&wire.CreateStream{Name: "s"}, &wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 3}} {
		if _, err := producer.do(q); err != nil {
			t.Fatal(err)
		}
	}
	return producer, reader
}

func (p *peer) say(partition uint32, text string) {
	p.t.Helper()
	batch, err := wire.BuildBatch(nil, []wire.Message{{Payload: []byte(text)}})
	if err == nil {
		_, err = p.do(&wire.SendMessages{Stream: wire.Name("s"), Topic: wire.Name("t"), Partitioning: wire.PartitionID(partition), Batch: batch})
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

func pollOf(partition uint32, offset uint64) wire.PollMessages {
	return wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.Name("c")), Stream: wire.Name("s"), Topic: wire.Name("t"), Partition: wire.SomePartition(partition),
		Strategy: wire.FromOffset(offset), Count: 10,
	}
}

// await has a poll wait for messages, which it must: there are none.
func (p *peer) await(q wire.AwaitMessages) *Polled {
	p.t.Helper()
	out := new(Polled)
	if later, err := p.conn.Await(&q, false, out, asked{p, 0}); err != nil || !later {
		p.t.Fatalf("answered at once: %d messages, %v", out.Count, err)
	}
	synctest.Wait()
	if len(p.answers) > 0 {
		p.t.Fatalf("answered without a message: %v", p.next().Err)
	}
	return out
}

// answered gives how long the one answer takes from now.
func (p *peer) answered() (time.Duration, error) {
	p.t.Helper()
	from := time.Now()
	a := p.next()
	if parked := len(p.r.b.parking.due); parked != 0 {
		p.t.Errorf("%d polls are still parked", parked)
	}
	return time.Since(from), a.Err
}

func TestAwait(t *testing.T) {
	minute := wire.AwaitMessages{PollMessages: pollOf(0, 0), Wait: 60_000}
	for name, test := range map[string]struct {
		wait wire.AwaitMessages
		do   func(producer, reader *peer)
		// took is how long the answer takes after that, count how many messages are in it.
		took  time.Duration
		count uint32
		err   error
	}{
		"message":   {wait: minute, do: func(p, _ *peer) { p.say(0, "a") }, count: 1},
		"time over": {wait: wire.AwaitMessages{PollMessages: pollOf(0, 0), Wait: 2000}, do: func(_, _ *peer) {}, took: 2 * time.Second},
		"other partition": {
			wait: wire.AwaitMessages{PollMessages: pollOf(0, 0), Wait: 2000}, do: func(p, _ *peer) { p.say(1, "a") }, took: 2 * time.Second,
		},
		"least not reached": {
			wait: wire.AwaitMessages{PollMessages: pollOf(0, 0), Wait: 2000, Least: 10_000},
			do:   func(p, _ *peer) { p.say(0, "a") }, took: 2 * time.Second, count: 1,
		},
		"least reached": {wait: wire.AwaitMessages{PollMessages: pollOf(0, 0), Wait: 2000, Least: 1000}, do: func(p, _ *peer) {
			p.say(0, "a")
			time.Sleep(time.Second)
			p.say(0, string(make([]byte, 1000)))
		}, count: 2},
		"no more requests":  {wait: minute, do: func(_, r *peer) { r.conn.Release() }},
		"connection closed": {wait: minute, do: func(_, r *peer) { r.conn.Close() }},
		"logout": {wait: minute, do: func(_, r *peer) {
			if _, _, err := r.conn.Logout(1, wire.U128{}); err != nil {
				r.t.Error(err)
			}
		}},
		"session replaced": {wait: minute, do: func(_, r *peer) {
			again := r.r.connect()
			r.t.Cleanup(again.conn.Close)
			again.client = r.client
			again.login()
		}, took: sessionTick, err: &metadata.EvictionError{Reason: wire.EvictSessionTooLow}},
		"topic deleted": {wait: minute, do: func(p, _ *peer) {
			if _, err := p.do(&wire.DeleteTopic{Stream: wire.Name("s"), Topic: wire.Name("t")}); err != nil {
				p.t.Error(err)
			}
		}, err: errNoTopic},
		"node stops": {wait: minute, do: func(p, _ *peer) { p.r.b.Close() }},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				producer, reader := parkRig(t, nil)
				out := reader.await(test.wait)
				test.do(producer, reader)
				took, err := reader.answered()
				if out.Count != test.count || fmt.Sprint(err) != fmt.Sprint(test.err) || took < test.took || took > test.took+2*parkTick {
					t.Errorf("%d messages after %v, %v; want %d after %v, %v", out.Count, took, err, test.count, test.took, test.err)
				}
				out.Release()
			})
		})
	}
}

// A message that is committed after the poll has found nothing, and before the poll is parked, wakes nobody: the poll has to notice.
func TestAwaitMissesNothing(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		producer, reader := parkRig(t, nil)
		q, out := pollOf(0, 0), new(Polled)
		attempt := reader.conn.newPoll(&q, false, out, asked{reader, 0})
		if later, err := attempt.start(); later || err != nil || !out.Empty() {
			t.Fatalf("%d messages, %v, %v", out.Count, later, err)
		}
		w := newParked(&attempt, time.Minute, []store.End{out.End})
		producer.say(0, "a")
		if later, err := w.park(); later || err != nil || out.Count != 1 {
			t.Errorf("%d messages, %v, %v", out.Count, later, err)
		}
		out.Release()
	})
}

// One message wakes all who wait for it, and those who still find nothing go on waiting.
func TestAwaitWakes(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		producer, _ := parkRig(t, nil)
		var readers []*peer
		for i := range 20 {
			p := producer.r.connect()
			t.Cleanup(p.conn.Close)
			p.login()
			p.await(wire.AwaitMessages{PollMessages: pollOf(0, uint64(i%2)), Wait: 60_000})
			readers = append(readers, p)
		}
		for n := range 2 {
			producer.say(0, "a")
			synctest.Wait()
			for i, p := range readers {
				if want := min(1, 1-i%2+n); len(p.answers) != want {
					t.Errorf("reader %d has %d answers after %d messages", i, len(p.answers), n+1)
				}
			}
		}
	})
}

// Polls that wait leave a connection room for other requests; those above the bound are answered.
func TestAwaitIsBounded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		_, reader := parkRig(t, func(c *Config) { c.Requests = 7 })
		q := wire.AwaitMessages{PollMessages: pollOf(0, 0), Wait: 1000}
		for range 3 {
			reader.await(q)
		}
		if later, err := reader.conn.Await(&q, false, new(Polled), asked{reader, 0}); later || err != nil {
			t.Errorf("the fourth: %v, %v", later, err)
		}
	})
}

// A member of a group whose partition is to go to another one is told at once, and the other one gets what comes.
func TestAwaitInAGroup(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		producer, first := parkRig(t, nil)
		second := producer.r.connect()
		t.Cleanup(second.conn.Close)
		second.login()
		join := &wire.JoinConsumerGroup{Stream: wire.Name("s"), Topic: wire.Name("t"), Group: wire.Name("g")}
		do := func(p *peer, q wire.Request) {
			t.Helper()
			if _, err := p.do(q); err != nil {
				t.Fatal(err)
			}
		}
		do(producer, &wire.CreateConsumerGroup{Stream: wire.Name("s"), Topic: wire.Name("t"), Name: "g"})
		do(first, join)
		wait := func(partition uint32) wire.AwaitMessages {
			q := pollOf(partition, 0)
			q.Consumer = wire.GroupConsumer(wire.Name("g"))
			return wire.AwaitMessages{PollMessages: q, Wait: 60_000}
		}
		var outs []*Polled
		for i := range uint32(3) {
			outs = append(outs, first.await(wait(i)))
		}
		do(second, join)
		synctest.Wait()
		// The answers say which partition is not the member's any more.
		lost := uint32(3)
		for i, out := range outs {
			if out.PartitionID == wire.PollResync {
				lost = uint32(i)
			}
		}
		if len(first.answers) != 3 || lost == 3 {
			t.Fatalf("%d answers, lost %d", len(first.answers), lost)
		}
		out := second.await(wait(lost))
		producer.say(lost, "a")
		if _, err := second.answered(); err != nil || out.Count != 1 {
			t.Errorf("%d messages, %v", out.Count, err)
		}
		out.Release()
	})
}

// quietly polls as released clients do, one request at a time, and gives how long each answer took.
func (p *peer) quietly(partitions ...uint32) (pauses []time.Duration) {
	p.t.Helper()
	for _, id := range partitions {
		from := time.Now()
		p.conn.BeginRequest()
		q := pollOf(id, 0)
		out, err := p.poll(&q)
		if err != nil {
			p.t.Fatal(err)
		}
		out.Release()
		pauses = append(pauses, time.Since(from).Truncate(parkTick))
	}
	return pauses
}

// becomeQuiet asks for nothing but messages for as long as it takes.
func (p *peer) becomeQuiet(partitions ...uint32) {
	p.t.Helper()
	for range 10 {
		for _, pause := range p.quietly(partitions...) {
			if pause != 0 {
				p.t.Fatalf("an answer was delayed for %v", pause)
			}
		}
		time.Sleep(quietAfter / 10)
	}
}

func TestQuiet(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		producer, reader := parkRig(t, nil)
		reader.becomeQuiet(0, 1)
		const ms = time.Millisecond
		want := []time.Duration{5 * ms, 10 * ms, 20 * ms, 40 * ms, 80 * ms, 160 * ms, 250 * ms, 250 * ms}
		if got := reader.quietly(0, 0, 0, 0, 0, 0, 0, 0); !slices.Equal(got, want) {
			t.Errorf("delayed for %v", got)
		}
		// What clients ask beside their polls, and do not count.
		for _, q := range []wire.Request{
			&wire.GetConsumerOffset{
				Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name("s"), Topic: wire.Name("t"), Partition: wire.SomePartition(0),
			},
			&wire.SyncConsumerGroup{Stream: wire.Name("s"), Topic: wire.Name("t"), Group: wire.ID(1)},
		} {
			if _, err := reader.do(q); err != nil {
				t.Error(err)
			}
		}
		if got := reader.quietly(0); got[0] != 250*ms {
			t.Errorf("delayed for %v", got)
		}
		// Something arrives in the other partition that it polled: it gets an answer, and for a while every answer at once.
		go func() {
			time.Sleep(100 * ms)
			producer.say(1, "a")
		}()
		if got := reader.quietly(0, 0, 2, 0); !slices.Equal(got, []time.Duration{100 * ms, 0, 0, 0}) {
			t.Errorf("delayed for %v", got)
		}
		reader.becomeQuiet(0)
		// Another request comes.
		q, out := pollOf(0, 0), new(Polled)
		if later, err := reader.conn.Poll(&q, out, asked{reader, 0}); !later || err != nil {
			t.Fatalf("%v, %v", later, err)
		}
		reader.conn.BeginRequest()
		if took, err := reader.answered(); took != 0 || err != nil {
			t.Errorf("answered after %v, %v", took, err)
		}
		// One that is not for messages ends it.
		if _, err := reader.do(&wire.GetStreams{}); err != nil {
			t.Error(err)
		}
		reader.becomeQuiet(0)
	})
}

// The message itself comes in the answer that was delayed.
func TestQuietGetsTheMessage(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		producer, reader := parkRig(t, nil)
		reader.becomeQuiet(0)
		reader.quietly(0, 0, 0, 0, 0, 0)
		go func() {
			time.Sleep(100 * time.Millisecond)
			producer.say(0, "a")
		}()
		q, from := pollOf(0, 0), time.Now()
		out, err := reader.poll(&q)
		if took := time.Since(from); err != nil || out.Count != 1 || took != 100*time.Millisecond {
			t.Errorf("%d messages after %v, %v", out.Count, took, err)
		}
		out.Release()
	})
}

// Whoever also sends is answered at once, always.
func TestNotQuiet(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		producer, _ := parkRig(t, nil)
		producer.say(1, "a")
		producer.becomeQuiet(0)
		producer.becomeQuiet(0)
	})
}

// So is who asks for more partitions than are kept in mind.
func TestQuietIsBounded(t *testing.T) {
	for _, n := range []int{quietEnds, quietEnds + 1} {
		var s quiet
		delayed := false
		for i := range 3000 {
			pause := s.next(time.Duration(i)*time.Millisecond, store.End{Key: store.Key{ID: uint32(i % n)}}, func(store.End) bool { return false })
			delayed = delayed || pause > 0
		}
		if delayed != (n <= quietEnds) || len(s.ends) > quietEnds {
			t.Errorf("%d partitions: delayed %v, %d kept", n, delayed, len(s.ends))
		}
	}
}
