package client_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// place is where a message was read.
type place struct {
	partition uint32
	offset    uint64
}

// crew is a group of workers, each with a client of its own, as processes have them.
type crew struct {
	t       *testing.T
	srv     *whippettest.Server
	options []client.ConsumerOption
	body    func(w *worker, m client.Received) // of every loop

	mu   sync.Mutex
	seen map[place]int
}

type worker struct {
	*client.Client
	consumer *client.Consumer
	stop     context.CancelFunc
	done     chan struct{}
	taken    map[uint32]int // by partition; under crew.mu
}

func newCrew(t *testing.T, srv *whippettest.Server, options ...client.ConsumerOption) *crew {
	return &crew{t: t, srv: srv, seen: map[place]int{},
		options: append(options, client.InGroup(), client.WithPollInterval(5*time.Millisecond))}
}

func (g *crew) hire(opts ...client.Option) *worker {
	g.t.Helper()
	w := &worker{Client: connect(g.t, g.srv.Addr(), 1, opts...), done: make(chan struct{}), taken: map[uint32]int{}}
	w.consumer = w.Consumer(streamName, topicName, "crew", g.options...)
	ctx, stop := context.WithCancel(timeout(g.t, 60*time.Second))
	w.stop = stop
	go func() {
		defer close(w.done)
		for m, err := range w.consumer.Messages(ctx) {
			if err != nil {
				g.t.Errorf("worker: %v", err)
				continue
			}
			g.mu.Lock()
			g.seen[place{m.Partition, m.Offset}]++
			w.taken[m.Partition]++
			g.mu.Unlock()
			if g.body != nil {
				g.body(w, m)
			}
		}
	}()
	return w
}

// fire ends a worker as Ctrl-C does.
func (w *worker) fire() {
	w.stop()
	<-w.done
	_ = w.Close()
}

// partitions of which a worker has got something since it was asked last.
func (g *crew) partitions(w *worker) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(w.taken)
}

func (g *crew) forget(w *worker) {
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(w.taken)
}

// until returns how long the wait took.
func until(t *testing.T, what string, ok func() bool) time.Duration {
	t.Helper()
	start := time.Now()
	testwait.For(t, what, ok)
	return time.Since(start)
}

// flow sends to every partition until it is stopped, which gives how many messages each of them got.
func flow(t *testing.T, c *client.Client, partitions int) (stop func() uint64) {
	ctx, cancel := context.WithCancel(timeout(t, 60*time.Second))
	sent := make(chan uint64, 1)
	go func() {
		n := uint64(0)
		for pace := time.NewTicker(500 * time.Microsecond); ctx.Err() == nil; <-pace.C {
			for p := range uint32(partitions) {
				if _, err := c.Send(context.Background(), streamName, topicName, wire.PartitionID(p),
					client.Message{Payload: fmt.Append(nil, n)}); err != nil {
					t.Errorf("send: %v", err)
				}
			}
			n++
		}
		sent <- n
	}()
	return func() uint64 { cancel(); return <-sent }
}

// all waits until each of n messages of every partition was handed out, and tells how many came more than once.
func (g *crew) all(partitions int, n uint64) (twice int) {
	g.t.Helper()
	until(g.t, "all messages", func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return len(g.seen) == partitions*int(n)
	})
	g.mu.Lock()
	defer g.mu.Unlock()
	for at, times := range g.seen {
		if at.offset >= n || int(at.partition) >= partitions {
			g.t.Errorf("message %v was never sent", at)
		}
		if times > 1 {
			twice++
		}
	}
	return twice
}

