package simulation

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// Clients run in clientNetwork: operators and observers on clientHost, and each workload on a host of its own.
	clientNetwork = "127.0.1."
	clientHost    = clientNetwork + "1"
	// staleness is how long after a commit a replica may still report the end before it.
	staleness = model.StallBound
)

func isClientConn(c *simnet.Conn) bool {
	return strings.HasPrefix(c.RemoteAddr().String(), clientNetwork)
}

// newClient returns a Go client that tries the given nodes first, and then every address that a node may ever have.
func (w *world) newClient(preferred ...*node) *client.Client { return w.newClientWith(preferred) }

func (w *world) newClientWith(preferred []*node, options ...client.Option) *client.Client {
	o := client.Options{Username: rootUser, Password: rootPassword, Dialer: w.dialer(clientHost), RequestTimeout: w.stretch(patience)}
	client.WithLogger(slog.New(slog.DiscardHandler))(&o) // instead of the default logger
	for _, n := range preferred {
		o.Addresses = append(o.Addresses, address(n.host, clientPort))
	}
	for i := range maxNodes {
		if a := address(nodeHost(i), clientPort); !slices.Contains(o.Addresses, a) {
			o.Addresses = append(o.Addresses, a)
		}
	}
	for _, option := range options {
		option(&o)
	}
	c, err := client.New(o)
	if err != nil {
		panic(err) // the options are the simulation's own
	}
	return c
}

// newClientWith returns a client on the workload's machine.
func (a *actor) newClientWith(preferred []*node, options ...client.Option) *client.Client {
	return a.world.newClientWith(preferred, append([]client.Option{client.WithDialer(simnet.Dialer(a.dial))}, options...)...)
}

// connect returns a workload's client, whose session is on any node.
func (a *actor) connect(options ...client.Option) *client.Client {
	members := a.members()
	c := a.newClientWith(members[a.rng.IntN(max(1, len(members))):], options...)
	_ = a.try("connect", c.Connect) // it keeps trying
	return c
}

// newClientAt returns a client that can reach only one node, so that it stays there whatever happens to the node.
func (a *actor) newClientAt(n *node, options ...client.Option) *client.Client {
	own := address(n.host, clientPort)
	dial := simnet.Dialer(func(ctx context.Context, to string) (net.Conn, error) {
		if to != own {
			return nil, syscall.ENETUNREACH
		}
		return a.dial(ctx, to)
	})
	return a.newClientWith(nil, append(options, client.WithAddresses(own), client.WithDialer(dial), client.WithRouting(false))...)
}

// connectToEach returns for each node a client that cannot reach any other, so that it stays there whatever happens to the node. The
// last client is an ordinary one. anyClient picks one, but not that of a removed node. The caller must call closeAll.
func (a *actor) connectToEach() (anyClient func() *client.Client, closeAll func()) {
	var clients []*client.Client
	nodes := a.members()
	for _, n := range nodes {
		c := a.newClientAt(n)
		_ = a.try("connect", c.Connect) // it keeps trying
		clients = append(clients, c)
	}
	clients = append(clients, a.connect(client.WithRouting(oneIn(a.rng, 2))))
	anyClient = func() *client.Client {
		for {
			if i := a.rng.IntN(len(clients)); i == len(nodes) || !nodes[i].gone.Load() {
				return clients[i]
			}
		}
	}
	return anyClient, func() {
		for _, c := range clients {
			a.closeClient(c)
		}
	}
}

func (w *world) closeClient(c *client.Client) {
	w.within(5*time.Second+grace, model.ClientsRecover, "closing a client", func() { _ = c.Close() }) // it reports unsent messages
}

// connected binds a command to a client, which it connects first.
func connected(c *client.Client, command func(context.Context, *client.Client) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := c.Connect(ctx); err != nil {
			return err
		}
		return command(ctx, c)
	}
}

