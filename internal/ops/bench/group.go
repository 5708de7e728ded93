package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// GroupCost measures what it costs that consumers share a topic as a group, and how long partitions rest when a member dies.
type GroupCost struct {
	Executable string
	Dir        string // parent of the directory, "" = the system's temporary one
	Members    int    // of the group that loses one
	Partitions uint32
	Messages   int       // that four members read at a time
	Progress   io.Writer // nil = none
}

const (
	sharers     = 4 // members, and partitions, of the group that is compared
	shareRounds = 5
	// groupTimeout is for whatever a group has to come to.
	groupTimeout = 2 * time.Minute
	// trickle is the time between two messages of a partition while a member dies.
	trickle = 100 * time.Millisecond
	// moveLimit is the session timeout of a node as it is configured by default, and a second.
	moveLimit = 31
)

// Run takes all measurements on one node.
func (c *GroupCost) Run(ctx context.Context) ([]Metric, error) {
	return onOwn(ctx, c.Executable, c.Dir, func(t Target, conn *client.Client) ([]Metric, error) { return c.measure(ctx, t, conn) })
}

func (c *GroupCost) measure(ctx context.Context, t Target, conn *client.Client) (out []Metric, err error) {
	ratio, err := c.share(ctx, conn, t.Options)
	if err != nil {
		return nil, err
	}
	out = append(out, newMetric("group of 4 ÷ 4 single consumers", ratio, "", 0.95, 0))
	moved, rest, err := c.loseMember(ctx, conn, t.Options)
	if err != nil {
		return out, err
	}
	return append(out,
		newMetric(fmt.Sprintf("death of one of %d members to all its partitions read again", c.Members), moved.Seconds(), "s", 0, moveLimit),
		newMetric("longest rest of a partition that did not move", float64(rest.Microseconds())/1000, "ms", 0, 50),
	), nil
}

// share lets a group and standalone consumers alternately read the same number of messages, and returns the ratio of their speeds.
func (c *GroupCost) share(ctx context.Context, conn *client.Client, o client.Options) (float64, error) {
	var ratios []float64
	for i := range shareRounds {
		say(c.Progress, "%d messages for a group and for standalone consumers, round %d of %d", c.Messages, i+1, shareRounds)
		var times [2]time.Duration
		for j := range times {
			kind := (i + j) % 2 // neither always goes first
			took, err := c.read(ctx, conn, o, kind == 0)
			if err != nil {
				return 0, err
			}
			times[kind] = took
		}
		ratios = append(ratios, float64(times[1])/float64(times[0]))
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2], nil
}

// read measures how long consumers take for a topic that was filled while none of them read.
func (c *GroupCost) read(ctx context.Context, conn *client.Client, o client.Options, group bool) (took time.Duration, err error) {
	ctx, stop := context.WithTimeoutCause(ctx, groupTimeout, errors.New("the consumers did not reach the end of the topic"))
	defer stop()
	if _, err := conn.EnsureTopic(ctx, benchStream, "shared", client.TopicConfig{Partitions: sharers}); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, conn.DeleteTopic(context.WithoutCancel(ctx), benchStream, "shared")) }()
	var consumers []*client.Consumer
	for i := range uint32(sharers) {
		reader, err := dial(ctx, o)
		if err != nil {
			return 0, err
		}
		defer func() { _ = reader.Close() }()
		opts := []client.ConsumerOption{client.WithPartitions(i)}
		if group {
			opts = []client.ConsumerOption{client.InGroup()}
		}
		consumers = append(consumers, reader.Consumer(benchStream, "shared", "sharers", opts...))
	}
	if group {
		// A member keeps its share while it does not read.
		if err := together(ctx, consumers, func(*client.Received) {}, func(ctx context.Context) error {
			return dealt(ctx, conn, "shared", "sharers", sharers, sharers)
		}); err != nil {
			return 0, err
		}
	}
	const batch = 1000
	messages := slices.Repeat([]client.Message{{Payload: make([]byte, 100)}}, batch)
	for i := range c.Messages / batch {
		if _, err := conn.Send(ctx, benchStream, "shared", wire.PartitionID(uint32(i%sharers)), messages...); err != nil {
			return 0, err
		}
	}
	left, through := atomic.Int64{}, make(chan struct{})
	left.Store(int64(c.Messages / batch * batch))
	begin := time.Now()
	err = together(ctx, consumers, func(*client.Received) {
		if left.Add(-1) == 0 {
			close(through)
		}
	}, func(ctx context.Context) error {
		select {
		case <-through:
			took = time.Since(begin)
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})
	return took, err
}

// together has consumers read until something has come about.
func together(ctx context.Context, consumers []*client.Consumer, each func(*client.Received), until func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for _, k := range consumers {
		wg.Go(func() {
			for m, err := range k.Messages(ctx) {
				if err == nil { // else the time shows it
					each(&m)
				}
			}
		})
	}
	return until(ctx)
}

