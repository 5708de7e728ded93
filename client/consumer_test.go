package client

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testalloc"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// fill sends n numbered messages to a partition, a few to a batch.
func fill(t testing.TB, c *Client, partition uint32, from, n int) {
	t.Helper()
	ctx := within(t, hangLimit)
	for i := from; i < from+n; {
		var list []Message
		for ; len(list) < 1+i%4 && i < from+n; i++ {
			list = append(list, text(fmt.Sprint(i)))
		}
		if _, err := c.Send(ctx, stream, topic, wire.PartitionID(partition), list...); err != nil {
			t.Fatal(err)
		}
	}
}

// take reads n messages.
func take(t testing.TB, k *Consumer, n int) []Received {
	t.Helper()
	var got []Received
	for m, err := range k.Messages(within(t, hangLimit)) {
		if err != nil {
			t.Fatal(err)
		}
		if got = append(got, m); len(got) == n {
			break
		}
	}
	if len(got) != n {
		t.Fatalf("%d messages, want %d", len(got), n)
	}
	return got
}

func storedOffset(s *fakeServer, partition int, name string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if o, ok := s.parts[partition].offsets[name]; ok {
		return int(o)
	}
	return -1
}

func startAt(s wire.PollingStrategy) ConsumerOption {
	return func(o *consumerConfig) { o.start = s }
}

func TestConsumerStart(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	c := s.connect(t)
	fill(t, c, 0, 0, 30)
	for _, tt := range []struct {
		name     string
		consumer string
		start    ConsumerOption
		want     uint64
	}{
		{"behind the stored offset", "stored", startAt(wire.FromFirst()), 12},
		{"nothing stored", "new", startAt(wire.FromFirst()), 0},
		{"no name", "", startAt(wire.FromFirst()), 0},
		{"offset", "", startAt(wire.FromOffset(7)), 7},
		{"last", "", FromLast(), 20},
		{"last, nothing stored", "newer", FromLast(), 20},
		{"last, but stored", "stored", FromLast(), 12},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s.set(func() { s.parts[0].offsets["stored"] = 11 })
			k := c.Consumer(stream, topic, tt.consumer, tt.start, WithPollMessages(10), WithPollInterval(time.Millisecond))
			got := take(t, k, 8)
			for i, m := range got {
				if m.Offset != tt.want+uint64(i) || string(m.Payload) != fmt.Sprint(m.Offset) {
					t.Fatalf("message %d: offset %d, %q; want %d", i, m.Offset, m.Payload, tt.want+uint64(i))
				}
			}
			if next := take(t, k, 1); next[0].Offset != tt.want+7 {
				t.Fatalf("the second iteration starts at %d, want %d", next[0].Offset, tt.want+7)
			}
			k.Seek(0, 3)
			if next := take(t, k, 1); next[0].Offset != 3 {
				t.Fatalf("after Seek: %d", next[0].Offset)
			}
		})
	}
}

func TestConsumerAllPartitions(t *testing.T) {
	t.Parallel()
	s := newFake(t, 3)
	c := s.connect(t)
	for p := range uint32(3) {
		fill(t, c, p, 0, 50)
	}
	k := c.Consumer(stream, topic, "", WithPollMessages(7), WithPollInterval(time.Millisecond))
	next := map[uint32]uint64{}
	for _, m := range take(t, k, 150) {
		if m.Offset != next[m.Partition] {
			t.Fatalf("partition %d: offset %d, want %d", m.Partition, m.Offset, next[m.Partition])
		}
		next[m.Partition]++
	}
	some := c.Consumer(stream, topic, "", WithPartitions(2), WithPollInterval(time.Millisecond))
	for _, m := range take(t, some, 50) {
		if m.Partition != 2 {
			t.Fatalf("partition %d", m.Partition)
		}
	}
}

