package http

import "github.com/whippetmq/whippet/wire"

// pollingConsumer reads the consumer of a poll. An HTTP client cannot be a member of a group, and an external group cannot poll.
func (c *call) pollingConsumer() wire.Consumer {
	who := c.queryConsumer()
	if c.err == nil && who.Kind != wire.ConsumerSingle {
		c.refuse(wire.ErrFeatureUnavailable)
	}
	return who
}

// ofKind gives a consumer the kind that a consumer_kind names. Without one it stays a single consumer.
func (c *call) ofKind(who wire.Consumer, kind string) wire.Consumer {
	switch kind {
	case "", "consumer":
	case "consumer_group":
		who.Kind = wire.ConsumerGroup
	case "external_group":
		who.Kind = wire.ConsumerExternalGroup
	default:
		c.badRequest("consumer_kind takes consumer, consumer_group or external_group, not %q", kind)
	}
	return who
}
