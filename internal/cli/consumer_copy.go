package cli

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

// consumerCopyCmd lets a consumer or group of one kind continue where another has stopped.
type consumerCopyCmd struct {
	readerArgs `embed:""`
	To         ident  `arg:"" name:"to" help:"ID or name of the consumer or group that gets the positions. It is created if necessary."`
	ToKind     string `name:"to-kind" required:"" enum:"consumer,c,consumer-group,cg,kafka-group,kg" placeholder:"KIND" help:"Its kind: consumer (c), consumer-group (cg) or kafka-group (kg)."`

	confirmFlag `embed:""`
}

// Run copies the position in each partition in which the source has committed an offset.
func (c *consumerCopyCmd) Run(inv *invocation) error {
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	from, err := c.find(inv.ctx, conn)
	switch {
	case err != nil:
		return err
	case from == nil:
		return c.explainMissing(inv)
	}
	v := copyView{Copied: true}
	for _, l := range from.lags {
		if l.Stored {
			v.Partitions = append(v.Partitions, nextView{l.PartitionID, l.Next})
		}
	}
	if len(v.Partitions) == 0 {
		return fmt.Errorf("%s %s has no committed offsets on %s", kindText(from.Kind), c.Consumer, c.topicArgs)
	}
	err = c.reviewOverwrite(inv, readerArgs{topicArgs: c.topicArgs, Consumer: c.To, Kind: c.ToKind}, v.Partitions)
	if err != nil {
		return err
	}
	to := wire.Consumer{Kind: consumerKinds[c.ToKind], ID: c.To.Identifier}
	if name, named := c.To.Text(); named && to.Kind == wire.ConsumerGroup {
		_, err := conn.CreateConsumerGroup(inv.ctx, c.Stream.name(), c.Topic.name(), name)
		if err != nil && !errors.Is(err, wire.ErrConsumerGroupNameAlreadyExists) {
			return failed(err, "create consumer group %s for %s", c.To, c.topicArgs)
		}
	}
	if err := setPositions(inv.ctx, conn, c.topicArgs, to, c.To, v.Partitions); err != nil {
		return err
	}
	done := fmt.Sprintf("Copied the positions of %s %s to %s %s on %s (%s)", kindText(from.Kind), c.Consumer, kindText(to.Kind), c.To,
		c.path(), plural(uint64(len(v.Partitions)), "partition"))
	inv.out.Result(v, done, "%s", done)
	return nil
}

type copyView struct {
	Copied     bool       `json:"copied"`
	Partitions []nextView `json:"partitions"`
}