func TestCommitPolicies(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		policy ConsumerOption
		take   int
		want   int // stored after leaving the loop at the last of take messages
	}{
		{"manually", CommitManually(), 10, -1},
		{"each", CommitEvery(1), 10, 8},
		{"every 4", CommitEvery(4), 10, 8},
		{"interval, long", CommitInterval(time.Hour), 10, 8},
		{"batch", CommitBatch(), 10, 8},
		{"batch, nothing handled", CommitBatch(), 1, -1},
		{"on poll", CommitOnPoll(), 3, 6}, // polls of 7
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newFake(t, 1)
			c := s.connect(t)
			fill(t, c, 0, 0, 40)
			k := c.Consumer(stream, topic, "me", tt.policy, WithPollMessages(7))
			take(t, k, tt.take)
			if got := storedOffset(s, 0, "me"); got != tt.want {
				t.Fatalf("stored %d, want %d", got, tt.want)
			}
		})
	}
	t.Run("interval, while nothing comes", func(t *testing.T) {
		s := newFake(t, 1)
		c := s.connect(t)
		fill(t, c, 0, 0, 5)
		k := c.Consumer(stream, topic, "me", CommitInterval(5*time.Millisecond), WithPollInterval(time.Millisecond))
		ctx, cancel := context.WithCancel(within(t, hangLimit))
		defer cancel()
		done := make(chan struct{})
		go func() {
			defer close(done)
			waitFor(t, "the commit", func() bool { return storedOffset(s, 0, "me") == 4 })
			cancel()
		}()
		for _, err := range k.Messages(ctx) {
			if err != nil {
				t.Error(err)
			}
		}
		<-done
	})
	t.Run("explicit", func(t *testing.T) {
		s := newFake(t, 1)
		c := s.connect(t)
		fill(t, c, 0, 0, 5)
		k := c.Consumer(stream, topic, "me")
		got := take(t, k, 4)
		if err := k.Commit(within(t, hangLimit), got[2]); err != nil {
			t.Fatal(err)
		}
		if n := storedOffset(s, 0, "me"); n != 2 {
			t.Fatalf("stored %d", n)
		}
	})
	t.Run("explicit, then left", func(t *testing.T) {
		s := newFake(t, 1)
		c := s.connect(t)
		fill(t, c, 0, 0, 5)
		k := c.Consumer(stream, topic, "me")
		for m, err := range k.Messages(within(t, hangLimit)) {
			if err != nil {
				t.Fatal(err)
			}
			if m.Offset == 2 {
				if err := k.Commit(within(t, hangLimit), m); err != nil {
					t.Fatal(err)
				}
				break
			}
		}
		if next := take(t, k, 1); next[0].Offset != 3 {
			t.Fatalf("goes on at %d", next[0].Offset)
		}
	})
	t.Run("refused", func(t *testing.T) {
		s := newFake(t, 1)
		c := s.connect(t)
		fill(t, c, 0, 0, 5)
		s.on(func(r *fakeRequest) verdict {
			if r.command == wire.CodeStoreConsumerOffset && r.n == 0 {
				return verdict{kind: refuse, code: wire.ErrTooManyConsumerOffsets}
			}
			return verdict{}
		})
		k := c.Consumer(stream, topic, "me", CommitEvery(1))
		messages, errs := 0, 0
		for _, err := range k.Messages(within(t, hangLimit)) {
			if err != nil {
				if !errors.Is(err, wire.ErrTooManyConsumerOffsets) {
					t.Fatal(err)
				}
				errs++
			} else if messages++; messages == 4 {
				break
			}
		}
		if errs != 1 || storedOffset(s, 0, "me") != 2 {
			t.Fatalf("%d errors, stored %d", errs, storedOffset(s, 0, "me"))
		}
	})
}

// TestConsumerLeft: the message at which a loop is left comes again, and is not
// stored before it is handled, however the loop is left and whatever the policy.
func TestConsumerLeft(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		policy ConsumerOption
		stored int // after the loop was left at message 3
	}{
		{"manually", CommitManually(), -1},
		{"each", CommitEvery(1), 2},
		{"every 2", CommitEvery(2), 2},
		{"interval", CommitInterval(time.Hour), 2},
		{"batch", CommitBatch(), 2},
		{"on poll", CommitOnPoll(), 6},
	} {
		for how, leave := range map[string]func(){
			"break": func() {},
			"panic": func() { panic("left") },
			"exit":  runtime.Goexit,
		} {
			t.Run(tt.name+", "+how, func(t *testing.T) {
				s := newFake(t, 1)
				c := s.connect(t)
				fill(t, c, 0, 0, 12)
				k := c.Consumer(stream, topic, "me", tt.policy, WithPollMessages(7))
				ended := make(chan struct{})
				go func() {
					defer close(ended)
					defer func() { _ = recover() }()
					for m, err := range k.Messages(within(t, hangLimit)) {
						if err != nil {
							t.Error(err)
						}
						if m.Offset == 3 {
							leave()
							break
						}
					}
				}()
				<-ended
				if n := storedOffset(s, 0, "me"); n != tt.stored {
					t.Errorf("stored %d, want %d", n, tt.stored)
				}
				for i, m := range take(t, k, 9) {
					if m.Offset != uint64(3+i) {
						t.Fatalf("message %d of the next iteration has offset %d", i, m.Offset)
					}
				}
			})
		}
	}
}

// TestConsumerPrefetch: one poll is under way while a chunk is being handled, not
// more; without prefetch none is.
func TestConsumerPrefetch(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		option ConsumerOption
		want   int
	}{
		{"one ahead", CommitManually(), 2},
		{"switched off", WithoutPrefetch(), 1},
		{"auto-commit", CommitOnPoll(), 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newFake(t, 1)
			c := s.connect(t)
			fill(t, c, 0, 0, 40)
			k := c.Consumer(stream, topic, "me", tt.option, WithPollMessages(5))
			for _, err := range k.Messages(within(t, hangLimit)) {
				if err != nil {
					t.Fatal(err)
				}
				waitFor(t, "the poll ahead", func() bool { return s.counted(wire.CodePollMessages) >= tt.want })
				if _, err := c.Ping(within(t, hangLimit)); err != nil {
					t.Fatal(err)
				}
				if n := s.counted(wire.CodePollMessages); n != tt.want {
					t.Fatalf("%d polls, want %d", n, tt.want)
				}
				break
			}
		})
	}
}

func TestConsumerEndsWhenTheClientGivesUp(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	c := s.connect(t, WithReconnect(Reconnect{Retries: 1, Interval: time.Millisecond}))
	fill(t, c, 0, 0, 1)
	ctx := within(t, hangLimit)
	var last error
	for _, last = range c.Consumer(stream, topic, "", WithPollInterval(time.Millisecond)).Messages(ctx) {
		if last == nil {
			s.close()
		}
	}
	if ctx.Err() != nil || !errors.Is(last, ErrUnavailable) {
		t.Errorf("the iteration ended with %v, and its context with %v", last, ctx.Err())
	}
}

