package broker

import (
	"cmp"

	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

// writeOffset answers 121 and 122.
func (c *Conn) writeOffset(bound *binding, q store.OffsetRequest, number uint64, to Answer) error {
	request := c.takeNumber(number)
	consumer, err := c.resolveOffsetWrite(bound, q.Target())
	if err == nil && c.forwards() && (consumer.Part == nil || consumer.Part.Follows()) {
		part := c.b.cfg.Router.Partition(consumer.Key)
		o, local := c.b.cfg.Router.ForwardOffsetWrite(c.ctx, part, c.Routes.expected.origin(bound), request, q)
		if err = o.Err; !local && (err == nil || o.Receipt != 0) {
			c.numbers.tell(number, wire.StatusOf(err), c.routing.Load())
			c.inline.SetCork(true)
			to.Done(o)
			return nil
		}
		if local { // possibly with a replica that has arrived since
			consumer, err = c.resolveOffsetWrite(bound, q.Target())
		}
	}
	if err == nil && consumer.Part == nil {
		err = wire.ErrTransientNotAccepted
	}
	if err == nil {
		a, ok := c.b.offsets.Get().(*offsetAnswer)
		if !ok {
			a = new(offsetAnswer)
		}
		*a = offsetAnswer{c, c.numbers, number, to}
		err = consumer.WriteOffset(c.ctx, c.Routes.expected.origin(bound), request, q, c.inline, a)
	}
	if err != nil {
		return c.numbers.tell(number, wire.StatusOf(err), c.routing.Load())
	}
	return nil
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

// resolveOffsetWrite resolves and authorizes the consumer whose offset is to be written.
func (c *Conn) resolveOffsetWrite(bound *binding, q wire.GetConsumerOffset) (consumer store.Consumer, err error) {
	switch {
	case !q.Partition.Given:
		return consumer, wire.ErrInvalidIdentifier
	case !c.caughtUp(c.watermark.Load()):
		return consumer, wire.ErrTransientNotAccepted
	}
	member := bound.client
	if c.attached != nil {
		if err := c.b.checkAttachment(c.attached, bound.user); err != nil {
			return consumer, err
		}
		member = c.attached.ClientID
	}
	switch consumer, err = c.b.resolveConsumer(bound.user, member, metadata.RulePoll, q.Consumer, q.Stream, q.Topic, q.Partition.ID); err {
	case nil:
		part := c.b.cfg.Router.Partition(consumer.Key)
		if err = cmp.Or(c.Routes.admit(part, member), c.Routes.expected.checkConsumer(&consumer)); err == nil {
			err = consumer.PrepareWrite(c.ctx)
		}
	case errNoStream, errNoTopic, errNoPartition:
		if !c.Routes.expected.given { // such a client drops its route only for the precise codes
			err = wire.ErrResourceNotFound
		}
	}
	return consumer, err
}

// readOffset answers 120.
func (c *Conn) readOffset(bound *binding, m *wire.GetConsumerOffset) (wire.Reply, error) {
	consumer, err := c.b.resolveConsumer(bound.user, bound.client, metadata.RulePoll, m.Consumer, m.Stream, m.Topic, m.Partition.ID)
	switch {
	case err == errNoStream, err == errNoTopic:
		return nil, nil
	case err != nil:
		return nil, err
	case consumer.Kind == wire.ConsumerGroup && c.b.cfg.Metadata.Catalog().Group(m.Stream, m.Topic, m.Consumer.ID) == nil:
		return nil, nil
	}
	if err := c.Routes.expected.checkConsumer(&consumer); err != nil {
		return nil, err
	}
	return c.b.cfg.Router.ReadOffset(c.ctx, consumer, m, !c.routing.Load()) // a routing client can ask another node
}

// lags answers 9005.
func (c *Conn) lags(bound *binding, m *wire.GetLags) (wire.Reply, error) {
	t, err := c.b.readableTopic(bound, m.Stream, m.Topic)
	if err != nil {
		return nil, err
	}
	lags, err := c.b.cfg.Router.Lags(c.ctx, t, m)
	if err != nil {
		return nil, err
	}
	if m.Kafka && c.b.authorizeBackup(bound) != nil {
		for i := range lags.Lags {
			lags.Lags[i].Metadata = "" // it belongs to the group, and the user may only read the topic
		}
	}
	return lags, nil
}

// holders answers 9004.
func (c *Conn) holders(bound *binding, m *wire.GetHolders) (wire.Reply, error) {
	t, err := c.b.readableTopic(bound, m.Stream, m.Topic)
	if err != nil {
		return nil, err
	}
	holders, err := c.b.cfg.Router.Holders(c.ctx, t)
	if err != nil {
		return nil, err
	}
	return holders, nil
}