// TestGroupScales: from one worker to three and back while messages flow. Partitions move in much less than the time that
// the server gives a member, nothing is left out, and nothing comes twice.
func TestGroupScales(t *testing.T) {
	t.Parallel()
	srv := whippettest.Start(t)
	const partitions = 6
	c := connect(t, srv.Addr(), partitions)
	g := newCrew(t, srv)
	end := flow(t, c, partitions)
	first := g.hire()
	until(t, "one worker has all", func() bool { return g.partitions(first) == partitions })
	second, third := g.hire(), g.hire()
	took := until(t, "each has its share", func() bool { return g.partitions(second) >= 2 && g.partitions(third) >= 2 })
	if took > 5*time.Second {
		speed.Missed(t, "partitions moved in %v", took)
	}
	g.forget(first)
	second.fire()
	third.fire()
	took = until(t, "one worker has all again", func() bool { return g.partitions(first) == partitions })
	if took > 5*time.Second {
		speed.Missed(t, "partitions came back in %v", took)
	}
	if twice := g.all(partitions, end()); twice > 0 {
		t.Errorf("%d messages came twice", twice)
	}
	first.fire()
}

// TestGroupMemberDies: what a worker had goes to the others when its connection ends, and only the message that it had comes again.
func TestGroupMemberDies(t *testing.T) {
	t.Parallel()
	srv := whippettest.Start(t)
	const partitions = 4
	c := connect(t, srv.Addr(), partitions)
	g := newCrew(t, srv, client.CommitEvery(1))
	hung := make(chan struct{})
	var victim *worker
	g.body = func(w *worker, _ client.Received) {
		if g.mu.Lock(); w == victim {
			g.mu.Unlock()
			<-hung
			return
		}
		g.mu.Unlock()
	}
	end := flow(t, c, partitions)
	b := &gate{}
	first := g.hire(client.WithDialer(b))
	until(t, "the first one has all", func() bool { return g.partitions(first) == partitions })
	second := g.hire()
	until(t, "both have their share", func() bool { return g.partitions(second) == 2 })
	g.mu.Lock()
	victim = first
	g.mu.Unlock()
	b.shut()
	g.forget(second)
	until(t, "the other has all", func() bool { return g.partitions(second) == partitions })
	if twice := g.all(partitions, end()); twice > 2 {
		t.Errorf("%d messages came twice", twice)
	}
	close(hung)
	first.fire()
	second.fire()
}

// gate is a dialer whose connections end when it is shut, and that makes no new ones.
type gate struct {
	breaker
	closed atomic.Bool
}

func (g *gate) Dial(ctx context.Context, address string) (net.Conn, error) {
	if g.closed.Load() {
		return nil, errors.New("the cable is cut")
	}
	return g.breaker.Dial(ctx, address)
}

func (g *gate) shut() {
	g.closed.Store(true)
	g.cut()
}

// TestGroupSlowMember: a worker that is busy with one message for long gives up another partition at once, whatever it has
// polled ahead of it, and that of its message as soon as it is handled: the next owner goes on right behind it.
func TestGroupSlowMember(t *testing.T) {
	t.Parallel()
	for name, policy := range map[string]client.ConsumerOption{
		"default": client.CommitInterval(client.DefaultCommitInterval), "each": client.CommitEvery(1), "batch": client.CommitBatch(),
		"manually": client.CommitManually(), "on poll": client.CommitOnPoll(),
	} {
		for at, kind := range []string{"another partition", "its own"} { // the last one is what a new member gets
			t.Run(name+", "+kind, func(t *testing.T) {
				srv := whippettest.Start(t)
				c := connect(t, srv.Addr(), 2)
				ctx := timeout(t, 30*time.Second)
				sendToEach := func(messages int) {
					for i := range 2 * messages {
						if _, err := c.Send(ctx, streamName, topicName, wire.PartitionID(uint32(i%2)), client.Message{Payload: []byte("x")}); err != nil {
							t.Fatal(err)
						}
					}
				}
				hasOne := func(w *worker) bool {
					a, err := w.SyncConsumerGroup(ctx, streamName, topicName, "crew")
					return err == nil && len(a.Partitions) == 1
				}
				sendToEach(10)
				g := newCrew(t, srv, policy, client.WithPollMessages(4))
				busy, free := make(chan struct{}), make(chan struct{})
				slow := sync.OnceFunc(func() { close(busy); <-free })
				g.body = func(w *worker, m client.Received) {
					if m.Partition == uint32(at) {
						slow()
					}
					if name == "manually" {
						if err := w.consumer.Commit(ctx, m); err != nil {
							t.Error(err)
						}
					}
				}
				first := g.hire()
				<-busy
				second := g.hire()
				if at == 1 {
					until(t, "the partition is to go", func() bool { return hasOne(first) })
					close(free)
				}
				took := until(t, "the second has a partition", func() bool { return hasOne(second) })
				sendToEach(1) // if one poll was slow, the first worker has read all of the other partition
				took += until(t, "the second has its share", func() bool { return g.partitions(second) == 1 })
				if at == 0 {
					close(free)
				}
				if twice := g.all(2, 11); twice > 0 {
					t.Errorf("%d messages came twice", twice)
				}
				if took > 5*time.Second {
					speed.Missed(t, "the second got its share after %v", took)
				}
				first.fire()
				second.fire()
			})
		}
	}
}

