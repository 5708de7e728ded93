package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestWrongPassword(t *testing.T) {
	t.Parallel()
	s := whippettest.Start(t)
	_, err := client.Connect(context.Background(), "iggy://iggy:wrong@"+s.Addr())
	if !errors.Is(err, client.ErrUnauthorized) || errors.Is(err, client.ErrUnavailable) || !strings.Contains(err.Error(), s.Addr()) {
		t.Fatalf("got %v", err)
	}
}

// TestNoTopic: producers and consumers of a topic that does not exist are told so, once.
func TestNoTopic(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t).Addr(), 1)
	ctx := timeout(t, 20*time.Second)
	if _, err := c.Producer(streamName, "none").Send(ctx, client.Message{Payload: []byte("x")}); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("send: %v", err)
	}
	errs := 0
	for _, err := range c.Consumer(streamName, "none", "me").Messages(ctx) {
		if errs++; !errors.Is(err, client.ErrNotFound) {
			t.Errorf("consume: %v", err)
		}
	}
	if errs != 1 || ctx.Err() != nil {
		t.Errorf("%d errors, %v", errs, ctx.Err())
	}
}

// TestTopicDeleted: the loop of a consumer whose topic is deleted ends.
func TestTopicDeleted(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t).Addr(), 3)
	ctx := timeout(t, 20*time.Second)
	if _, err := c.Send(ctx, streamName, topicName, wire.PartitionID(1), client.Message{Payload: []byte("x")}); err != nil {
		t.Fatal(err)
	}
	var errs []error
	for _, err := range c.Consumer(streamName, topicName, "me").Messages(ctx) {
		if err != nil {
			errs = append(errs, err)
		} else if err := c.DeleteTopic(ctx, streamName, topicName); err != nil {
			t.Fatal(err)
		}
	}
	// The place that was not stored yet may be told about first.
	if len(errs) == 0 || len(errs) > 2 || !errors.Is(errs[len(errs)-1], client.ErrNotFound) || ctx.Err() != nil {
		t.Errorf("%v, %v", errs, ctx.Err())
	}
}

// TestPlaceIsKept: consumers of one name go on where the last one stopped, also over a
// restart of the server under a loop that waits, which is no error to it.
func TestPlaceIsKept(t *testing.T) {
	t.Parallel()
	s := whippettest.Start(t)
	c := connect(t, s.Addr(), 1, client.WithReconnect(client.Reconnect{Interval: 20 * time.Millisecond}))
	ctx := timeout(t, 30*time.Second)
	p := c.Producer(streamName, topicName)
	next := 0
	for range 3 {
		for i := range 10 {
			if err := p.Enqueue(ctx, client.Message{Payload: fmt.Append(nil, next+i)}, nil); err != nil {
				t.Fatal(err)
			}
		}
		if err := p.Flush(ctx); err != nil {
			t.Fatal(err)
		}
		run, stop := context.WithCancel(ctx)
		for m, err := range c.Consumer(streamName, topicName, "billing").Messages(run) {
			if err != nil || string(m.Payload) != fmt.Sprint(next) {
				t.Fatalf("want %d, got %q %v", next, m.Payload, err)
			}
			if next++; next%10 == 5 {
				s.Restart()
			} else if next%10 == 0 {
				stop()
			}
		}
		stop()
	}
	if next != 30 {
		t.Errorf("%d messages", next)
	}
}

// TestEnsureTopic: many that start at once all get the one topic.
func TestEnsureTopic(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t).Addr(), 1)
	ctx := timeout(t, 20*time.Second)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			d, err := c.EnsureTopic(ctx, "new", "topic", client.TopicConfig{Partitions: 4, Expiry: time.Hour, MaxSize: 2 << 30, Persisted: true})
			if err != nil || d.PartitionsCount != 4 || d.MessageExpiry != 3_600_000_000 || d.MaxTopicSize != 2<<30 {
				t.Errorf("%+v, %v", d, err)
			}
		})
	}
	wg.Wait()
	if d, err := c.EnsureTopic(ctx, "new", "topic", client.TopicConfig{Partitions: 9}); err != nil || d.PartitionsCount != 4 {
		t.Errorf("%+v, %v", d, err)
	}
}

func TestSetWriteCaching(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t).Addr(), 1)
	ctx := timeout(t, 20*time.Second)
	d, err := c.EnsureTopic(ctx, "new", "topic", client.TopicConfig{WriteCaching: true})
	if err != nil || d.Durability() != wire.DurabilityReplicated {
		t.Fatalf("%+v, %v", d, err)
	}
	for _, on := range []bool{false, true} {
		if err := c.SetWriteCaching(ctx, "new", "topic", on); err != nil {
			t.Fatal(err)
		}
		_, err := c.EnsureTopic(ctx, "new", "topic", client.TopicConfig{Persisted: true})
		if on && !errors.Is(err, client.ErrNotPersisted) || !on && err != nil {
			t.Errorf("with write caching %t: %v", on, err)
		}
	}
}

// lines is a log that may be written by several goroutines.
type lines struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

// TestWithLogger: the log tells about a server that goes and comes back.
func TestWithLogger(t *testing.T) {
	t.Parallel()
	s := whippettest.Start(t)
	log := new(lines)
	c := connect(t, s.Addr(), 1, client.WithLogger(slog.New(slog.NewTextHandler(log, nil))))
	s.Restart()
	if _, err := c.Streams(timeout(t, 20*time.Second)); err != nil {
		t.Fatal(err)
	}
	_ = c.Close()
	if n, m := strings.Count(log.b.String(), "msg=connected"), strings.Count(log.b.String(), `msg="connection lost"`); n != 2 || m != 1 {
		t.Errorf("%d connected, %d lost:\n%s", n, m, log.b.String())
	}
}