// TestConsumerOverReconnects: connections break in the middle of polls; nothing
// is skipped and nothing comes twice.
func TestConsumerOverReconnects(t *testing.T) {
	t.Parallel()
	s := newFake(t, 2)
	c := s.connect(t, WithReconnect(Reconnect{Interval: time.Millisecond}))
	fill(t, c, 0, 0, 120)
	fill(t, c, 1, 0, 120)
	s.on(func(r *fakeRequest) verdict {
		if r.command == wire.CodePollMessages && r.n%5 == 2 {
			return []verdict{{kind: hangUp}, {kind: cutReply, n: 300}, {kind: evict, reason: wire.EvictNoSession},
				{kind: refuse, code: wire.ErrTransientNotAccepted}}[r.n/5%4]
		}
		return verdict{}
	})
	for _, memory := range []ConsumerOption{WithViews(), func(*consumerConfig) {}} {
		k := c.Consumer(stream, topic, "", WithPollMessages(9), WithPollInterval(time.Millisecond), memory)
		next := map[uint32]uint64{}
		for m, err := range k.Messages(within(t, hangLimit)) {
			if err != nil {
				t.Fatal(err)
			}
			if m.Offset != next[m.Partition] || string(m.Payload) != fmt.Sprint(m.Offset) {
				t.Fatalf("partition %d: offset %d %q, want %d", m.Partition, m.Offset, m.Payload, next[m.Partition])
			}
			if next[m.Partition]++; next[0]+next[1] == 240 {
				break
			}
		}
	}
}

// TestAutoCommitIsNotRepeated: a lost reply to a poll with auto-commit is told,
// and the next poll starts behind what was received, not behind what was stored.
func TestAutoCommitIsNotRepeated(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	c := s.connect(t)
	fill(t, c, 0, 0, 20)
	s.on(func(r *fakeRequest) verdict {
		if r.command == wire.CodePollMessages && r.n == 1 {
			return verdict{kind: cutReply, n: 100}
		}
		return verdict{}
	})
	k := c.Consumer(stream, topic, "me", CommitOnPoll(), WithPollMessages(5), WithPollInterval(time.Millisecond))
	var got []uint64
	lost := 0
	for m, err := range k.Messages(within(t, hangLimit)) {
		if err != nil {
			if !errors.Is(err, ErrAutoCommitLost) {
				t.Fatal(err)
			}
			lost++
			continue
		}
		if got = append(got, m.Offset); len(got) == 20 {
			break
		}
	}
	if lost != 1 || !slices.IsSorted(got) || got[0] != 0 || got[19] != 19 {
		t.Fatalf("%d lost, offsets %v", lost, got)
	}
	for _, code := range []wire.ErrorCode{wire.ErrTransientNotCommitted} {
		s.on(func(r *fakeRequest) verdict {
			if r.command == wire.CodePollMessages {
				return verdict{kind: refuse, code: code}
			}
			return verdict{}
		})
		before := s.counted(wire.CodePollMessages)
		_, err := c.Poll(within(t, hangLimit), PollRequest{Stream: stream, Topic: topic, AutoCommit: true})
		if !errors.Is(err, ErrAutoCommitLost) || s.counted(wire.CodePollMessages) != before+1 {
			t.Fatalf("got %v after %d polls", err, s.counted(wire.CodePollMessages)-before)
		}
	}
}

// TestConsumerErrors: errors that pass are handed out and do not end the iteration, but
// a closed client does; the end of the context is none.
func TestConsumerErrors(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	c := s.connect(t)
	fill(t, c, 0, 0, 3)
	s.on(func(r *fakeRequest) verdict {
		if r.command == wire.CodePollMessages && r.n < 2 {
			return verdict{kind: refuse, code: wire.ErrCannotReadFile}
		}
		return verdict{}
	})
	k := c.Consumer(stream, topic, "", WithPollInterval(time.Millisecond))
	errs, messages := 0, 0
	for _, err := range k.Messages(within(t, hangLimit)) {
		if err != nil {
			if !errors.Is(err, wire.ErrCannotReadFile) {
				t.Fatal(err)
			}
			errs++
			continue
		}
		if messages++; messages == 3 {
			break
		}
	}
	if errs != 2 {
		t.Fatalf("%d errors", errs)
	}
	for m, err := range k.Messages(within(t, 20*time.Millisecond)) {
		if err != nil || m.Offset != 2 { // where the loop was left
			t.Fatalf("offset %d, %v", m.Offset, err)
		}
	}
	ended := make(chan error, 1)
	go func() {
		var last error
		for _, err := range k.Messages(context.Background()) {
			last = err
		}
		ended <- last
	}()
	waitFor(t, "an empty poll", func() bool { return s.counted(wire.CodePollMessages) > 5 })
	_ = c.Close()
	if err := <-ended; !errors.Is(err, ErrClosed) {
		t.Fatalf("got %v", err)
	}
	bad := c.Consumer(stream, topic, string(make([]byte, 300)))
	for _, err := range bad.Messages(context.Background()) {
		if err == nil {
			t.Fatal("no error for a bad name")
		}
	}
}

