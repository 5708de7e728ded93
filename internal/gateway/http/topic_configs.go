package http

import (
	"net/http"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// The options of a topic of a stream may include any of Kafka's configs. Those that are not options are checked first, and applied
// after the request's other changes.

func postTopic(c *call) error {
	q := createTopic(c)
	var err error
	if q.Options, c.configs, err = topicconfig.SplitCreate(q.Options); err != nil {
		c.refuse(err)
	}
	if len(c.configs) == 0 {
		return create(func(*call) *wire.CreateTopic { return q }, apijson.TopicDetailsOf)(c)
	}
	if _, err := c.change(q); err != nil {
		return err
	}
	if _, err := c.applyConfigs(q.Stream, wire.Name(q.Name), false); err != nil {
		return command.Refusef(wire.StatusOf(err), "the topic was created, but without its Kafka configs: %v", err)
	}
	reply, err := c.get(&wire.GetTopic{Stream: q.Stream, Topic: wire.Name(q.Name)})
	if err != nil {
		return err
	}
	return c.json(c.complete(apijson.TopicDetailsOf(reply.(*wire.TopicDetails))))
}

func putTopic(c *call) error {
	q := decodeUpdate(c, wire.ScopeTopic, func(c *call) *wire.UpdateTopic {
		q := updateTopic(c)
		named := command.UpdateResource{Set: q.Options}
		c.takeConfigs(&named)
		q.Options = named.Set
		return q
	})
	if len(c.configs) == 0 || c.err != nil {
		return change(func(*call) wire.Request { return q })(c)
	}
	pin := c.g.cfg.Broker.PinIssuer()
	t, err := c.applyConfigs(c.stream(), c.topic(), q != nil)
	if err == nil && q != nil {
		c.pins += pin(wire.Object{Kind: wire.ObjectTopic, Stream: wire.ID(t.StreamID), Topic: wire.ID(t.TopicID)})
		if _, err = c.change(q); err == nil {
			_, err = c.applyConfigs(wire.ID(t.StreamID), wire.ID(t.TopicID), false) // it may have been renamed
		}
	}
	if err != nil {
		return err
	}
	return c.empty(http.StatusNoContent)
}

// takeConfigs moves the configs of an update to c.configs.
func (c *call) takeConfigs(q *command.UpdateResource) {
	var err error
	if q.Set, q.Reset, c.configs, err = topicconfig.SplitUpdate(q.Set, q.Reset); err != nil {
		c.refuse(err)
	}
}

// applyConfigs applies or checks c.configs, and returns the topic as it was before.
func (c *call) applyConfigs(stream, topic wire.Identifier, dryRun bool) (*wire.KafkaTopic, error) {
	if c.err != nil {
		return nil, c.err
	}
	t, err := c.kafkaTopic(wire.GetKafkaTopics{Select: wire.SelectByStream, Stream: stream, Topic: topic})
	if err == nil {
		_, err = c.configure(wire.ConfigureKafkaTopic{Name: t.Name, Configs: c.configs, DryRun: dryRun})
	}
	return t, err
}