// TestGroupTopicDeleted: the loops of a group whose topic is deleted end with an error.
func TestGroupTopicDeleted(t *testing.T) {
	t.Parallel()
	srv := whippettest.Start(t)
	c := connect(t, srv.Addr(), 2)
	ctx := timeout(t, 20*time.Second)
	var wg sync.WaitGroup
	for range 2 {
		w := connect(t, srv.Addr(), 2)
		wg.Go(func() {
			var last error
			for _, err := range w.Consumer(streamName, topicName, "g", client.InGroup()).Messages(ctx) {
				last = err
			}
			if !errors.Is(last, client.ErrNotFound) || ctx.Err() != nil {
				t.Errorf("got %v, %v", last, ctx.Err())
			}
		})
	}
	until(t, "both are members", func() bool {
		d, err := c.ConsumerGroup(ctx, streamName, topicName, "g")
		return err == nil && len(d.Members) == 2
	})
	if err := c.DeleteTopic(ctx, streamName, topicName); err != nil {
		t.Fatal(err)
	}
	wg.Wait()
}

// A member recreates its deleted group, so a commit that meets the deletion fails at most as in a rebalance. Any other client is told what
// is missing.
func TestCommitToDeletedGroup(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t).Addr(), 1)
	ctx := timeout(t, 20*time.Second)
	if _, err := c.Send(ctx, streamName, topicName, wire.PartitionID(0), client.Message{Payload: []byte("a")}); err != nil {
		t.Fatal(err)
	}
	member := c.Consumer(streamName, topicName, "g", client.InGroup(), client.CommitManually())
	var first client.Received
	for m, err := range member.Messages(ctx) {
		if err != nil {
			t.Fatal(err)
		}
		first = m
		break
	}
	for range 20 { // the commit races with the recreation
		until(t, "it is a member", func() bool {
			d, err := c.ConsumerGroup(ctx, streamName, topicName, "g")
			return err == nil && len(d.Members) == 1
		})
		if err := c.DeleteConsumerGroup(ctx, streamName, topicName, "g"); err != nil {
			t.Fatal(err)
		}
		if err := member.Commit(ctx, first); err != nil && !errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned) {
			t.Fatalf("the member's commit: %v", err)
		}
	}
	err := c.StoreConsumerOffset(ctx, wire.GroupConsumer(wire.Name("typo")), streamName, topicName, 0, 0)
	if !errors.Is(err, wire.ErrConsumerGroupNameNotFound) || !errors.Is(err, client.ErrNotFound) {
		t.Errorf("a commit for a misspelt group: %v", err)
	}
}