// message returns the message of a send. Its ID carries the partition, for byMessageID.
func (w *world) message(s *model.Send) client.Message {
	m := client.Message{Payload: w.topic(s.Partition.Topic).payload(s.ID)}
	if s.Tombstone {
		m = client.Tombstone([]byte(s.Key))
	} else if s.Key != "" {
		m.Headers = wire.KeyHeaders([]byte(s.Key), false)
	}
	m.Headers = append(m.Headers, w.delayHeaders(s)...)
	m.ID, m.Key = wire.U128{Hi: uint64(s.Partition.ID), Lo: uint64(s.ID) + 1}, nil
	return m
}

type byMessageID struct{}

func (byMessageID) Partition(m *client.Message, _ uint32) uint32 { return uint32(m.ID.Hi) }

// finish records the outcome of a send.
func (a *actor) finish(s *model.Send, conf client.Confirmation, err error) {
	switch {
	case err == nil && conf.Known:
		a.history.Finish(s, model.Acknowledged, conf.Offset)
		a.wasServed(s.Partition, acknowledgement)
	case err == nil:
		a.history.Finish(s, model.Acknowledged, model.NoOffset)
	case errors.Is(err, client.ErrOutcomeUnknown):
		if strings.Contains(err.Error(), "the topic was deleted or recreated") {
			a.history.StaleTopic(s)
		}
		a.history.Finish(s, model.Unknown, 0)
		a.saw("outcome unknown")
	default:
		a.history.Finish(s, model.Refused, 0)
	}
}

// send sends one message and waits for its outcome.
func (a *actor) send(c *client.Client, p model.Partition, timed bool) error {
	return a.sendRecorded(c, a.newSend(p, timed))
}

func (a *actor) sendRecorded(c *client.Client, s *model.Send) error {
	p := s.Partition
	return a.try("send to "+p.String(), func(ctx context.Context) error {
		conf, err := c.Send(ctx, stream, p.Topic, wire.PartitionID(p.ID), a.message(s))
		a.finish(s, conf, err)
		return err
	})
}

func (w *world) record(t *topic, m client.Received) model.Record {
	if m.IsTombstone() {
		return model.Record{Offset: m.Offset, Send: w.history.TombstoneOf(string(m.Key()))}
	}
	id := t.identify(m.Payload)
	w.history.Stamp(id, time.UnixMicro(int64(m.Timestamp)).Sub(w.began))
	return model.Record{Offset: m.Offset, Send: id}
}

// poll reads from an offset. The caller records the result.
func (w *world) poll(ctx context.Context, c *client.Client, who string, p model.Partition, from uint64, count uint32) (model.Read, error) {
	var polled *client.Polled
	began := w.now()
	err := w.call(ctx, who, "poll "+p.String(), connected(c, func(ctx context.Context, c *client.Client) (err error) {
		polled, err = c.Poll(ctx, client.PollRequest{
			Stream: stream, Topic: p.Topic, Partition: p.ID, Strategy: wire.FromOffset(from), Count: count,
		})
		return err
	}))
	if err != nil {
		return model.Read{}, err
	}
	defer polled.Release()
	return w.newRead(who, p, from, began, polled), nil
}

func (w *world) newRead(who string, p model.Partition, from uint64, began model.Time, polled *client.Polled) model.Read {
	r := model.Read{Reader: who, Partition: p, Span: w.since(began), From: from, Newest: polled.CurrentOffset, Checks: model.NoSilentLoss}
	t := w.topic(p.Topic)
	for m := range polled.Messages() {
		r.Records = append(r.Records, w.record(t, m))
	}
	switch {
	case len(r.Records) == 0 && w.realClock:
	case len(r.Records) == 0:
		r.EndAsOf = max(1, began-staleness)
	case r.Records[0].Offset > from && t.Cleanup == model.Compacted:
		w.rec.saw(readsCompacted)
	case r.Records[0].Offset > from && (t.Cleanup == model.BySize || t.Expiry > 0):
		w.rec.saw(readsTrimmed)
	}
	return r
}

// next returns the offset after a read, and whether there may be more.
func next(r model.Read) (offset uint64, more bool) {
	if len(r.Records) == 0 {
		return r.From, false
	}
	return r.Records[len(r.Records)-1].Offset + 1, true
}