// TestBadNames: a name that cannot be one is said to be that, in commands as well as in producers and consumers.
func TestBadNames(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t).Addr(), 1)
	ctx := timeout(t, 20*time.Second)
	for _, name := range []string{"", strings.Repeat("x", 256)} {
		_, create := c.CreateStream(ctx, name)
		_, read := c.Stream(ctx, name)
		_, send := c.Producer(name, topicName).Send(ctx, client.Message{Payload: []byte("x")})
		for what, err := range map[string]error{"create": create, "read": read, "rename": c.UpdateStream(ctx, streamName, name), "send": send} {
			if !errors.Is(err, wire.ErrInvalidCommand) || !strings.Contains(err.Error(), "name must be 1-255 bytes") {
				t.Errorf("%s %q: %v", what, name, err)
			}
		}
	}
}

// TestRenamedUser: a client whose own user gets another name signs in with that after its connection is lost.
func TestRenamedUser(t *testing.T) {
	t.Parallel()
	s := whippettest.Start(t)
	b := new(breaker)
	c := connect(t, s.Addr(), 1, client.WithDialer(b), client.WithReconnect(client.Reconnect{Interval: 5 * time.Millisecond}))
	ctx := timeout(t, 20*time.Second)
	name := "renamed"
	if err := c.UpdateUser(ctx, whippettest.Username, &name, nil); err != nil {
		t.Fatal(err)
	}
	b.cut()
	if _, err := c.Streams(ctx); err != nil {
		t.Error(err)
	}
}

// TestGroupOffsetOfNoMember: who may not store an offset of a group is told how to.
func TestGroupOffsetOfNoMember(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t).Addr(), 1)
	ctx := timeout(t, 20*time.Second)
	if _, err := c.CreateConsumerGroup(ctx, streamName, topicName, "g"); err != nil {
		t.Fatal(err)
	}
	err := c.StoreConsumerOffset(ctx, wire.GroupConsumer(wire.Name("g")), streamName, topicName, 0, 0)
	if !errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned) || !strings.Contains(err.Error(), "join the group") {
		t.Errorf("got %v", err)
	}
}

// TestDeadLetter: a message that fails again and again goes to the dead letters with what is known of it, and its place is stored only
// then.
func TestDeadLetter(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t).Addr(), 1)
	ctx := timeout(t, 20*time.Second)
	for _, text := range []string{"good", "poison", "good"} {
		m := client.Message{Payload: []byte(text), Headers: wire.Headers{wire.Header("own", wire.StringValue("kept"))}}
		if _, err := c.Send(ctx, streamName, topicName, wire.PartitionID(0), m); err != nil {
			t.Fatal(err)
		}
	}
	stored := func() uint64 {
		o, err := c.ConsumerOffset(ctx, wire.SingleConsumer(wire.Name("me")), streamName, topicName, 0)
		if err != nil {
			t.Fatal(err)
		}
		return o.StoredOffset
	}
	consume := func(deleteTopic bool) (attempts int, last error) {
		if _, err := c.EnsureTopic(ctx, streamName, "dead", client.TopicConfig{}); err != nil {
			t.Fatal(err)
		}
		k := c.Consumer(streamName, topicName, "me", client.CommitEvery(1), client.WithDeadLetter(streamName, "dead", 3),
			client.WithRetryPause(time.Millisecond, time.Millisecond))
		for m, err := range k.Messages(ctx) {
			if last = err; err != nil {
				continue
			}
			if m.Offset == 0 && deleteTopic {
				if err := c.DeleteTopic(ctx, streamName, "dead"); err != nil {
					t.Fatal(err)
				}
			}
			if m.Offset == 2 {
				break
			}
			if string(m.Payload) == "poison" {
				attempts++
				k.Retry(m, errors.New("cannot swallow "+strings.Repeat("ü", 200)))
			}
		}
		return attempts, last
	}
	if n, err := consume(true); n != 3 || !errors.Is(err, client.ErrNotFound) || stored() != 0 {
		t.Errorf("without the topic: %d attempts, %v, stored %d", n, err, stored())
	}
	if n, err := consume(false); n != 3 || err != nil || stored() != 1 {
		t.Errorf("%d attempts, %v, stored %d", n, err, stored())
	}
	p, err := c.Poll(ctx, client.PollRequest{Stream: streamName, Topic: "dead", Strategy: wire.FromFirst()})
	if err != nil || p.Count != 1 {
		t.Fatalf("%d dead letters, %v", p.Count, err)
	}
	for m := range p.Messages() {
		headers, err := m.Headers()
		if err != nil || string(m.Payload) != "poison" {
			t.Fatalf("%q %v", m.Payload, err)
		}
		for key, want := range map[string]wire.Value{
			"own": wire.StringValue("kept"), "dead-letter-stream": wire.StringValue(streamName), "dead-letter-topic": wire.StringValue(topicName),
			"dead-letter-partition": wire.Uint32Value(0), "dead-letter-offset": wire.Uint64Value(1), "dead-letter-attempts": wire.Uint32Value(3),
			"dead-letter-error": wire.StringValue("cannot swallow " + strings.Repeat("ü", 120)),
		} {
			if got, _ := headers.Get(key); got.Kind != want.Kind || string(got.Data) != string(want.Data) {
				t.Errorf("%s: %v, want %v", key, got, want)
			}
		}
	}
}
