package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// stream has the topics that are there for the whole run.
const stream = "main"

var topics = []struct {
	name       string
	partitions int
	persisted  bool
}{{"plain", 3, false}, {"persisted", 2, true}}

const (
	// patience is how long a client gives a request, and grace how much later it has to have returned at the latest.
	patience = 8 * time.Second
	grace    = time.Second
)

type dialer func(context.Context, string) (net.Conn, error)

// Dial implements client.Dialer.
func (d dialer) Dial(ctx context.Context, address string) (net.Conn, error) { return d(ctx, address) }

// connect makes a client. It connects when it is used, and as often as it has to.
func (w *world) connect(who string, opts ...client.Option) *client.Client {
	o := client.Options{
		Username: "iggy", Password: "iggy", Dialer: dialer(w.network.dialer("127.0.1.1")), RequestTimeout: patience,
		Addresses: []string{"127.0.0.1:8090", "127.0.0.2:8090", "127.0.0.3:8090"},
	}
	for _, opt := range opts {
		opt(&o)
	}
	c, err := client.New(o)
	if err != nil {
		w.fail("%s: %v", who, err)
	}
	w.ask(who, "to connect", c.Connect)
	return c
}

func (w *world) disconnect(c *client.Client, who string) {
	w.within(who, "the end of its client", 5*time.Second+grace, func() { _ = c.Close() }) // it says what could not be sent
}

// ask has a client do something that ends in time, with or without success.
func (w *world) ask(who, what string, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(w.ctx, patience)
	defer cancel()
	var err error
	w.within(who, what, patience+grace, func() { err = f(ctx) })
	if err != nil {
		w.tell(who, "%s: %v", what, err)
	} else {
		w.acks.Add(1)
	}
	return err
}

// prepare makes the topics.
func (w *world) prepare() bool {
	c := w.connect("prepare")
	defer w.disconnect(c, "prepare")
	must := func(what string, do func(context.Context) error) bool {
		err := w.ask("prepare", what, do)
		if err != nil {
			w.fail("the cluster does not begin to work: %v", err)
		}
		return err == nil
	}
	makeTopic := func(name string, cfg client.TopicConfig) bool {
		return must("to make a topic", func(ctx context.Context) error {
			_, err := c.EnsureTopic(ctx, stream, name, cfg)
			return err
		})
	}
	for _, t := range topics {
		makeGroup := func(ctx context.Context) error {
			_, err := c.CreateConsumerGroup(ctx, stream, t.name, group)
			return err
		}
		cfg := client.TopicConfig{Partitions: uint32(t.partitions), Persisted: t.persisted}
		if !makeTopic(t.name, cfg) || !must("to make a group", makeGroup) {
			return false
		}
	}
	return makeTopic(trimmed, trimmedConfig)
}

// connectTo makes a client that talks to one node only.
func (w *world) connectTo(who string, n *node) *client.Client {
	return w.connect(who, client.WithAddresses(n.host+":8090"), client.WithRouting(false))
}

// addClients starts all that work on the cluster until the run ends them.
func (w *world) addClients(seed uint64) {
	number := uint64(100)
	add := func(kind string, count int, work func(*world, string, *rand.Rand)) {
		for i := range count {
			number++
			rng := rand.New(rand.NewPCG(seed, number))
			w.clients.Go(func() { work(w, fmt.Sprint(kind, i), rng) })
		}
	}
	add("producer", 3, (*world).produce)
	add("raw", 3, (*world).sendRaw)
	add("member", 3, func(w *world, who string, rng *rand.Rand) { w.consume(who, group, rng, client.InGroup()) })
	add("reader", 1, func(w *world, who string, rng *rand.Rand) { w.consume(who, who, rng) })
	add("watcher", 1, (*world).watch)
	add("maker", 2, (*world).churn)
	add("visitor", 2, (*world).visit)
	add("filler", 1, (*world).fill)
}