// TestConsumerRecreated: the topic, or its partition, is made anew and is soon longer
// than the old one was. The consumer starts over, and nothing that it handled of the
// old one is stored in the new one.
func TestConsumerRecreated(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name       string
		options    []ConsumerOption
		partition  bool // only the partition is made anew
		untold     bool // the server tells no metadata positions
		stored     int  // in the new topic, at once; -1 = nothing
		messages   int  // of the new topic
		first      int  // of the new topic that is due
		start      int  // of the old topic
		wantStored int
	}{
		{name: "topic", options: []ConsumerOption{CommitManually()}, stored: -1, messages: 15, wantStored: -1},
		{name: "partition", options: []ConsumerOption{CommitManually()}, partition: true, stored: -1, messages: 15, wantStored: -1},
		{name: "commit each", options: []ConsumerOption{CommitEvery(1)}, stored: -1, messages: 15, wantStored: 13},
		{name: "commit at the end", options: []ConsumerOption{CommitEvery(1000)}, stored: -1, messages: 15, wantStored: 13},
		{name: "commit on poll", options: []ConsumerOption{CommitOnPoll()}, stored: -1, messages: 15, wantStored: 14},
		{name: "stored offset", options: []ConsumerOption{CommitManually()}, stored: 3, messages: 15, first: 4, wantStored: 3},
		{name: "start", options: []ConsumerOption{startAt(wire.FromOffset(6)), CommitManually()}, start: 6, stored: -1, messages: 15, first: 6,
			wantStored: -1},
		{name: "partitions", options: []ConsumerOption{WithPartitions(0), CommitManually()}, stored: -1, messages: 15, wantStored: -1},
		{name: "group", options: []ConsumerOption{InGroup(), CommitEvery(1)}, stored: -1, messages: 15, wantStored: 13},
		{name: "the offsets alone tell", options: []ConsumerOption{CommitEvery(1)}, untold: true, stored: -1, messages: 7, wantStored: 5},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newFake(t, 1)
			s.remake(false)
			s.set(func() { s.untold, s.assigned, s.generation = tt.untold, []uint32{0}, 1 })
			c, other := s.connect(t), s.connect(t)
			fill(t, other, 0, 0, 10)
			options := append(tt.options, WithoutPrefetch(), WithPollInterval(time.Microsecond))
			var want, got []string
			for i := tt.start; i < 10; i++ {
				want = append(want, fmt.Sprint(i))
			}
			old := len(want)
			for i := tt.first; i < tt.messages; i++ {
				want = append(want, fmt.Sprint(100+i))
			}
			for m, err := range c.Consumer(stream, topic, "me", options...).Messages(within(t, hangLimit)) {
				if err != nil {
					t.Fatal(err)
				}
				if got = append(got, string(m.Payload)); len(got) == old {
					s.remake(tt.partition)
					if tt.stored >= 0 {
						s.set(func() { s.parts[0].offsets["me"] = uint64(tt.stored) })
					}
					fill(t, other, 0, 100, tt.messages)
				}
				if len(got) == len(want) {
					break
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			if n := storedOffset(s, 0, "me"); n != tt.wantStored {
				t.Errorf("stored %d, want %d", n, tt.wantStored)
			}
		})
	}
	t.Run("left at once", func(t *testing.T) {
		s := newFake(t, 1)
		s.remake(false)
		c, other := s.connect(t), s.connect(t)
		fill(t, other, 0, 0, 10)
		k := c.Consumer(stream, topic, "me", CommitEvery(1000))
		var last Received
		for m := range k.Messages(within(t, hangLimit)) {
			if last = m; m.Offset == 9 {
				s.remake(false)
				fill(t, other, 0, 100, 15)
				break
			}
		}
		if n := storedOffset(s, 0, "me"); n != -1 {
			t.Errorf("stored %d in a topic of which nothing was read", n)
		}
		if err := k.Commit(within(t, hangLimit), last); !errors.Is(err, ErrNotFound) {
			t.Errorf("commit of a message of the old topic: %v", err)
		}
		got := take(t, k, 15)
		if string(got[0].Payload) != "100" {
			t.Errorf("goes on at %q", got[0].Payload)
		}
		if err := k.Commit(within(t, hangLimit), got[14]); err != nil {
			t.Error(err)
		}
	})
}

// TestStoreRecreated: a store whose reply was lost with the connection is not sent
// again into a topic that was made anew meanwhile.
func TestStoreRecreated(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	s.remake(false)
	c := s.connect(t)
	fill(t, c, 0, 0, 10)
	s.on(func(r *fakeRequest) verdict {
		if r.command == wire.CodeStoreConsumerOffset && r.n == 0 {
			s.remake(false)
			return verdict{kind: hangUp}
		}
		return verdict{}
	})
	err := c.StoreConsumerOffset(within(t, hangLimit), wire.SingleConsumer(wire.Name("me")), stream, topic, 0, 5)
	if n := storedOffset(s, 0, "me"); !errors.Is(err, ErrOutcomeUnknown) || n != -1 {
		t.Errorf("%v, stored %d", err, n)
	}
}

// TestConsumerRecreatedCost: polls do not read the topic while metadata stays, and
// do it once when somebody changed some.
func TestConsumerRecreatedCost(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	s.remake(false)
	c := s.connect(t)
	ctx, cancel := context.WithCancel(within(t, hangLimit))
	done := make(chan struct{})
	go func() {
		defer close(done)
		k := c.Consumer(stream, topic, "", WithPollInterval(10*time.Microsecond))
		for _, err := range k.Messages(ctx) {
			t.Error(err)
		}
	}()
	polls := func(n int) {
		n += s.counted(wire.CodePollMessages)
		waitFor(t, "polls", func() bool { return s.counted(wire.CodePollMessages) >= n })
	}
	polls(10)
	before := s.counted(wire.CodeGetTopic)
	polls(100)
	if n := s.counted(wire.CodeGetTopic); n != before {
		t.Errorf("the topic was read %d times", n-before)
	}
	s.set(func() { s.commit++ })
	polls(100)
	if n := s.counted(wire.CodeGetTopic); n != before+1 {
		t.Errorf("after a change the topic was read %d times", n-before)
	}
	cancel()
	<-done
}

// lateContext ends later than its deadline says, as one does whose timer is late.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

