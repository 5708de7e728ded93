package cli

import (
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

type topicDeleteCmd struct {
	topicArgs       `embed:""`
	topicSelection  `embed:""`
	bulkDeleteFlags `embed:""`
}

// Run deletes the topic, or those that the flags select.
func (c *topicDeleteCmd) Run(inv *invocation) error {
	if c.byFlag() || c.DryRun {
		return c.deleteSelection(inv)
	}
	inv.out.Executing("delete topic with ID: %s in stream with ID: %s", c.Topic, c.Stream)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	inv.warnOfDroppedSchedules(c.Stream, c.Topic, allRecords)
	if err := c.confirmTopic(inv, "Delete", c.topicArgs); err != nil {
		return err
	}
	if err := conn.DeleteTopic(inv.ctx, c.Stream.name(), c.Topic.name()); err != nil {
		return failed(err, "delete %s", c.topicArgs)
	}
	inv.out.Result(deleted{Deleted: true, Stream: c.Stream.String(), Topic: c.Topic.String()},
		"Deleted topic "+c.path(),
		"Topic with ID: %s in stream with ID: %s deleted", c.Topic, c.Stream)
	return nil
}

// deleteSelection deletes nothing unless it finds all selected topics.
func (c *topicDeleteCmd) deleteSelection(inv *invocation) error {
	names, err := c.selectNames(inv, "")
	if err == nil && !c.byFlag() {
		names[0], err = kafkaNameOf(inv, inv.conn, c.topicArgs)
	}
	if err != nil {
		return err
	}
	list := make([]deletion, len(names))
	for i, name := range names {
		if list[i], err = c.prepare(inv, name); err != nil {
			return err
		}
	}
	return c.deleteAll(inv, list, fmt.Sprintf("Delete %s with all records?", plural(uint64(len(list)), "topic")))
}

func (c *topicDeleteCmd) prepare(inv *invocation, name string) (d deletion, _ error) {
	t, err := inv.kafkaTopic(inv.conn, name)
	if err != nil {
		return d, err
	}
	pinned, err := inv.pinAlone(t.object())
	if err != nil {
		return d, err
	}
	d.title, d.doc = t.String(), deleted{Stream: t.Stream.String(), Topic: t.Topic.String(), Name: name}
	d.effects = inv.droppedSchedules(t.Stream, t.Topic, allRecords)
	if c.DryRun || c.asks(inv) {
		_, d.contents = inv.topicContents(t)
	}
	d.run = func() error {
		if err := inv.conn.DeleteTopic(pinned, t.Stream.name(), t.Topic.name()); err != nil {
			return failed(err, "delete %s", t)
		}
		return nil
	}
	return d, nil
}

// object returns the topic for a pin.
func (t topicArgs) object() wire.Object {
	return wire.Object{Kind: wire.ObjectTopic, Stream: t.Stream.Identifier, Topic: t.Topic.Identifier}
}
