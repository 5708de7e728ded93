package server_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/memory"
	"github.com/whippetmq/whippet/wire"
)

// group reads the topics, with several members.
const group = "group"

// ledger is what clients sent, what they were told of it, and what they read.
type ledger struct {
	mu       sync.Mutex
	messages map[string]*message // by payload
	seen     map[place]string    // payloads that somebody read
	next     map[string]uint64   // by consumer and partition: one behind the last message that it got
	large    map[uint64]int      // by offset: numbers of the messages that the topic trimmed has acknowledged
}

func newLedger() *ledger {
	return &ledger{messages: map[string]*message{}, seen: map[place]string{}, next: map[string]uint64{}, large: map[uint64]int{}}
}

type place struct {
	topic     string
	partition uint32
	offset    uint64
}

func (p place) String() string {
	return fmt.Sprintf("%s/%d at offset %d", p.topic, p.partition, p.offset)
}

// fate is what a client knows of a message.
type fate uint8

const (
	unknown fate = iota
	stored
	refused
)

// message is one that a client sent.
type message struct {
	l     *ledger
	who   string
	seq   int
	twice bool // it may be there more than once: its client uses one number for all
	fate  fate
	at    place // where it was told to be; only when known
	known bool
}

func (l *ledger) add(topic, who string, seq int) *message {
	m := &message{l: l, who: who, seq: seq, at: place{topic: topic}}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.messages[string(m.payload())] = m
	return m
}

func (m *message) payload() []byte { return fmt.Appendf(nil, "%s %d", m.who, m.seq) }

// key is that of every second message.
func (m *message) key() []byte {
	if m.seq%2 == 0 {
		return nil
	}
	return fmt.Append(nil, m.seq%7)
}

// told notes what the client was told.
func (m *message) told(partition uint32, offset uint64, known bool, err error) {
	m.l.mu.Lock()
	defer m.l.mu.Unlock()
	switch {
	case err == nil:
		m.fate, m.known, m.at.partition, m.at.offset = stored, known, partition, offset
	case !errors.Is(err, client.ErrOutcomeUnknown):
		m.fate = refused
	}
}

// read notes what a consumer got. It gets every message, some of them again.
func (l *ledger) read(w *world, who, name, topic string, m *client.Received) {
	at := place{topic, m.Partition, m.Offset}
	l.mu.Lock()
	defer l.mu.Unlock()
	if before, ok := l.seen[at]; ok && before != string(m.Payload) {
		w.fail("%v %s reads %q, another one has read %q", at, who, m.Payload, before)
	}
	l.seen[at] = string(m.Payload)
	k := fmt.Sprint(name, " ", topic, "/", m.Partition)
	if m.Offset > l.next[k] {
		w.fail("%v is what %s gets of %s, which has got only what is below %d", at, who, name, l.next[k])
	}
	l.next[k] = max(l.next[k], m.Offset+1)
}

// settle has the clients go on for a while without faults. Then the cluster has to be able to do everything.
func (w *world) settle() {
	select {
	case <-time.After(calm):
	case <-w.ctx.Done():
		return
	}
	for _, n := range w.nodes {
		who := "at " + n.name
		c := w.connectTo(who, n)
		fresh := fmt.Sprint("fresh", n.number)
		const partitions = 10
		err := w.ask(who, "to make a topic", func(ctx context.Context) error {
			if _, err := c.EnsureTopic(ctx, stream, fresh, client.TopicConfig{Partitions: partitions}); err != nil {
				return err
			}
			_, err := c.CreateConsumerGroup(ctx, stream, fresh, group)
			return err
		})
		for p := range uint32(partitions) {
			if err == nil {
				err = w.ask(who, "to send", func(ctx context.Context) error {
					_, err := c.Send(ctx, stream, fresh, wire.PartitionID(p), client.Message{Payload: []byte("fresh")})
					return err
				})
			}
		}
		if err != nil && w.ctx.Err() == nil {
			w.fail("%s does not work although everything is well again: %v", n.name, err)
		}
		w.within(who, "to wait for messages", time.Minute, func() { w.await(c, n, fresh, partitions) })
		w.disconnect(c, who)
	}
}

// await has two readers wait at a node, one of them in a group, while messages come in twos, the second one on the way of the next polls.
// Each reader gets both soon.
func (w *world) await(c *client.Client, n *node, topic string, partitions int) {
	got := make(chan struct{}, partitions)
	ctx, stop := context.WithCancel(w.ctx)
	var reading sync.WaitGroup
	defer reading.Wait()
	defer stop()
	for _, k := range []*client.Consumer{
		c.Consumer(stream, topic, "", client.WithPartitions(0)), c.Consumer(stream, topic, group, client.InGroup()),
	} {
		reading.Go(func() {
			for _, err := range k.Messages(ctx) {
				if err != nil && ctx.Err() == nil {
					w.fail("a reader that waits at %s: %v", n.name, err)
				}
				select {
				case got <- struct{}{}:
				case <-ctx.Done():
				}
			}
		})
	}
	all := func(messages int) bool {
		late := time.After(time.Second)
		for range messages {
			select {
			case <-got:
			case <-late:
				w.fail("a reader that waits at %s lacks a message after a second", n.name)
				return false
			case <-ctx.Done():
				return false
			}
		}
		return true
	}
	for left, more := 100, all(1+partitions); left > 0 && more; left, more = left-1, all(4) {
		for range 2 {
			time.Sleep(time.Duration(w.rng.Int64N(int64(8 * beat))))
			if _, err := c.Send(w.ctx, stream, topic, wire.PartitionID(0), client.Message{Payload: []byte("awaited")}); err != nil {
				w.fail("%s does not take a message: %v", n.name, err)
			}
		}
	}
}

