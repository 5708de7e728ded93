package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// maxSegments is the largest number of segments that the command line takes at once.
const maxSegments = 100_000

// partitionCmd groups the commands about partitions.
type partitionCmd struct {
	Create partitionCreateCmd `cmd:"" name:"create" aliases:"c" help:"Add partitions to a topic."`
	Delete partitionDeleteCmd `cmd:"" name:"delete" aliases:"d" help:"Delete the partitions with the highest IDs."`

	Move        partitionMoveCmd    `cmd:"" name:"move" help:"Move a partition's replica from one node to another."`
	Recover     partitionRecoverCmd `cmd:"" name:"recover" help:"Resume an offline partition from the best copy that is left."`
	Discard     partitionDiscardCmd `cmd:"" name:"discard" help:"Replace a partition whose replicas are lost by an empty one."`
	MovePrimary movePrimaryCmd      `cmd:"" name:"move-primary" help:"Move a partition's leader to another node, and make that its preferred node."`
}

type partitionCreateCmd struct {
	topicArgs `embed:""`
	Count     uint32 `arg:"" name:"count" help:"Number of partitions, 1 to 1000."`
}

type partitionsView struct {
	Created bool   `json:"created"`
	Stream  string `json:"stream"`
	Topic   string `json:"topic"`
	Count   uint32 `json:"partitions_count"`
}

// Run adds partitions.
func (c *partitionCreateCmd) Run(inv *invocation) error {
	if err := checkCount(c.Count, wire.MaxPartitionsPerRequest); err != nil {
		return err
	}
	n := plural(c.Count, "partition")
	inv.out.Executing("create %s for topic with ID: %s and stream with ID: %s", n, c.Topic, c.Stream)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	if err := conn.CreatePartitions(inv.ctx, c.Stream.name(), c.Topic.name(), c.Count); err != nil {
		return failed(err, "create %s for %s", n, c.topicArgs)
	}
	inv.out.Result(partitionsView{true, c.Stream.String(), c.Topic.String(), c.Count},
		fmt.Sprintf("Added %s to %s", n, c.path()),
		"Created %s for topic with ID: %s and stream with ID: %s", n, c.Topic, c.Stream)
	return nil
}

type partitionDeleteCmd struct {
	topicArgs   `embed:""`
	Count       uint32 `arg:"" name:"count" help:"Number of partitions, 1 to 1000."`
	confirmFlag `embed:""`
}

// Run deletes partitions.
func (c *partitionDeleteCmd) Run(inv *invocation) error {
	if err := checkCount(c.Count, wire.MaxPartitionsPerRequest); err != nil {
		return err
	}
	n := plural(c.Count, "partition")
	inv.out.Executing("delete %s for topic with ID: %s and stream with ID: %s", n, c.Topic, c.Stream)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	inv.warnOfNewTopicID(c.Stream, c.Topic, "Deleting partitions gives it a new topic id")
	inv.warnOfDroppedSchedules(c.Stream, c.Topic, lastPartitions(c.Count))
	if err := c.confirm(inv, "Delete the last %s of %s, including the records?", n, c.path()); err != nil {
		return err
	}
	if err := conn.DeletePartitions(inv.ctx, c.Stream.name(), c.Topic.name(), c.Count); err != nil {
		return failed(err, "delete %s of %s", n, c.topicArgs)
	}
	inv.out.Result(deleted{Deleted: true, Stream: c.Stream.String(), Topic: c.Topic.String(), Partitions: c.Count},
		fmt.Sprintf("Deleted %s from %s", n, c.path()),
		"Deleted %s for topic with ID: %s and stream with ID: %s", n, c.Topic, c.Stream)
	return nil
}

type partitionDiscardCmd struct {
	topicArgs   `embed:""`
	Partition   uint32 `arg:"" name:"partition" help:"Partition ID."`
	Force       bool   `name:"force" help:"Also delete the replicas and objects that \"partition recover\" could save."`
	confirmFlag `embed:""`
}

// Run recreates the partition.
func (c *partitionDiscardCmd) Run(inv *invocation) error {
	inv.out.Executing("discard partition %d of %s", c.Partition, c.topicArgs)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	inv.warnOfDroppedSchedules(c.Stream, c.Topic, onePartition(c.Partition))
	if err := c.confirm(inv, "Delete all records, tiered objects and committed offsets of %s/%d?", c.path(), c.Partition); err != nil {
		return err
	}
	discard := conn.DiscardPartition
	if c.Force {
		discard = conn.ForceDiscardPartition
	}
	if err := discard(inv.ctx, c.Stream.name(), c.Topic.name(), c.Partition); err != nil {
		return placementFailed(err, "discard %s/%d", c.path(), c.Partition)
	}
	effect := "it starts again at offset 0"
	if c.Stream.text == metadata.KafkaStream && c.Topic.text == controller.OffsetsTopic {
		effect = "its groups have lost their committed offsets, and start at auto.offset.reset"
	}
	inv.out.Done(deleted{Deleted: true, Stream: c.Stream.String(), Topic: c.Topic.String(), Partition: &c.Partition},
		"Discarded %s/%d; %s", c.path(), c.Partition, effect)
	return nil
}