// pause waits for a random time. It is false when the clients are to end.
func (w *world) pause(rng *rand.Rand, most time.Duration) bool {
	select {
	case <-time.After(time.Duration(rng.Int64N(int64(most)))):
		return w.ctx.Err() == nil
	case <-w.ctx.Done():
		return false
	}
}

// produce sends with a Producer, one message after the other or many at a time.
func (w *world) produce(who string, rng *rand.Rand) {
	c := w.connect(who, client.WithRouting(rng.IntN(4) > 0))
	defer w.disconnect(c, who)
	t := topics[rng.IntN(len(topics))]
	p := c.Producer(stream, t.name, client.WithPartitioner(client.KeyPartitioner()), client.WithDeliveryTimeout(patience))
	next := 0
	for w.pause(rng, 60*time.Millisecond) {
		var list []*message
		for range 1 + rng.IntN(1+rng.IntN(20)) {
			list = append(list, w.ledger.add(t.name, who, next))
			next++
		}
		_ = w.ask(who, "to send", func(ctx context.Context) error {
			if len(list) == 1 {
				conf, err := p.Send(ctx, client.Message{Payload: list[0].payload(), Key: list[0].key()})
				list[0].told(conf.Partition, conf.Offset, conf.Known, err)
				return err
			}
			for _, m := range list {
				err := p.Enqueue(ctx, client.Message{Payload: m.payload(), Key: m.key()}, func(conf client.Confirmation, err error) {
					m.told(conf.Partition, conf.Offset, conf.Known, err)
					if err != nil {
						w.tell(who, "message %d: %v", m.seq, err)
					}
				})
				if err != nil {
					m.told(0, 0, false, err)
				}
			}
			return p.Flush(ctx)
		})
		// What is without an answer blocks its partition until the producer has decided.
		if err := w.ask(who, "to resolve", p.Resolve); err != nil {
			p.Abandon()
		}
	}
}

// consume reads the topics in turn, each for a while, and goes on there later.
func (w *world) consume(who, name string, rng *rand.Rand, opts ...client.ConsumerOption) {
	c := w.connect(who)
	defer w.disconnect(c, who)
	for w.pause(rng, 300*time.Millisecond) {
		t := topics[rng.IntN(len(topics))]
		k := c.Consumer(stream, t.name, name, append(opts, client.CommitEvery(1+rng.IntN(30)),
			client.WithPollMessages(uint32(1+rng.IntN(50))))...)
		most := time.Duration(rng.Int64N(int64(8 * time.Second)))
		ctx, cancel := context.WithTimeout(w.ctx, most)
		w.within(who, "to read", most+patience+grace, func() {
			for m, err := range k.Messages(ctx) {
				if err != nil {
					w.tell(who, "%v", err)
					continue
				}
				w.acks.Add(1)
				w.ledger.read(w, who, name, t.name, &m)
				if rng.IntN(50) == 0 && !w.pause(rng, 200*time.Millisecond) || rng.IntN(300) == 0 {
					break
				}
			}
		})
		cancel()
		_ = w.ask(who, "to leave", k.Close)
	}
}

// watch looks whether the offsets that a group has stored go back.
func (w *world) watch(who string, rng *rand.Rand) {
	c := w.connect(who)
	defer w.disconnect(c, who)
	last := map[string]uint64{}
	for w.pause(rng, 100*time.Millisecond) {
		t := topics[rng.IntN(len(topics))]
		partition := uint32(rng.IntN(t.partitions))
		var stored *wire.OffsetReply
		err := w.ask(who, "the offset of a group", func(ctx context.Context) (err error) {
			stored, err = c.ConsumerOffset(ctx, wire.GroupConsumer(wire.Name(group)), stream, t.name, partition)
			return err
		})
		at := fmt.Sprint(t.name, "/", partition)
		switch {
		case errors.Is(err, client.ErrNotFound) && last[at] > 0:
			w.fail("the offset of a group in %s has gone, it was %d", at, last[at])
		case err == nil && stored.StoredOffset < last[at]:
			w.fail("the offset of a group in %s goes back from %d to %d", at, last[at], stored.StoredOffset)
		case err == nil:
			last[at] = stored.StoredOffset
		}
	}
}