// TestConsumerDeadline: a commit that gives up at the deadline of the iteration,
// before its context has ended, is no error.
func TestConsumerDeadline(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, testConsumerDeadline)
}

func testConsumerDeadline(t *testing.T) {
	s := newFake(t, 1)
	c := s.connect(t)
	fill(t, c, 0, 0, 10)
	answer := make(chan struct{})
	s.on(func(r *fakeRequest) verdict {
		if r.command == wire.CodeStoreConsumerOffset {
			return verdict{kind: after, wait: answer}
		}
		return verdict{}
	})
	k := c.Consumer(stream, topic, "me", CommitEvery(1))
	deadline := time.Now().Add(50 * time.Millisecond)
	time.AfterFunc(100*time.Millisecond, func() { close(answer) })
	for m, err := range k.Messages(lateContext{within(t, hangLimit), deadline}) {
		if err != nil || m.Offset > 0 {
			t.Errorf("offset %d, %v", m.Offset, err)
			break
		}
	}
	if late := time.Since(deadline); late > 4*time.Second {
		t.Errorf("the iteration ended %v after its deadline", late)
	}
}

// TestSlowPartition: a partition that does not answer, to polls, to stores or to the question for its place, does not hold
// the others up, and nothing of it is left out or comes twice.
func TestSlowPartition(t *testing.T) {
	t.Parallel()
	for _, command := range []wire.Code{wire.CodePollMessages, wire.CodeStoreConsumerOffset, wire.CodeGetConsumerOffset} {
		t.Run(command.String(), func(t *testing.T) {
			s := newFake(t, 3)
			c := s.connect(t)
			for p := range uint32(3) {
				fill(t, c, p, 0, 40)
			}
			answer := make(chan struct{})
			s.on(func(r *fakeRequest) verdict {
				var asked wire.GetConsumerOffset // with which the other two begin
				if r.command == command && asked.Decode(r.body) == nil && asked.Partition.ID == 0 {
					return verdict{kind: after, wait: answer}
				}
				return verdict{}
			})
			k := c.Consumer(stream, topic, "me", CommitBatch(), WithPollMessages(7), WithPollInterval(time.Millisecond))
			var next [3]uint64
			for m, err := range k.Messages(within(t, hangLimit)) {
				if err != nil || m.Offset != next[m.Partition] {
					t.Fatalf("message %d of partition %d, want %d: %v", m.Offset, m.Partition, next[m.Partition], err)
				}
				next[m.Partition]++
				if m.Partition != 0 && next[1]+next[2] == 80 {
					if next[0] > 7 {
						t.Errorf("%d messages of the partition that does not answer", next[0])
					}
					close(answer)
				}
				if next == [3]uint64{40, 40, 40} {
					break
				}
			}
			if next != [3]uint64{40, 40, 40} {
				t.Errorf("got %v", next)
			}
		})
	}
}

// TestConsumerGroup: join, assignment, rebalance, refused polls, lost membership.
func TestConsumerGroup(t *testing.T) {
	t.Parallel()
	s := newFake(t, 4)
	c := s.connect(t, With(func(o *Options) { o.HeartbeatInterval = 20 * time.Millisecond }))
	for p := range uint32(4) {
		fill(t, c, p, 0, 10)
	}
	s.set(func() { s.assigned, s.generation = []uint32{0, 2}, 1 })
	k := c.Consumer(stream, topic, "g", InGroup(), CommitEvery(1), WithPollInterval(time.Millisecond), WithPollMessages(5))
	per := map[uint32]int{}
	phase := 0
	for m, err := range k.Messages(within(t, hangLimit)) {
		if err != nil {
			t.Fatal(err)
		}
		if int(m.Offset) != per[m.Partition] {
			t.Fatalf("partition %d: offset %d, want %d", m.Partition, m.Offset, per[m.Partition])
		}
		per[m.Partition]++
		switch {
		case phase == 0 && per[0] == 10 && per[2] == 10:
			phase = 1 // partition 2 goes, 3 comes
			s.set(func() { s.assigned, s.generation = []uint32{0, 3}, 2 })
		case phase == 1 && per[3] == 10:
			phase = 2 // the session is lost, with the membership: join again
			s.set(func() { s.assigned, s.generation = []uint32{1}, 3; s.members = map[wire.U128]bool{} })
			s.kill()
		case phase == 2 && per[1] == 10:
			phase = 3
		}
		if phase == 3 {
			break
		}
	}
	if phase != 3 || per[0] != 10 || per[1] != 10 || per[2] != 10 || per[3] != 10 {
		t.Fatalf("phase %d, messages %v", phase, per)
	}
	if n := s.counted(wire.CodeJoinConsumerGroup); n < 2 {
		t.Fatalf("%d joins", n)
	}
	if err := k.Close(within(t, hangLimit)); err != nil {
		t.Fatal(err)
	}
	if n := s.counted(wire.CodeLeaveConsumerGroup); n != 1 {
		t.Fatalf("%d leaves", n)
	}
}

// TestCloseWhileJoining: a consumer that is closed before it hears that it has joined leaves the group all the same. Its client goes on,
// and would hold partitions that nobody reads.
func TestCloseWhileJoining(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	c := s.connect(t)
	answer := make(chan struct{})
	s.on(func(r *fakeRequest) verdict {
		if r.command == wire.CodeJoinConsumerGroup {
			return verdict{kind: after, wait: answer}
		}
		return verdict{}
	})
	k := c.Consumer(stream, topic, "g", InGroup())
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range k.Messages(ctx) {
		}
	}()
	waitFor(t, "the join", func() bool { return s.counted(wire.CodeJoinConsumerGroup) == 1 })
	cancel()
	<-done
	time.AfterFunc(50*time.Millisecond, func() { close(answer) })
	if err := k.Close(within(t, hangLimit)); err != nil {
		t.Error(err)
	}
	if n := s.counted(wire.CodeLeaveConsumerGroup); n != 1 {
		t.Errorf("%d leaves", n)
	}
}

