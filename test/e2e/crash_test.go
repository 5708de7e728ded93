package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// roundsVariable overrides the number of kills.
const roundsVariable = "WHIPPET_CRASH_ROUNDS"

const (
	partitions  = 3
	producers   = 3
	outstanding = 64 // messages of one producer without an outcome
)

// fullLoad lets the producers saturate the machine, which the gate shares with other tests.
var fullLoad = os.Getenv("WHIPPET_SLOW") == "1" || os.Getenv(roundsVariable) != ""

func number(t *testing.T, variable string, otherwise uint64) uint64 {
	s := os.Getenv(variable)
	if s == "" {
		return otherwise
	}
	v, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	return v
}

// loadedTopic is one topic under load with its history.
type loadedTopic struct {
	name string
	mu   sync.Mutex
	h    history // guarded by mu
	errs []error // guarded by mu: outcomes that should not be
}

func (o *loadedTopic) fail(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.errs = append(o.errs, err)
}

func (o *loadedTopic) confirmed() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.h.confirmed)
}

const stream = "crash"

func connect(t *testing.T, n *harness.Node) *client.Client {
	t.Helper()
	// A kill and a restart take about a second; whatever takes longer than this is a failure.
	url := fmt.Sprintf("iggy://%s:%s@%s", harness.Username, harness.Password, n.Addr())
	c, err := client.Connect(t.Context(), url, client.WithRequestTimeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// TestKillLoop kills a node again and again, while clients produce, consume, store offsets and create topics. What was acknowledged must
// be there once, at its offset and in the order of the calls. What a consumer has seen never changes. A request that a kill interrupts gets
// its true outcome, because the client repeats it under the same identity.
//
// Only the process dies, so written bytes survive. Power failures are tested on a simulated disk.
func TestKillLoop(t *testing.T) {
	if testing.Short() {
		t.Skip("kills a real process for about twenty seconds")
	}
	t.Parallel()
	rounds := number(t, roundsVariable, 6)
	seed := testseed.Get(t)
	random := rand.New(rand.NewPCG(seed, 0))

	n := harness.New(t, harness.Options{Set: map[string]string{"logging.level": `"info"`}}).Node(0)
	start := func() time.Duration {
		began := time.Now()
		must(t, n.Start())
		must(t, n.WaitReady(t.Context(), 30*time.Second))
		return time.Since(began)
	}
	admin := connect(t, n)
	if _, err := admin.CreateStream(t.Context(), "crash"); err != nil {
		t.Fatal(err)
	}
	var topics []*loadedTopic
	for _, durability := range []string{"replicated", "persisted"} {
		o := &loadedTopic{name: durability}
		for range partitions {
			o.h.seen = append(o.h.seen, map[uint64]message{})
		}
		_, err := admin.CreateTopic(t.Context(), stream, durability, client.TopicConfig{Partitions: partitions, Options: wire.Options{
			{Key: wire.OptDurability, Value: wire.StringValue(durability)},
			{Key: wire.OptSegmentSize, Value: wire.Uint64Value(1 << 20)}, // the smallest: segments roll during the run
		}})
		if err != nil {
			t.Fatal(err)
		}
		topics = append(topics, o)
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var load sync.WaitGroup
	var created []string
	var offsets offsetLog
	for _, o := range topics {
		for i := range producers {
			c := connect(t, n)
			load.Go(func() { o.produce(ctx, c, uint32(i)) })
		}
		c := connect(t, n)
		load.Go(func() { o.consume(ctx, c) })
	}
	storing, making := connect(t, n), connect(t, n)
	if err := making.UpdateStream(ctx, stream, stream); err != nil { // a crash during a session's first change leaves its outcome unknown
		t.Fatal(err)
	}
	load.Go(func() { offsets.run(ctx, storing, topics[0]) })
	load.Go(func() { created = makeTopics(ctx, making, topics[0]) })

	var slowest time.Duration
	for range rounds {
		clock.Sleep(ctx, time.Duration(150+random.IntN(700))*time.Millisecond)
		must(t, n.Kill())
		if random.IntN(3) == 0 {
			// Again while it recovers.
			must(t, n.Start())
			clock.Sleep(ctx, time.Duration(random.IntN(120))*time.Millisecond)
			must(t, n.Kill())
		}
		slowest = max(slowest, start())
	}
	clock.Sleep(ctx, 300*time.Millisecond)
	testwait.Slow.For(t, "enough messages, a topic and an offset", func() bool {
		_, noTopic := admin.Topic(ctx, stream, "made-0")
		stored, noOffset := admin.ConsumerOffset(ctx, offsetConsumer, stream, topics[0].name, 0)
		return noTopic == nil && noOffset == nil && stored.StoredOffset > 0 && min(topics[0].confirmed(), topics[1].confirmed()) >= int(rounds)*10
	})
	stop()
	load.Wait()
	t.Logf("%d kills, slowest restart %v", rounds, slowest)

	verify := func(when string) {
		c := connect(t, n)
		for _, o := range topics {
			logs := o.read(t, c)
			if err := o.h.check(logs); err != nil {
				t.Errorf("%s, topic %s: %v", when, o.name, err)
			}
		}
		offsets.verify(t, c, topics[0].name)
		for _, name := range created {
			if _, err := c.Topic(t.Context(), stream, name); err != nil {
				t.Errorf("%s: created topic %s: %v", when, name, err)
			}
		}
	}
	verify("after the last kill")
	must(t, n.Stop(t.Context()))
	start()
	verify("after an orderly restart")

	for _, o := range topics {
		t.Logf("topic %s: %d confirmed, %d unknown, %d other failures", o.name, len(o.h.confirmed), len(o.h.unknown), len(o.errs))
		for i, err := range o.errs {
			if i == maxReported {
				break
			}
			t.Errorf("topic %s: %v", o.name, err)
		}
		if len(o.h.unknown) > 0 {
			t.Errorf("topic %s: the outcome of %d messages stayed unknown", o.name, len(o.h.unknown))
		}
		if len(o.h.confirmed) < int(rounds)*10 {
			t.Errorf("topic %s: only %d messages, this proves nothing", o.name, len(o.h.confirmed))
		}
	}
	if len(created) == 0 || offsets.last == 0 {
		t.Errorf("%d topics created, last offset stored %d: this proves nothing", len(created), offsets.last)
	}
}

// produce sends to all partitions in turn, with many messages in flight, until ctx ends; then it waits for the outcomes.
func (o *loadedTopic) produce(ctx context.Context, c *client.Client, id uint32) {
	// Partition by message: the load decides, so that the checker knows what should be where.
	var target atomic.Uint32
	p := c.Producer(stream, o.name, client.WithPartitioner(byLoad{&target}), client.WithBatchMessages(20),
		client.ContinueOnUnknown()) // nobody here decides
	slots := make(chan struct{}, outstanding)
	for seq := uint64(1); ctx.Err() == nil; seq++ {
		m := message{producer: id, partition: uint32(seq % partitions), seq: seq}
		slots <- struct{}{}
		if seq%outstanding == 0 && !fullLoad {
			clock.Sleep(ctx, 20*time.Millisecond)
		}
		target.Store(m.partition)
		err := p.Enqueue(context.WithoutCancel(ctx), client.Message{Payload: m.payload(int(seq*37) % 600)},
			func(conf client.Confirmation, err error) {
				o.outcome(m, conf, err)
				<-slots
			})
		if err != nil {
			o.fail(fmt.Errorf("enqueue %+v: %w", m, err))
			<-slots
			break
		}
	}
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	if err := p.Close(end); err != nil {
		o.fail(fmt.Errorf("close producer %d: %w", id, err))
	}
}

type byLoad struct{ target *atomic.Uint32 }

func (b byLoad) Partition(*client.Message, uint32) uint32 { return b.target.Load() }

func (o *loadedTopic) outcome(m message, conf client.Confirmation, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err == nil:
		o.h.confirmed = append(o.h.confirmed, confirmed{m, conf.Offset, conf.Known})
	case errors.Is(err, client.ErrOutcomeUnknown):
		o.h.unknown = append(o.h.unknown, m)
	default:
		o.errs = append(o.errs, fmt.Errorf("%+v: %w", m, err))
	}
}

// consume reads all partitions from offset 0 on and notes what it saw.
func (o *loadedTopic) consume(ctx context.Context, c *client.Client) {
	next := make([]uint64, partitions)
	for ctx.Err() == nil {
		read := 0
		for p := range next {
			r, err := c.Poll(ctx, client.PollRequest{Stream: stream, Topic: o.name, Partition: uint32(p), Strategy: wire.FromOffset(next[p]),
				Count: 500})
			if err != nil {
				if ctx.Err() == nil {
					o.fail(fmt.Errorf("poll partition %d at %d: %w", p, next[p], err))
				}
				return
			}
			for m := range r.Messages() {
				got, err := parse(m.Payload)
				if err != nil {
					o.fail(fmt.Errorf("partition %d offset %d: %w", p, m.Offset, err))
				}
				if m.Offset != next[p] {
					o.fail(fmt.Errorf("partition %d: offset %d after %d", p, m.Offset, next[p]))
				}
				o.mu.Lock()
				o.h.seen[p][m.Offset] = got
				o.mu.Unlock()
				next[p] = m.Offset + 1
				read++
			}
			r.Release()
		}
		if read == 0 {
			clock.Sleep(ctx, 10*time.Millisecond)
		}
	}
}

// read returns the whole topic.
func (o *loadedTopic) read(t *testing.T, c *client.Client) [][]message {
	t.Helper()
	logs := make([][]message, partitions)
	for p := range logs {
		for {
			next := uint64(len(logs[p]))
			r, err := c.Poll(t.Context(), client.PollRequest{Stream: stream, Topic: o.name, Partition: uint32(p), Strategy: wire.FromOffset(next),
				Count: 10_000})
			if err != nil {
				t.Fatalf("read partition %d at %d: %v", p, next, err)
			}
			for m := range r.Messages() {
				got, err := parse(m.Payload)
				if err != nil {
					t.Errorf("partition %d offset %d: %v", p, m.Offset, err)
				}
				if m.Offset != uint64(len(logs[p])) {
					t.Fatalf("partition %d: offset %d where %d was due", p, m.Offset, len(logs[p]))
				}
				logs[p] = append(logs[p], got)
			}
			count, current := r.Count, r.CurrentOffset
			r.Release()
			if count > 0 {
				continue
			}
			if next > 0 && current != next-1 {
				t.Errorf("partition %d: current offset %d, last message %d", p, current, next-1)
			}
			break
		}
	}
	return logs
}

// offsetLog stores growing offsets of a consumer, with deletions in between.
type offsetLog struct {
	last uint64 // newest acknowledged one
}

var offsetConsumer = wire.SingleConsumer(wire.ID(7))

func (l *offsetLog) run(ctx context.Context, c *client.Client, o *loadedTopic) {
	for ctx.Err() == nil {
		clock.Sleep(ctx, 5*time.Millisecond)
		r, err := c.Poll(ctx, client.PollRequest{Stream: stream, Topic: o.name, Consumer: offsetConsumer, Strategy: wire.FromLast(), Count: 1})
		if err != nil || r.Count == 0 {
			continue
		}
		offset := r.CurrentOffset
		r.Release()
		if offset <= l.last {
			continue
		}
		// Without the context's end: a store that was sent has an outcome that must be known.
		if err := c.StoreConsumerOffset(context.WithoutCancel(ctx), offsetConsumer, stream, o.name, 0, offset); err != nil {
			o.fail(fmt.Errorf("store offset %d: %w", offset, err))
			continue
		}
		l.last = offset
		got, err := c.ConsumerOffset(context.WithoutCancel(ctx), offsetConsumer, stream, o.name, 0)
		if err != nil || got.StoredOffset != offset {
			o.fail(fmt.Errorf("offset after storing %d: %+v, %w", offset, got, err))
		}
	}
}

func (l *offsetLog) verify(t *testing.T, c *client.Client, name string) {
	t.Helper()
	got, err := c.ConsumerOffset(t.Context(), offsetConsumer, stream, name, 0)
	if err != nil || got.StoredOffset != l.last {
		t.Errorf("stored offset %+v, %v; acknowledged was %d", got, err, l.last)
	}
}

// makeTopics creates topics and returns the acknowledged names.
func makeTopics(ctx context.Context, c *client.Client, o *loadedTopic) []string {
	var names []string
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprintf("made-%d", i)
		d, err := c.CreateTopic(context.WithoutCancel(ctx), stream, name, client.TopicConfig{Partitions: 1})
		if err != nil {
			o.fail(fmt.Errorf("create topic %s: %w", name, err))
			continue
		}
		if d.Name != name {
			o.fail(fmt.Errorf("created topic %s, the answer says %s", name, d.Name))
		}
		names = append(names, name)
		clock.Sleep(ctx, 50*time.Millisecond)
	}
	return names
}