// churn makes topics and deletes them, some at once.
func (w *world) churn(who string, rng *rand.Rand) {
	c := w.connect(who)
	defer w.disconnect(c, who)
	for w.pause(rng, 500*time.Millisecond) {
		in := who + fmt.Sprint(rng.IntN(3))
		for range 1 + rng.IntN(4) {
			name := fmt.Sprint("short", rng.IntN(3))
			_ = w.ask(who, "to make a topic", func(ctx context.Context) error {
				_, err := c.EnsureTopic(ctx, in, name, client.TopicConfig{Partitions: uint32(1 + rng.IntN(12))})
				return err
			})
			if rng.IntN(3) == 0 {
				_ = w.ask(who, "to send to a topic that goes", func(ctx context.Context) error {
					_, err := c.Send(ctx, in, name, wire.Balanced(), client.Message{Payload: []byte("short")})
					return err
				})
			}
			if rng.IntN(2) == 0 && !w.pause(rng, 10*time.Millisecond) {
				return
			}
			if rng.IntN(4) > 0 {
				_ = w.ask(who, "to delete a topic", func(ctx context.Context) error { return c.DeleteTopic(ctx, in, name) })
			}
		}
		if rng.IntN(2) == 0 {
			_ = w.ask(who, "to delete a stream", func(ctx context.Context) error { return c.DeleteStream(ctx, in) })
		}
	}
}

// visit asks one node for what it knows, also of what is just going.
func (w *world) visit(who string, rng *rand.Rand) {
	n := w.nodes[rng.IntN(len(w.nodes))]
	c := w.connectTo(who, n)
	defer w.disconnect(c, who)
	for w.pause(rng, 50*time.Millisecond) {
		in, name := fmt.Sprint("maker", rng.IntN(2), rng.IntN(3)), fmt.Sprint("short", rng.IntN(3))
		_ = w.ask(who, "a question", func(ctx context.Context) (err error) {
			switch rng.IntN(5) {
			case 0:
				_, err = c.Stats(ctx)
			case 1:
				_, err = c.Topics(ctx, in)
			case 2:
				_, err = c.Stream(ctx, in)
			case 3:
				_, err = c.ClusterStatus(ctx, true)
			default:
				_, err = c.Poll(ctx, client.PollRequest{Stream: in, Topic: name, Partition: uint32(rng.IntN(12)), Strategy: wire.FromFirst()})
			}
			return err
		})
	}
}

// rawClient is one that cannot route, as those of others are: it sends to the node that it has, and the same again until it knows what came
// of it.
type rawClient struct {
	w       *world
	who     string
	rng     *rand.Rand
	id      wire.U128
	conn    net.Conn // nil = none
	session uint64
	last    uint64 // number of a request
}

// sendRaw sends one message after the other; some clients do that under one number for all.
func (w *world) sendRaw(who string, rng *rand.Rand) {
	r := &rawClient{w: w, who: who, rng: rng, id: wire.U128{Hi: rng.Uint64() | 1, Lo: rng.Uint64()}}
	defer r.hangUp()
	t, reuses := topics[rng.IntN(len(topics))], rng.IntN(2) == 0
	w.tell(who, "one number for all: %t", reuses)
	for next := 0; w.pause(rng, 100*time.Millisecond); next++ {
		m := w.ledger.add(t.name, who, next)
		m.twice = reuses
		b, err := wire.BuildBatch(nil, []wire.Message{{ID: wire.U128{Hi: 1, Lo: rng.Uint64()}, Payload: m.payload()}})
		if err != nil {
			w.fail("%v", err)
			return
		}
		partition := uint32(rng.IntN(t.partitions))
		if !reuses || r.last == 0 {
			r.last++
		}
		req := &wire.SendMessages{Stream: wire.Name(stream), Topic: wire.Name(t.name), Partitioning: wire.PartitionID(partition), Batch: b}
		var body []byte
		w.within(who, "to send", 40*time.Second, func() { body, err = r.repeat(req) })
		var c wire.SendConfirmations
		if err == nil && (c.Decode(body) != nil || len(c.Confirmations) != 1) {
			w.fail("%s: a confirmation that cannot be read", who)
			return
		}
		if err == nil {
			w.acks.Add(1)
			m.told(partition, c.Confirmations[0].BaseOffset, true, nil)
		} else {
			w.tell(who, "message %d: %v", next, err)
			m.told(0, 0, false, err)
		}
	}
}

