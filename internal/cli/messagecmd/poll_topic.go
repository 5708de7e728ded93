package messagecmd

import (
	"errors"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/wire"
)

// topicMessagesView is the document of messages of a whole topic.
type topicMessagesView struct {
	Count    int          `json:"count"`
	Messages []placedView `json:"messages"`
}

// all reads every partition once, and shows the first or last messages of the topic in the order of their time.
func (c *messagePollCmd) all(inv *core.Invocation, conn *client.Client, r client.PollRequest, file io.Writer) error {
	start := time.Now()
	topic, err := conn.Topic(inv.Ctx, r.Stream, r.Topic)
	if err != nil {
		return core.Failed(err, "poll %s", c.TopicArgs)
	}
	r.AutoCommit = false // what is read and not shown would be passed, too
	var found []client.Received
	for _, p := range topic.Partitions {
		r.Partition = p.ID
		polled, err := pollCount(inv.Ctx, conn, r) // not released: what is found points into it
		if err != nil {
			return core.Failed(err, "poll partition %d of %s", p.ID, c.TopicArgs)
		}
		found = byTime(found, slices.Collect(polled.Messages()))
		if most := int(r.Count); len(found) > most && r.Strategy.Kind == wire.StrategyLast {
			found = found[len(found)-most:]
		} else if len(found) > most {
			found = found[:most]
		}
	}
	if err := errors.Join(c.showAll(inv, found, time.Since(start), file), inv.Out.Err()); err != nil || !c.AutoCommit {
		return err
	}
	passed := map[uint32]uint64{}
	for _, m := range found {
		passed[m.Partition] = m.Offset
	}
	for partition, offset := range passed {
		if err := conn.StoreConsumerOffset(inv.Ctx, r.Consumer, r.Stream, r.Topic, partition, offset); err != nil {
			return core.Failed(err, "commit the offset of consumer %s in partition %d of %s", c.Consumer, partition, c.TopicArgs)
		}
	}
	return nil
}

// byTime merges messages of different partitions. Those of one partition keep their order, whatever the clocks of the nodes did.
func byTime(a, b []client.Received) []client.Received {
	out := make([]client.Received, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if b[0].Timestamp < a[0].Timestamp {
			out, b = append(out, b[0]), b[1:]
		} else {
			out, a = append(out, a[0]), a[1:]
		}
	}
	return append(append(out, a...), b...)
}

func (c *messagePollCmd) showAll(inv *core.Invocation, found []client.Received, took time.Duration, file io.Writer) error {
	messages := make([]wire.MessageView, 0, len(found))
	for _, m := range found {
		messages = append(messages, m.MessageView)
	}
	switch {
	case file != nil:
		return c.keep(inv, messages, file)
	case inv.Out.JSON:
		v := topicMessagesView{Count: len(found), Messages: []placedView{}}
		for _, m := range found {
			v.Messages = append(v.Messages, placedView{m.Partition, c.viewMessage(m.MessageView)})
		}
		inv.Out.Document(v)
		return nil
	}
	c.polled(inv, messages, took)
	header, rows := c.rows(inv, messages)
	for i, m := range found {
		rows[i] = slices.Insert(rows[i], 0, strconv.FormatUint(uint64(m.Partition), 10))
	}
	inv.Out.Sheet(output.Sheet{Header: slices.Insert(header, 0, "Partition"), Rows: rows})
	return nil
}