// compare reads everything on every node, and compares it with the ledger.
func (w *world) compare() {
	w.ctx, w.stop = context.WithCancel(context.Background())
	logs := make([]map[place]string, len(w.nodes))
	for i, n := range w.nodes {
		logs[i] = map[place]string{}
		c := w.connectTo("reader", n)
		for _, t := range topics {
			for p := range uint32(t.partitions) {
				w.readAll(c, n, t.name, p, logs[i])
			}
		}
		w.disconnect(c, "reader")
	}
	if w.compareTrimmed(); w.failed() != "" {
		return
	}
	for _, t := range topics {
		for p := range uint32(t.partitions) {
			w.check(t.name, p, logs)
		}
	}
	for at, payload := range w.ledger.seen {
		if logs[0][at] != payload {
			w.fail("%v was read as %q, and is %q", at, payload, logs[0][at])
		}
	}
	there := map[string]bool{}
	for _, payload := range logs[0] {
		there[payload] = true
	}
	for payload, m := range w.ledger.messages {
		if m.fate == stored && !there[payload] {
			w.fail("%q was acknowledged at %v and is not there", payload, m.at)
		}
	}
}

func (w *world) readAll(c *client.Client, n *node, topic string, partition uint32, log map[place]string) {
	for next := uint64(0); w.ctx.Err() == nil; {
		var got *client.Polled
		err := w.ask("reader", "a poll", func(ctx context.Context) (err error) {
			got, err = c.Poll(ctx, client.PollRequest{Stream: stream, Topic: topic, Partition: partition, Strategy: wire.FromOffset(next)})
			return err
		})
		if err != nil {
			w.fail("%s/%d cannot be read on %s: %v", topic, partition, n.name, err)
			return
		}
		before := next
		for m := range got.Messages() {
			log[place{topic, partition, m.Offset}] = string(m.Payload)
			next = m.Offset + 1
		}
		if next == before {
			return
		}
	}
}

// check looks at one partition, as the nodes have it.
func (w *world) check(topic string, partition uint32, logs []map[place]string) {
	times, last := map[string]int{}, map[string]*message{}
	at := place{topic: topic, partition: partition}
	for ; ; at.offset++ {
		payload, ok := logs[0][at]
		for i := range logs {
			if other, there := logs[i][at]; there != ok || other != payload {
				w.fail("%v node %d has %q, node 1 has %q", at, i+1, other, payload)
				return
			}
		}
		if !ok {
			return
		}
		m := w.ledger.messages[payload]
		switch times[payload]++; {
		case m == nil:
			w.fail("%v is %q, which nobody sent", at, payload)
		case m.fate == refused:
			w.fail("%v is %q, which was refused", at, payload)
		case times[payload] > 1 && m.twice:
			continue
		case times[payload] > 1:
			w.fail("%v is %q once more", at, payload)
		case m.known && m.at != at && !m.twice:
			w.fail("%v is %q, which was acknowledged at %v", at, payload, m.at)
		case m.fate == stored && last[m.who] != nil && last[m.who].seq > m.seq:
			w.fail("%v is %q, behind %q", at, payload, last[m.who].payload())
		}
		if m != nil && m.fate == stored {
			last[m.who] = m
		}
	}
}

// clear deletes everything. Nothing may be left of it, nor of what the clients did.
func (w *world) clear() {
	if w.failed() != "" {
		return
	}
	c := w.connect("clear")
	asked := w.late()
	_ = w.ask("clear", "to delete everything", func(ctx context.Context) error {
		streams, err := c.Streams(ctx)
		for _, s := range streams {
			err = errors.Join(err, c.DeleteStream(ctx, s.Name))
		}
		if err != nil {
			w.fail("not everything can be deleted: %v", err)
		}
		return err
	})
	w.disconnect(c, "clear")
	asked()
	w.eventually(100, w.left)
}

// eventually looks so often, a tenth of a second apart, until nothing is wrong any more. Else what is wrong is a finding.
func (w *world) eventually(looks int, look func() (wrong string)) {
	wrong := ""
	for range looks {
		if wrong = look(); wrong == "" {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	w.fail("%s", wrong)
}

// late makes a topic that goes while its partitions start, and has somebody ask a node for each of them. The result waits for him.
func (w *world) late() (wait func()) {
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	c := w.connectTo("late", n)
	_ = w.ask("late", "to make a topic", func(ctx context.Context) error {
		_, err := c.EnsureTopic(ctx, stream, "late", client.TopicConfig{Partitions: 12})
		return err
	})
	var asking sync.WaitGroup
	asking.Go(func() {
		_ = w.ask("late", "how far consumers are", func(ctx context.Context) error {
			_, err := c.Lags(ctx, stream, "late")
			return err
		})
		w.disconnect(c, "late")
	})
	time.Sleep(time.Duration(w.rng.Int64N(int64(2 * startStep))))
	return asking.Wait
}

// left says what is there although nobody needs it.
func (w *world) left() string {
	for _, n := range w.nodes {
		n.mu.Lock()
		p, disk := n.process, n.disk
		n.mu.Unlock()
		if p == nil {
			continue
		}
		if list, _ := disk.List(dataDir + "/streams"); len(list) > 0 {
			return fmt.Sprintf("%s still has files of deleted streams: %v", n.name, list)
		}
		all := p.server.Memory()
		for i := range all {
			if used := all[i].Used(); used != 0 && !slices.Contains([]int{memory.Cache, memory.Indexes}, i) {
				return fmt.Sprintf("%s still counts %d bytes of %s", n.name, used, all[i].Name())
			}
		}
	}
	return ""
}