// repeat sends a request for as long as nothing certain is known of it, for 25 s at most.
func (r *rawClient) repeat(req wire.Request) (body []byte, err error) {
	unknown := false
	for end := time.Now().Add(25 * time.Second); time.Now().Before(end) && r.w.ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		if r.conn == nil && !r.login() {
			continue
		}
		body, err = r.do(wire.RequestHeader{Client: r.id, Session: r.session, Request: r.last}, req)
		code, told := errors.AsType[wire.ErrorCode](err)
		switch {
		case err == nil:
			return body, nil
		case !told, code == wire.ErrTransientNotCommitted:
			unknown = true
		case code != wire.ErrTransientNotAccepted:
			if unknown {
				return nil, fmt.Errorf("%w: %w", client.ErrOutcomeUnknown, err)
			}
			return nil, err
		case r.rng.IntN(20) == 0:
			r.hangUp() // another node may have a primary
		}
	}
	if unknown {
		return nil, client.ErrOutcomeUnknown
	}
	return nil, client.ErrNotAdmitted
}

func (r *rawClient) login() bool {
	ctx, cancel := context.WithTimeout(r.w.ctx, 2*time.Second)
	defer cancel()
	conn, err := r.w.network.dialer("127.0.1.2")(ctx, r.w.nodes[r.rng.IntN(len(r.w.nodes))].host+":8090")
	if err != nil {
		return false
	}
	r.conn = conn
	body, err := r.do(wire.RequestHeader{Client: r.id}, &wire.LoginRegister{
		Version: wire.ClientVersion{Protocol: wire.CurrentVersion, SDKName: "raw", SDKVersion: "1"}, Username: "iggy", Password: "iggy",
	})
	var reply wire.LoginReply
	if err == nil {
		err = reply.Decode(body)
	}
	if err != nil {
		r.hangUp()
		return false
	}
	r.session = reply.Session
	return true
}

func (r *rawClient) hangUp() {
	if r.conn != nil {
		_ = r.conn.Close()
		r.conn = nil
	}
}

// do sends a request and reads the answer. An error that is no code means that the connection is gone.
func (r *rawClient) do(h wire.RequestHeader, req wire.Request) (body []byte, err error) {
	defer func() {
		if _, told := errors.AsType[wire.ErrorCode](err); err != nil && !told {
			r.hangUp()
		}
	}()
	if _, err := r.conn.Write(wire.AppendCommand(nil, h, req)); err != nil {
		return nil, err
	}
	_ = r.conn.SetReadDeadline(time.Now().Add(10 * time.Second))
	head := make([]byte, wire.HeaderSize)
	if _, err := io.ReadFull(r.conn, head); err != nil {
		return nil, err
	}
	if wire.KindOf(head) == wire.FrameEviction {
		return nil, errors.New("evicted")
	}
	var a wire.ReplyHeader
	if err := a.Decode(head); err != nil {
		return nil, err
	}
	body = make([]byte, a.Size-wire.HeaderSize)
	if _, err := io.ReadFull(r.conn, body); err != nil {
		return nil, err
	}
	if a.Status != 0 {
		return nil, a.Status
	}
	if a.Operation.Framed() && len(body) > 0 {
		return wire.SplitResult(body)
	}
	return body, nil
}