// TestGivenUpTwice: a partition that is found to go while it is being given up is not given away before its place is stored.
func TestGivenUpTwice(t *testing.T) {
	t.Parallel()
	s := newFake(t, 2)
	c := s.connect(t)
	fill(t, c, 0, 0, 10)
	fill(t, c, 1, 0, 10)
	s.set(func() { s.assigned, s.generation = []uint32{0, 1}, 1 })
	k := c.Consumer(stream, topic, "g", InGroup(), CommitInterval(time.Hour), WithPollInterval(time.Millisecond), WithPollMessages(2))
	asked, answer, through := make(chan struct{}), make(chan struct{}), make(chan bool, 10)
	storing := sync.OnceFunc(func() { close(asked) })
	var stored atomic.Bool
	handled := false
	for m, err := range k.Messages(within(t, hangLimit)) {
		if err != nil {
			t.Fatal(err)
		}
		if m.Partition == 1 || !handled {
			handled = handled || m.Partition == 1
			continue
		}
		s.on(func(r *fakeRequest) verdict {
			var q wire.PollMessages
			switch {
			case r.Operation == wire.OpStoreConsumerOffset:
				storing()
				return verdict{kind: after, wait: answer}
			case r.command == wire.CodePollMessages && q.Decode(r.body) == nil && q.Count == 0:
				through <- stored.Load()
			}
			return verdict{}
		})
		s.set(func() { s.assigned, s.generation = []uint32{0}, 2 })
		k.assign([]uint32{0}, nil, false)
		<-asked
		k.assign([]uint32{0}, []uint32{0, 1}, false)
		time.AfterFunc(50*time.Millisecond, func() { stored.Store(true); close(answer) })
		if !<-through {
			t.Error("the partition was given away before its place was stored")
		}
		break
	}
}

// TestComesBackWhileGivenUp: a partition that comes back before this member has stored how far it was is read on from there.
func TestComesBackWhileGivenUp(t *testing.T) {
	t.Parallel()
	s := newFake(t, 2)
	c := s.connect(t)
	fill(t, c, 0, 0, 1)
	fill(t, c, 1, 0, 10)
	s.set(func() { s.assigned, s.generation = []uint32{1}, 1 })
	k := c.Consumer(stream, topic, "g", InGroup(), CommitInterval(time.Hour), WithPollInterval(time.Millisecond), WithPollMessages(5))
	asked, answer := make(chan struct{}, 1), make(chan struct{})
	change := func(partitions ...uint32) {
		s.set(func() { s.assigned, s.generation = partitions, s.generation+1 })
		k.group.look()
	}
	next := uint64(0)
	for m, err := range k.Messages(within(t, hangLimit)) {
		if err != nil {
			t.Fatal(err)
		}
		if m.Partition == 0 { // the one before is handled
			<-asked
			change(0, 1)
			time.AfterFunc(50*time.Millisecond, func() { close(answer) })
			continue
		}
		if m.Offset != next {
			t.Fatalf("got message %d, want %d", m.Offset, next)
		}
		if next++; next == 5 {
			s.on(func(r *fakeRequest) verdict {
				if r.Operation != wire.OpStoreConsumerOffset {
					return verdict{}
				}
				select {
				case asked <- struct{}{}:
				default:
				}
				return verdict{kind: after, wait: answer}
			})
			change(0)
			// Until then what was fetched ahead is handed out.
			waitFor(t, "the partition to go", func() bool {
				k.mu.Lock()
				defer k.mu.Unlock()
				return k.leaving[1] != nil
			})
		}
		if next == 10 {
			return
		}
	}
	t.Errorf("got %d messages, want 10", next)
}

// TestSeekInGroup: a member goes on where it was told to, not behind what is stored.
func TestSeekInGroup(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	c := s.connect(t)
	fill(t, c, 0, 0, 20)
	s.set(func() { s.assigned, s.generation, s.parts[0].offsets["g"] = []uint32{0}, 1, 11 })
	k := c.Consumer(stream, topic, "g", InGroup())
	for _, want := range []uint64{3, 15, 1} {
		k.Seek(0, want)
		if got := take(t, k, 2); got[0].Offset != want {
			t.Errorf("starts at %d, want %d", got[0].Offset, want)
		}
	}
}

// TestPartitionCameBack: a partition was another member's between two looks at the assignment. What that one has handled is not handed out
// again, and its place is not stored over.
func TestPartitionCameBack(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	c := s.connect(t)
	fill(t, c, 0, 0, 20)
	s.set(func() { s.assigned, s.generation = []uint32{0}, 1 })
	k := c.Consumer(stream, topic, "g", InGroup(), WithoutPrefetch(), WithPollMessages(5), WithPollInterval(time.Millisecond))
	var got []uint64
	var late Received
	for m, err := range k.Messages(within(t, hangLimit)) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, m.Offset)
		switch m.Offset {
		case 4:
			late = m.Clone()
			s.set(func() {
				s.generation += 2
				s.commit++
				s.parts[0].offsets["g"] = 15
			})
		case 16:
			if err := k.Commit(t.Context(), late); err != nil {
				t.Error(err)
			}
			if at := storedOffset(s, 0, "g"); at < 15 {
				t.Errorf("%d is stored over 15", at)
			}
		}
		if m.Offset == 19 {
			break
		}
	}
	if want := []uint64{0, 1, 2, 3, 4, 16, 17, 18, 19}; !slices.Equal(got, want) {
		t.Errorf("got %d, want %d", got, want)
	}
}