// segmentCmd groups the commands about segments.
type segmentCmd struct {
	Delete segmentDeleteCmd `cmd:"" name:"delete" aliases:"d" help:"Delete the oldest sealed segments of a partition."`
}

type segmentDeleteCmd struct {
	topicArgs   `embed:""`
	Partition   uint32 `arg:"" name:"partition" help:"Partition ID."`
	Count       uint32 `arg:"" name:"count" help:"Maximum number of segments, 1 to 100000."`
	confirmFlag `embed:""`
}

type segmentsView struct {
	Deleted   bool         `json:"deleted"`
	Stream    string       `json:"stream"`
	Topic     string       `json:"topic"`
	Partition uint32       `json:"partition_id"`
	Segments  uint32       `json:"segments_count"`
	Held      []holderView `json:"held_back,omitempty"`
}

// Run deletes segments, and tells what became of it: the newest one stays, and so does what a consumer has yet to read.
func (c *segmentDeleteCmd) Run(inv *invocation) error {
	if err := checkCount(c.Count, maxSegments); err != nil {
		return err
	}
	n := plural(c.Count, "segment")
	inv.out.Executing("delete %s for topic with ID: %s, stream with ID: %s and partition with ID: %d", n, c.Topic, c.Stream, c.Partition)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	before, err := c.segments(inv.ctx, conn)
	if err != nil {
		return failed(err, "delete %s of partition %d, %s", n, c.Partition, c.topicArgs)
	}
	if err := c.confirm(inv, "Delete the oldest %s of %s, partition %d?", n, c.path(), c.Partition); err != nil {
		return err
	}
	if err := conn.DeleteSegments(inv.ctx, c.Stream.name(), c.Topic.name(), c.Partition, c.Count); err != nil {
		return failed(err, "delete %s of partition %d, %s", n, c.Partition, c.topicArgs)
	}
	v := segmentsView{Stream: c.Stream.String(), Topic: c.Topic.String(), Partition: c.Partition, Segments: c.Count}
	if inv.Name != iggyName { // which says what it was asked for
		left, err := c.segments(inv.ctx, conn)
		if err != nil {
			return failed(err, "count the remaining segments of partition %d, %s", c.Partition, c.topicArgs)
		}
		v.Segments = before - min(before, left) // one less for each that was begun meanwhile
		if v.Held, err = heldBack(inv.ctx, conn, c.topicArgs); err != nil {
			return err
		}
		v.Held = slices.DeleteFunc(v.Held, func(h holderView) bool { return h.Partition != c.Partition })
	}
	v.Deleted = v.Segments > 0
	inv.out.Result(v,
		fmt.Sprintf("Deleted %s from %s, partition %d", plural(v.Segments, "segment"), c.path(), c.Partition),
		"Deleted %s for topic with ID: %s, stream with ID: %s and partition with ID: %d",
		plural(v.Segments, "segment"), c.Topic, c.Stream, c.Partition)
	for _, h := range v.Held {
		inv.out.Line("Held back: %s", h)
	}
	switch {
	case slices.ContainsFunc(v.Held, func(h holderView) bool { return h.Kind == kindText(wire.ConsumerQueue) }):
		inv.out.Line("A queue holds segments until it has finished their messages, or until \"whippet queue update --no-hold-retention\".")
	case len(v.Held) > 0:
		inv.out.Line("These segments are deleted once they are consumed, or after \"whippet consumer-offset delete\" removes the consumer's " +
			"offset.")
	case v.Segments < c.Count:
		inv.out.Line("The active segment cannot be deleted. %s.", inv.out.Text(trimAdvice, `To delete all messages, run "whippet topic purge"`))
	}
	return nil
}

// segments is how many the partition has.
func (c *segmentDeleteCmd) segments(ctx context.Context, conn *client.Client) (uint32, error) {
	t, err := conn.Topic(ctx, c.Stream.name(), c.Topic.name())
	if err != nil {
		return 0, err
	}
	for _, p := range t.Partitions {
		if p.ID == c.Partition {
			return p.SegmentsCount, nil
		}
	}
	return 0, wire.ErrPartitionNotFound
}

func checkCount(n, most uint32) error {
	if n < 1 || n > most {
		return badUsage("COUNT is %d, but must be 1 to %d", n, most)
	}
	return nil
}