// TestGroupPartitionsAdded: the members share what is added.
func TestGroupPartitionsAdded(t *testing.T) {
	t.Parallel()
	srv := whippettest.Start(t)
	c := connect(t, srv.Addr(), 1)
	g := newCrew(t, srv)
	first, second := g.hire(), g.hire()
	if err := c.CreatePartitions(timeout(t, 20*time.Second), streamName, topicName, 3); err != nil {
		t.Fatal(err)
	}
	end := flow(t, c, 4)
	until(t, "each has two", func() bool { return g.partitions(first) == 2 && g.partitions(second) == 2 })
	if twice := g.all(4, end()); twice > 0 {
		t.Errorf("%d messages came twice", twice)
	}
	first.fire()
	second.fire()
}

// TestGroupRejoins: connections break and the server restarts under two members that also send. What was committed does not
// come again, and the producers lose nothing.
func TestGroupRejoins(t *testing.T) {
	t.Parallel()
	srv := whippettest.Start(t)
	const partitions, rounds = 2, 6
	c := connect(t, srv.Addr(), partitions)
	g := newCrew(t, srv, client.CommitManually())
	committed := map[uint32]uint64{}          // offset behind the last one, under g.mu
	before := map[*worker]map[uint32]uint64{} // what was committed when a loop asked for its message
	g.body = func(w *worker, m client.Received) {
		g.mu.Lock()
		if n := before[w][m.Partition]; m.Offset < n {
			t.Errorf("message %d of partition %d comes again, %d are committed", m.Offset, m.Partition, n)
		}
		g.mu.Unlock()
		err := w.consumer.Commit(context.Background(), m)
		if err != nil && !errors.Is(err, wire.ErrConsumerGroupPartitionNotOwned) && !errors.Is(err, client.ErrOutcomeUnknown) {
			t.Errorf("commit: %v", err)
		}
		if g.mu.Lock(); err == nil {
			committed[m.Partition] = max(committed[m.Partition], m.Offset+1)
		}
		before[w] = maps.Clone(committed)
		g.mu.Unlock()
	}
	b := new(breaker)
	retry := client.WithReconnect(client.Reconnect{Interval: 5 * time.Millisecond})
	first, second := g.hire(client.WithDialer(b), retry), g.hire(retry)
	until(t, "both are members", func() bool {
		d, err := c.ConsumerGroup(timeout(t, time.Second), streamName, topicName, "crew")
		return err == nil && len(d.Members) == 2
	})
	sent := uint64(0)
	for round := range rounds {
		for _, w := range []*worker{first, second} {
			p := w.Producer(streamName, topicName, client.WithBatchMessages(3))
			for i := range 40 {
				if err := p.Enqueue(timeout(t, 20*time.Second), client.Message{Payload: []byte("x")}, nil); err != nil {
					t.Fatal(err)
				}
				if i == 20 && round == rounds/2 && w == second {
					srv.Restart()
				} else if i == 20 {
					b.cut()
				}
			}
			if err := p.Close(timeout(t, 20*time.Second)); err != nil {
				t.Fatal(err)
			}
			sent += 40
		}
	}
	until(t, "all messages", func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return uint64(len(g.seen)) == sent
	})
	first.fire()
	second.fire()
}

// TestGroupOneClient: a client is one member, which two loops would share; a later consumer takes the place of one that has ended.
func TestGroupOneClient(t *testing.T) {
	t.Parallel()
	c := connect(t, whippettest.Start(t).Addr(), 1)
	ctx := timeout(t, 20*time.Second)
	for range 3 {
		if _, err := c.Send(ctx, streamName, topicName, wire.PartitionID(0), client.Message{Payload: []byte("x")}); err != nil {
			t.Fatal(err)
		}
	}
	consumer := func() *client.Consumer { return c.Consumer(streamName, topicName, "g", client.InGroup()) }
	for want := range uint64(2) {
		for m, err := range consumer().Messages(ctx) {
			if err != nil || m.Offset > want+1 {
				t.Fatalf("%d, %v", m.Offset, err)
			}
			for _, err := range consumer().Messages(ctx) {
				if !errors.Is(err, wire.ErrInvalidCommand) {
					t.Fatalf("a second loop: %v", err)
				}
			}
			if m.Offset == want+1 {
				break
			}
		}
	}
}
