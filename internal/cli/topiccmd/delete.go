package topiccmd

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
)

type topicDeleteCmd struct {
	core.TopicArgs         `embed:""`
	topicSelection         `embed:""`
	review.BulkDeleteFlags `embed:""`
}

// Run deletes the topic, or those that the flags select.
func (c *topicDeleteCmd) Run(inv *core.Invocation) error {
	if c.byFlag() || c.DryRun {
		return c.deleteSelection(inv)
	}
	inv.Out.Executing("delete topic with ID: %s in stream with ID: %s", c.Topic, c.Stream)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	review.WarnOfDroppedSchedules(inv, c.Stream, c.Topic, review.AllRecords)
	if err := c.ConfirmTopic(inv, "Delete", c.TopicArgs); err != nil {
		return err
	}
	if err := conn.DeleteTopic(inv.Ctx, c.Stream.Name(), c.Topic.Name()); err != nil {
		return core.Failed(err, "delete %s", c.TopicArgs)
	}
	inv.Out.Result(core.Deleted{Deleted: true, Stream: c.Stream.String(), Topic: c.Topic.String()},
		"Deleted topic "+c.Path(),
		"Topic with ID: %s in stream with ID: %s deleted", c.Topic, c.Stream)
	return nil
}

// deleteSelection deletes nothing unless it finds all selected topics.
func (c *topicDeleteCmd) deleteSelection(inv *core.Invocation) error {
	names, err := c.selectNames(inv, "")
	if err == nil && !c.byFlag() {
		names[0], err = lookup.KafkaNameOf(inv, inv.Conn, c.TopicArgs)
	}
	if err != nil {
		return err
	}
	list := make([]review.Deletion, len(names))
	for i, name := range names {
		if list[i], err = c.prepare(inv, name); err != nil {
			return err
		}
	}
	return c.DeleteAll(inv, list, fmt.Sprintf("Delete %s with all records?", render.Plural(uint64(len(list)), "topic")))
}

func (c *topicDeleteCmd) prepare(inv *core.Invocation, name string) (d review.Deletion, _ error) {
	t, err := inv.KafkaTopic(inv.Conn, name)
	if err != nil {
		return d, err
	}
	pinned, err := inv.PinAlone(t.Object())
	if err != nil {
		return d, err
	}
	d.Title, d.Doc = t.String(), core.Deleted{Stream: t.Stream.String(), Topic: t.Topic.String(), Name: name}
	d.Effects = review.DroppedSchedules(inv, t.Stream, t.Topic, review.AllRecords)
	if c.DryRun || c.Asks(inv) {
		_, d.Contents = inv.TopicContents(t)
	}
	d.Run = func() error {
		if err := inv.Conn.DeleteTopic(pinned, t.Stream.Name(), t.Topic.Name()); err != nil {
			return core.Failed(err, "delete %s", t)
		}
		return nil
	}
	return d, nil
}