// TestLastCommitOfTheOwnerBefore: it is stored after this member has read the offset, and before its first poll is let in.
func TestLastCommitOfTheOwnerBefore(t *testing.T) {
	t.Parallel()
	for _, before := range []map[string]uint64{{}, {"g": 3}} {
		s := newFake(t, 1)
		c := s.connect(t)
		fill(t, c, 0, 0, 20)
		s.set(func() { s.assigned, s.generation, s.parts[0].offsets = []uint32{0}, 1, before })
		polls, stored := make(chan struct{}), make(chan struct{})
		polling := sync.OnceFunc(func() { close(polls) })
		s.on(func(r *fakeRequest) verdict {
			if r.command != wire.CodePollMessages {
				return verdict{}
			}
			polling()
			return verdict{kind: after, wait: stored}
		})
		go func() {
			<-polls
			s.set(func() { s.parts[0].offsets["g"] = 15 })
			close(stored)
		}()
		var got []uint64
		for m, err := range c.Consumer(stream, topic, "g", InGroup()).Messages(within(t, hangLimit)) {
			if err != nil {
				t.Fatal(err)
			}
			if got = append(got, m.Offset); m.Offset == 19 {
				break
			}
		}
		if want := []uint64{16, 17, 18, 19}; !slices.Equal(got, want) {
			t.Errorf("got %d, want %d", got, want)
		}
	}
}

// TestCommitNamesItsGeneration: a commit says in which generation its message came, whatever the member has heard since; Iggy's server
// is not told.
func TestCommitNamesItsGeneration(t *testing.T) {
	t.Parallel()
	for whippet, want := range map[bool][]uint64{true: {7, 8}, false: {0, 0}} {
		s := newFake(t, 1)
		s.set(func() { s.whippet, s.assigned, s.generation = whippet, []uint32{0}, 7 })
		c := s.connect(t)
		fill(t, c, 0, 0, 2)
		k := c.Consumer(stream, topic, "g", InGroup(), CommitManually(), WithPollInterval(time.Millisecond))
		named := make(chan uint64, 2)
		s.on(func(r *fakeRequest) verdict {
			if q := new(wire.StoreConsumerOffset); r.command == q.Code() && q.Decode(r.body) == nil {
				named <- q.Generation
			}
			return verdict{}
		})
		for m, err := range k.Messages(within(t, hangLimit)) {
			if err != nil {
				t.Fatal(err)
			}
			s.set(func() { s.generation = 8 })
			waitFor(t, "the member has heard of it", func() bool { return k.group.followed.Load() == 8 })
			if err := k.Commit(t.Context(), m); err != nil {
				t.Fatal(err)
			}
			if got := <-named; got != want[m.Offset] {
				t.Errorf("Whippet: %t; the commit of %d names generation %d, want %d", whippet, m.Offset, got, want[m.Offset])
			}
			if m.Offset == 1 {
				break
			}
		}
	}
}

// TestStoppedMember: a process that was stopped for a while hands out nothing that it had polled before it knows that the
// partitions are still its own, and then leaves nothing out.
func TestStoppedMember(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	c := s.connect(t)
	fill(t, c, 0, 0, 20)
	s.set(func() { s.assigned, s.generation = []uint32{0}, 1 })
	k := c.Consumer(stream, topic, "g", InGroup(), WithPollInterval(time.Millisecond))
	answer, answered := make(chan struct{}), false
	next := uint64(0)
	for m, err := range k.Messages(within(t, hangLimit)) {
		if err != nil || m.Offset != next {
			t.Fatalf("message %d, want %d: %v", m.Offset, next, err)
		}
		next++
		switch m.Offset {
		case 5:
			s.on(func(r *fakeRequest) verdict {
				if r.command == wire.CodeSyncConsumerGroup {
					return verdict{kind: after, wait: answer}
				}
				return verdict{}
			})
			asked := s.counted(wire.CodeSyncConsumerGroup)
			waitFor(t, "the question for the partitions", func() bool { return s.counted(wire.CodeSyncConsumerGroup) > asked })
			k.group.asked.Store(time.Now().Add(-groupTrust).UnixNano())
			time.AfterFunc(50*time.Millisecond, func() { s.set(func() { answered = true }); close(answer) })
		case 6:
			s.set(func() {
				if !answered {
					t.Error("handed out before the answer")
				}
			})
		}
		if next == 20 {
			break
		}
	}
}

// TestConsumerGroupUnavailable: a server that has no groups says so.
func TestConsumerGroupUnavailable(t *testing.T) {
	t.Parallel()
	s := newFake(t, 1)
	c := s.connect(t)
	s.on(func(r *fakeRequest) verdict {
		if r.command == wire.CodeJoinConsumerGroup {
			return verdict{kind: refuse, code: wire.ErrFeatureUnavailable}
		}
		return verdict{}
	})
	for _, err := range c.Consumer(stream, topic, "g", InGroup()).Messages(within(t, hangLimit)) {
		if !errors.Is(err, wire.ErrFeatureUnavailable) {
			t.Fatalf("got %v", err)
		}
		break
	}
}

