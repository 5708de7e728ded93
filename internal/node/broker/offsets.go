package broker

import (
	"cmp"
	"context"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// offsetWrite is a request to store or delete an offset. It has everything that it needs from the connection's goroutine, so it can run
// on another.
type offsetWrite struct {
	offsetAnswer

	q        store.OffsetRequest
	bound    *binding
	attached *wire.Attachment
	expected expectation
	request  uint64 // for deduplication
}

// writeOffset answers 121 and 122.
func (c *Conn) writeOffset(bound *binding, q store.OffsetRequest, number uint64, to Answer) error {
	w := offsetWrite{offsetAnswer{c, c.numbers, number, to}, q, bound, c.attached, c.Routes.expected, c.takeNumber(number)}
	consumer, err := w.resolve()
	switch {
	case err != nil:
	case c.Detached.needed(&consumer):
		w.detach(consumer.Key)
	default:
		err = w.execute(c.ctx, consumer, c.inline())
	}
	if err != nil {
		return c.numbers.tell(number, wire.StatusOf(err), c.routing.Load())
	}
	return nil
}

// detach executes the write in the partition's queue.
func (w *offsetWrite) detach(part store.Key) {
	own := *w
	own.q = cloneOffsetRequest(w.q)
	w.c.Detached.enqueue(part.GroupID(), func(ctx context.Context) {
		consumer, err := own.resolve()
		switch {
		case err != nil:
		case ctx.Err() != nil:
			err = wire.ErrTransientNotAccepted
		default:
			err = own.execute(ctx, consumer, store.Submit{Inline: true})
		}
		if err != nil {
			own.to.Done(Outcome{Err: own.numbers.tell(own.number, wire.StatusOf(err), own.c.routing.Load())})
		}
	})
}

// cloneOffsetRequest returns a copy that is not in the gateway's memory.
func cloneOffsetRequest(q store.OffsetRequest) store.OffsetRequest {
	switch q := q.(type) {
	case *wire.StoreConsumerOffset:
		own := *q
		own.Stream, own.Topic, own.Consumer.ID = q.Stream.Clone(), q.Topic.Clone(), q.Consumer.ID.Clone()
		return &own
	case *wire.DeleteConsumerOffset:
		own := *q
		own.Stream, own.Topic, own.Consumer.ID = q.Stream.Clone(), q.Topic.Clone(), q.Consumer.ID.Clone()
		return &own
	}
	return q
}

// execute writes the offset here or on the primary. Without an error, w.to gets the outcome.
func (w *offsetWrite) execute(ctx context.Context, consumer store.Consumer, how store.Submit) error {
	c, from := w.c, w.expected.origin(w.bound)
	err := consumer.PrepareWrite(ctx)
	if err == nil && c.forwards() && (consumer.Part == nil || consumer.Part.Follows()) {
		o, local := c.b.cfg.Router.ForwardOffsetWrite(ctx, c.b.cfg.Router.Partition(consumer.Key), from, w.request, w.q)
		if err = o.Err; !local && (err == nil || o.Receipt != 0) {
			w.numbers.tell(w.number, wire.StatusOf(err), c.routing.Load())
			how.SetCork(true)
			w.to.Done(o)
			return nil
		}
		if local { // possibly with a replica that has arrived since
			if consumer, err = w.resolve(); err == nil {
				err = consumer.PrepareWrite(ctx)
			}
		}
	}
	switch {
	case err != nil:
		return err
	case consumer.Part == nil:
		return wire.ErrTransientNotAccepted
	}
	a, ok := c.b.offsets.Get().(*offsetAnswer)
	if !ok {
		a = new(offsetAnswer)
	}
	*a = w.offsetAnswer
	return consumer.WriteOffset(ctx, from, w.request, w.q, how, a)
}

// offsetAnswer records the outcome of an offset write under its request number before it passes the outcome on.
type offsetAnswer struct {
	c       *Conn
	numbers *numbers
	number  uint64
	to      Answer
}

// Done implements Answer.
func (a *offsetAnswer) Done(o Outcome) {
	if code := a.numbers.tell(a.number, wire.StatusOf(o.Err), a.c.routing.Load()); code != 0 {
		o.Err = code
	}
	b, to := a.c.b, a.to
	*a = offsetAnswer{}
	b.offsets.Put(a)
	to.Done(o)
}

// resolve finds and authorizes the consumer whose offset is to be written.
func (w *offsetWrite) resolve() (consumer store.Consumer, err error) {
	c, bound, q := w.c, w.bound, w.q.Target()
	who, err := c.admit(bound)
	switch {
	case !q.Partition.Given:
		return consumer, wire.ErrInvalidIdentifier
	case err != nil, !c.caughtUp(c.watermark.Load()):
		return consumer, wire.ErrTransientNotAccepted
	}
	member := bound.client
	if w.attached != nil {
		if err := c.b.checkAttachment(w.attached, bound.user); err != nil {
			return consumer, err
		}
		member = w.attached.ClientID
	}
	op := acl.Read
	if d, ok := w.q.(*wire.DeleteConsumerOffset); ok && !d.Rewind { // a rewind stores an offset
		op = acl.Delete
	}
	by := c.caller(who, c.b.cfg.Metadata.Catalog())
	if err := by.cat.CheckPins(bound.pins); err != nil {
		return consumer, err
	}
	consumer, err = by.resolveConsumer(member, metadata.ActionPoll, op, q.Consumer, q.Stream, q.Topic, q.Partition.ID)
	if err == nil && bound.pins != "" && q.Consumer.Kind == wire.ConsumerGroup { // a reset has pins, and a member's commit has none
		err = by.changeConsumer(op, q.Stream, q.Topic, q.Consumer)
	}
	switch err {
	case nil:
		part := c.b.cfg.Router.Partition(consumer.Key)
		err = cmp.Or(c.Routes.admit(w.expected, part, member), consumer.CheckOwner(), w.expected.checkConsumer(&consumer))
	case errNoStream, errNoTopic, errNoPartition:
		if !w.expected.given { // such a client drops its route only for the precise codes
			err = wire.ErrResourceNotFound
		}
	}
	return consumer, err
}

// readOffset answers 120.
func readOffset(ctx context.Context, a *Access, m *wire.GetConsumerOffset) (wire.Reply, error) {
	c := a.c
	describe := metadata.Action{Rule: metadata.RulePoll, Operation: acl.Describe}
	consumer, err := a.caller().resolveConsumer(a.bound.client, describe, acl.Describe, m.Consumer, m.Stream, m.Topic, m.Partition.ID)
	switch {
	case err == errNoStream, err == errNoTopic:
		return nil, nil
	case err != nil:
		return nil, err
	case consumer.Kind == wire.ConsumerGroup && a.Catalog.Group(m.Stream, m.Topic, m.Consumer.ID) == nil:
		return nil, nil
	}
	if err := c.Routes.expected.checkConsumer(&consumer); err != nil {
		return nil, err
	}
	read := func() (wire.Reply, error) {
		return c.b.cfg.Router.ReadOffset(ctx, consumer, m, !c.routing.Load()) // a routing client can ask another node
	}
	if c.Detached.needed(&consumer) {
		return c.Detached.read(read)
	}
	return read()
}
