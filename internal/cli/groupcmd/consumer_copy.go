package groupcmd

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/wire"
)

// consumerCopyCmd lets a consumer or group of one kind continue where another has stopped.
type consumerCopyCmd struct {
	core.TopicArgs `embed:""`
	Consumer       core.Ident `arg:"" name:"consumer" help:"ID or name of the consumer or group."`
	Kind           string     `name:"kind" short:"k" enum:"any,consumer,c,consumer-group,cg,external-group,eg,kafka-group,kg" default:"any" help:"consumer (c), consumer-group (cg) or kafka-group (kg); required only if several have this name. An external-group (eg) needs this flag and its name; its offsets are copied unchanged."`
	To             core.Ident `arg:"" name:"to" help:"ID or name of the consumer or group that gets the positions. It is created if necessary."`
	ToKind         string     `name:"to-kind" required:"" enum:"consumer,c,consumer-group,cg,kafka-group,kg" placeholder:"KIND" help:"Its kind: consumer (c), consumer-group (cg) or kafka-group (kg)."`

	review.ConfirmFlag `embed:""`
}

// Run copies the position in each partition in which the source has committed an offset.
func (c *consumerCopyCmd) Run(inv *core.Invocation) error {
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	source := lookup.ReaderArgs{TopicArgs: c.TopicArgs, Consumer: c.Consumer, Kind: c.Kind}
	from, err := source.Find(inv.Ctx, conn)
	switch {
	case err != nil:
		return err
	case from == nil:
		return source.ExplainMissing(inv)
	}
	to := wire.Consumer{Kind: core.ConsumerKinds[c.ToKind], ID: c.To.Identifier}
	v := copyView{Copied: true}
	for _, l := range from.Lags {
		if l.Stored {
			v.Partitions = append(v.Partitions, render.NextView{Partition: l.PartitionID, Next: nextAfterCopy(l, to.Kind)})
		}
	}
	if len(v.Partitions) == 0 {
		return fmt.Errorf("%s %s has no committed offsets on %s", render.KindText(from.Kind), c.Consumer, c.TopicArgs)
	}
	err = c.ReviewOverwrite(inv, lookup.ReaderArgs{TopicArgs: c.TopicArgs, Consumer: c.To, Kind: c.ToKind}, v.Partitions)
	if err != nil {
		return err
	}
	if name, named := c.To.Text(); named && to.Kind == wire.ConsumerGroup {
		_, err := conn.CreateConsumerGroup(inv.Ctx, c.Stream.Name(), c.Topic.Name(), name)
		if err != nil && !errors.Is(err, wire.ErrConsumerGroupNameAlreadyExists) {
			return core.Failed(err, "create consumer group %s for %s", c.To, c.TopicArgs)
		}
	}
	if err := setPositions(inv.Ctx, conn, c.TopicArgs, to, c.To, v.Partitions); err != nil {
		return err
	}
	done := fmt.Sprintf("Copied the positions of %s %s to %s %s on %s (%s)", render.KindText(from.Kind), c.Consumer, render.KindText(to.Kind),
		c.To,
		c.Path(), render.Plural(uint64(len(v.Partitions)), "partition"))
	inv.Out.Result(v, done, "%s", done)
	return nil
}

// nextAfterCopy returns the offset that the receiver of a copy reads next. Only the system that coordinates an external group knows
// whether it commits the last or the next offset, so the receiver gets the same number as its committed offset.
func nextAfterCopy(l wire.Lag, to wire.ConsumerKind) uint64 {
	switch {
	case l.Kind != wire.ConsumerExternalGroup:
		return l.Next
	case to == wire.ConsumerKafkaGroup:
		return l.Offset
	}
	return l.Offset + 1
}

type copyView struct {
	Copied     bool              `json:"copied"`
	Partitions []render.NextView `json:"partitions"`
}