// TestConsumerAllocations: with views a message costs no allocation.
func TestConsumerAllocations(t *testing.T) {
	s := newFake(t, 1)
	c := s.connect(t)
	ctx := within(t, hangLimit)
	p := c.Producer(stream, topic, WithLinger(time.Hour))
	for range 20_000 {
		if err := p.Enqueue(ctx, text("0123456789"), nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := p.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	polled, err := c.Poll(ctx, PollRequest{Stream: stream, Topic: topic, Strategy: wire.FromFirst(), Count: 10_000})
	if err != nil {
		t.Fatal(err)
	}
	n := testalloc.PerRun(t, 10, func() {
		for m := range polled.Messages() {
			_ = m.Payload
		}
	})
	if n > 4 {
		t.Errorf("%v allocations to walk %d messages", n, polled.Count)
	}
}

// TestReleasedReplyIsUsedAgain: memory that a caller gave back serves the next polls.
func TestReleasedReplyIsUsedAgain(t *testing.T) {
	c := newFake(t, 1).connect(t)
	ctx := within(t, hangLimit)
	if _, err := c.Send(ctx, stream, topic, wire.Balanced(), text("0123456789")); err != nil {
		t.Fatal(err)
	}
	const polls = 50
	places := map[*byte]struct{}{} // which holds them, so that no place can be another reply's later
	for range polls {
		polled, err := c.Poll(ctx, PollRequest{Stream: stream, Topic: topic, Strategy: wire.FromFirst()})
		if err != nil {
			t.Fatal(err)
		}
		for m := range polled.Messages() {
			places[&m.Payload[0]] = struct{}{}
		}
		polled.Release()
	}
	if len(places) == 0 || len(places) == polls {
		t.Errorf("%d polls used %d places", polls, len(places))
	}
}

func TestSlowHandlerCommitsAtTheInterval(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := newFake(t, 1)
		c := s.connect(t)
		fill(t, c, 0, 0, 20)
		for m, err := range c.Consumer(stream, topic, "me").Messages(within(t, hangLimit)) {
			if err != nil {
				t.Fatal(err)
			}
			if m.Offset == 10 {
				if got := storedOffset(s, 0, "me"); got < 7 {
					t.Errorf("offset %d is committed", got)
				}
				break
			}
			time.Sleep(DefaultCommitInterval / 2)
		}
	})
}

// The new messages arrive while the consumer waits beyond the end, or before it has reconnected.
func TestConsumerGoesBackAfterTheLogLostItsEnd(t *testing.T) {
	for _, tt := range []struct {
		pause time.Duration
		mode  ConsumerOption
	}{{0, WithoutPrefetch()}, {time.Second, WithoutPrefetch()}, {0, InGroup()}, {10 * time.Second, InGroup()}} {
		virtualtime.Test(t, func(t *testing.T) {
			s := newFake(t, 1)
			s.set(func() { s.assigned, s.generation = []uint32{0}, 1 })
			c, writer := s.connect(t), s.connect(t)
			fill(t, c, 0, 0, 4)
			fill(t, c, 0, 4, 4)
			var got []string
			var writing sync.WaitGroup
			for m, err := range c.Consumer(stream, topic, "me", tt.mode, WithoutPrefetch()).Messages(within(t, hangLimit)) {
				if err != nil {
					t.Fatal(err)
				}
				if got = append(got, string(m.Payload)); string(m.Payload) == "15" {
					break
				} else if len(got) == 8 {
					time.Sleep(time.Second)
					s.set(func() {
						s.parts[0].log, s.parts[0].offsets["me"] = s.parts[0].log[:4], 3
						clear(s.members)
					})
					s.kill()
					writing.Go(func() {
						time.Sleep(tt.pause)
						fill(t, writer, 0, 10, 6)
					})
					if tt.pause == 0 {
						writing.Wait()
					}
				}
			}
			writing.Wait()
			if want := "[0 1 2 3 4 5 6 7 10 11 12 13 14 15]"; fmt.Sprint(got) != want {
				t.Errorf("after %v: got %v, want %s", tt.pause, got, want)
			}
		})
	}
}

func TestClockStepIsToldFromARewrite(t *testing.T) {
	message := func(offset, timestamp uint64) *Received {
		var m Received
		m.Offset = offset
		m.Timestamp = timestamp
		return &m
	}
	last, newer := lastRead{offset: 25, timestamp: 100}, message(10, 200)
	for name, tt := range map[string]struct {
		later *Received
		want  bool
	}{
		"unchanged":               {message(25, 100), true},
		"rewritten":               {message(25, 210), false},
		"rewritten after a step":  {message(25, 150), false},
		"compacted after a step":  {message(27, 110), true},
		"rewritten and compacted": {message(27, 210), false},
	} {
		if got := last.survives(tt.later, newer); got != tt.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestMemberOutlivesADeletedPartitionOfItsAssignment(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := newFake(t, 2)
		s.set(func() { s.assigned, s.generation = []uint32{0, 1}, 1 })
		s.on(func(r *fakeRequest) verdict {
			if q := new(wire.PollMessages); r.command == wire.CodePollMessages && q.Decode(r.body) == nil && q.Partition.ID == 1 {
				return verdict{kind: refuse, code: wire.ErrPartitionNotFound}
			}
			return verdict{}
		})
		c := s.connect(t)
		var writing sync.WaitGroup
		defer writing.Wait()
		writing.Go(func() {
			time.Sleep(time.Second)
			fill(t, c, 0, 0, 1)
		})
		take(t, c.Consumer(stream, topic, "me", InGroup()), 1)
	})
}