// dealt waits until a group has so many members that have all partitions between them, in even shares.
func dealt(ctx context.Context, conn *client.Client, topic, name string, members, partitions int) error {
	for {
		g, err := conn.ConsumerGroup(ctx, benchStream, topic, name)
		if err == nil && len(g.Members) == members {
			least, most, sum := partitions, 0, 0
			for _, m := range g.Members {
				n := len(m.Partitions)
				least, most, sum = min(least, n), max(most, n), sum+n
			}
			if sum == partitions && most-least <= 1 {
				return nil
			}
		}
		if err := pause(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
}

// mortal dials connections that can be cut at once, as those of a process that is killed.
type mortal struct {
	client.TCPDialer

	mu    sync.Mutex
	dead  bool
	conns []net.Conn
}

func (d *mortal) Dial(ctx context.Context, address string) (net.Conn, error) {
	nc, err := d.TCPDialer.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dead {
		_ = nc.Close()
		return nil, net.ErrClosed
	}
	d.conns = append(d.conns, nc)
	return nc, nil
}

func (d *mortal) die() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.dead = true
	for _, nc := range d.conns {
		_ = nc.Close()
	}
}

// reading is what is known of the partitions that a group reads.
type reading struct {
	mu    sync.Mutex
	owner []int           // who got the newest message
	late  []time.Duration // the latest message
	lost  []bool          // that the member had which died; nil = it lives
	moved int             // of those, the ones that another member now reads
}

// loseMember kills a member of a group. It returns when the last of its partitions is read again, and the highest latency in the partitions
// that did not move.
func (c *GroupCost) loseMember(ctx context.Context, conn *client.Client, o client.Options) (moved, rest time.Duration, err error) {
	ctx, stop := context.WithTimeoutCause(ctx, groupTimeout, errors.New("the partitions of the dead member were not reassigned"))
	defer stop()
	if _, err := conn.EnsureTopic(ctx, benchStream, "lost-member", client.TopicConfig{Partitions: c.Partitions}); err != nil {
		return 0, 0, err
	}
	say(c.Progress, "%d members and %d partitions", c.Members, c.Partitions)
	r := &reading{owner: make([]int, c.Partitions), late: make([]time.Duration, c.Partitions)}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	var victim *mortal
	for i := range c.Members {
		d := new(mortal)
		o := o
		o.Dialer = d
		reader, err := dial(ctx, o)
		if err != nil {
			return 0, 0, err
		}
		if i == 0 {
			victim = d
		}
		consumer := reader.Consumer(benchStream, "lost-member", "all", client.InGroup())
		wg.Go(func() {
			defer func() { _ = reader.Close() }()
			for m, err := range consumer.Messages(ctx) {
				if err == nil {
					r.got(i, &m)
				}
			}
		})
	}
	if err := dealt(ctx, conn, "lost-member", "all", c.Members, int(c.Partitions)); err != nil {
		return 0, 0, err
	}
	const producers = 10
	for i := range uint32(producers) {
		wg.Go(func() { c.feed(ctx, conn, i, producers) })
	}
	if err := pause(ctx, 2*time.Second); err != nil {
		return 0, 0, err
	}
	lost := r.dies()
	victim.die()
	begin := time.Now()
	for r.others() < lost {
		if err := pause(ctx, time.Millisecond); err != nil {
			return 0, 0, err
		}
	}
	moved = time.Since(begin)
	if err := pause(ctx, time.Second); err != nil { // for what comes late
		return 0, 0, err
	}
	return moved, r.latest(), nil
}

// feed sends to its share of the partitions, to each once in a while.
func (c *GroupCost) feed(ctx context.Context, conn *client.Client, first, step uint32) {
	every := time.NewTicker(trickle)
	defer every.Stop()
	for {
		for p := first; p < c.Partitions; p += step {
			_, _ = conn.Send(ctx, benchStream, "lost-member", wire.PartitionID(p), client.Message{Payload: make([]byte, 100)}) // the rest shows it
		}
		select {
		case <-every.C:
		case <-ctx.Done():
			return
		}
	}
}

func (r *reading) got(member int, m *client.Received) {
	late := time.Since(time.UnixMicro(int64(m.Timestamp)))
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := m.Partition; r.lost == nil || member != 0 {
		if r.lost != nil && r.lost[p] && r.owner[p] == 0 {
			r.moved++
		}
		r.owner[p] = member
		r.late[p] = max(r.late[p], late)
	}
}

// dies notes that the first member dies, and tells how many partitions it had.
func (r *reading) dies() (count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.late)
	r.lost = make([]bool, len(r.owner))
	for p, o := range r.owner {
		if r.lost[p] = o == 0; o == 0 {
			count++
		}
	}
	return count
}

func (r *reading) others() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.moved
}

// latest is how late the latest message came of the partitions that did not move.
func (r *reading) latest() (most time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, late := range r.late {
		if !r.lost[p] {
			most = max(most, late)
		}
	}
	return most
}
