package groupcmd

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/wire"
)

// ConsumerCmd groups the commands about how far consumers are, single ones and groups alike.
type ConsumerCmd struct {
	List  consumerListCmd  `cmd:"" name:"list" aliases:"l" help:"List the consumers and groups of a topic with their lag."`
	Get   consumerGetCmd   `cmd:"" name:"get" aliases:"g" help:"Show the assignment and lag of a consumer or group per partition."`
	Lag   consumerLagCmd   `cmd:"" name:"lag" help:"Show the lag of all groups, consumers and queues, largest first."`
	Reset consumerResetCmd `cmd:"" name:"reset" pins:"" aliases:"r" help:"Reset the offsets of a consumer, or of a group without active members."`
	Copy  consumerCopyCmd  `cmd:"" name:"copy" pins:"" help:"Copy the positions of a consumer or group to another, for example from an Iggy group to a Kafka group."`
}

// allReaders returns the readers of a topic, followed by its external groups.
func allReaders(ctx context.Context, conn *client.Client, t core.TopicArgs) ([]core.Reader, error) {
	all, err := core.Readers(ctx, conn, t)
	if err != nil {
		return nil, err
	}
	external, err := core.ExternalReaders(ctx, conn, t)
	return append(all, external...), err
}

// listedReaders is allReaders followed by the topic's Kafka groups.
func listedReaders(ctx context.Context, conn *client.Client, t core.TopicArgs) ([]core.Reader, error) {
	all, err := allReaders(ctx, conn, t)
	if err != nil {
		return nil, err
	}
	kafka, err := core.KafkaReaders(ctx, conn, t)
	return append(all, kafka...), err
}

type consumerListCmd struct {
	core.TopicArgs `embed:""`
	core.ListMode  `embed:""`
}

// Run lists the consumers.
func (c *consumerListCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("list consumers for stream with ID: %s and topic with ID: %s in %s mode", c.Stream, c.Topic, c.Mode)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	all, err := listedReaders(inv.Ctx, conn, c.TopicArgs)
	if err != nil {
		return core.Failed(err, "list the consumers of %s", c.TopicArgs)
	}
	views := make([]readerView, 0, len(all))
	var rows [][]string
	for i := range all {
		v := viewReader(&all[i])
		views = append(views, v)
		lag, lagTime := v.lagCells()
		rows = append(rows, []string{
			v.Kind, strconv.FormatUint(uint64(v.ID), 10), v.Name, strconv.FormatUint(uint64(v.Members), 10), lag, lagTime,
		})
	}
	header := []string{"Kind", "ID", "Name", "Members Count", "Lag", "Lag Time"}
	inv.Out.Sheet(output.Sheet{Header: header, Rows: rows, Doc: views, List: c.List()})
	lookup.WarnOfBlocked(inv, c.Stream, c.Topic, nil)
	return nil
}

type consumerGetCmd struct {
	lookup.ReaderArgs `embed:""`
}

// Run shows the consumer.
func (c *consumerGetCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("get consumer with ID: %s for topic with ID: %s and stream with ID: %s", c.Consumer, c.Topic, c.Stream)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	r, err := c.Find(inv.Ctx, conn)
	if err != nil {
		return err
	}
	if r == nil {
		inv.Out.NotFound("Consumer "+c.Consumer.String(), "Consumer with ID: %s was not found", c.Consumer)
		return nil
	}
	defer lookup.WarnOfBlocked(inv, c.Stream, c.Topic, nil)
	if r.Kind == wire.ConsumerKafkaGroup {
		return showKafkaGroup(inv, conn, c.TopicArgs, r)
	}
	owners := map[uint32]uint32{}
	if r.Kind == wire.ConsumerGroup {
		g, err := conn.ConsumerGroup(inv.Ctx, c.Stream.Name(), c.Topic.Name(), client.ID(r.NumericID))
		if err != nil {
			return core.Failed(err, "get the members of consumer group %s of %s", c.Consumer, c.TopicArgs)
		}
		for _, m := range g.Members {
			for _, p := range m.Partitions {
				owners[p] = m.ID
			}
		}
	}
	v := readerDetailsView{readerView: viewReader(r), Partitions: []lagView{}}
	var partitions [][]string
	for _, l := range r.Lags {
		lag, member := viewLag(l), "-"
		if owner, ok := owners[l.PartitionID]; ok {
			lag.Member, member = &owner, strconv.FormatUint(uint64(owner), 10)
		}
		v.Partitions = append(v.Partitions, lag)
		partitions = append(partitions, lagRow(l, member))
	}
	inv.Out.Details("Property", "Value", [][]string{
		{"Kind", v.Kind},
		{"ID", strconv.FormatUint(uint64(v.ID), 10)},
		{"Name", v.Name},
		{"Members count", strconv.FormatUint(uint64(v.Members), 10)},
		{"Lag", render.Plural(v.Messages, "message")},
		{"Lag time", render.Waited(v.waiting)},
		{"Partitions", output.Nested(lagHeader(), partitions)},
	}, v)
	return nil
}

func lagHeader() []string {
	return []string{"Partition id", "Member id", "Next offset", "End offset", "Lag", "Lag time"}
}

func lagRow(l wire.Lag, member string) []string {
	if !l.Known() {
		return []string{strconv.FormatUint(uint64(l.PartitionID), 10), member, "-", strconv.FormatUint(l.End, 10), "-", "-"}
	}
	return []string{
		strconv.FormatUint(uint64(l.PartitionID), 10), member, strconv.FormatUint(l.Next, 10), strconv.FormatUint(l.End, 10),
		strconv.FormatUint(l.Messages(), 10), render.Waited(l.Waiting),
	}
}

type consumerResetCmd struct {
	lookup.ReaderArgs `embed:""`
	First             bool         `name:"first" short:"f" xor:"to" required:"" help:"Reset to the earliest message."`
	Last              bool         `name:"last" short:"l" xor:"to" required:"" help:"Reset to the end, so that only new messages are read."`
	Offset            *string      `name:"offset" short:"o" xor:"to" required:"" placeholder:"N" help:"Reset so that the message at offset N is read next; also earliest or latest."`
	Time              *core.Moment `name:"time" xor:"to" required:"" placeholder:"TIME" help:"Reset to the first message at or after TIME: \"2026-01-31 08:00\", or 2h for two hours ago."`
	Partition         *uint32      `name:"partition" placeholder:"ID" help:"Reset only this partition."`

	review.ConfirmFlag `embed:""`

	offset uint64 // the value of Offset
}

// Run stores the offsets.
func (c *consumerResetCmd) Run(inv *core.Invocation) error {
	if c.Offset != nil {
		to, offset, err := core.ParseOffset("--offset", *c.Offset)
		if err != nil {
			return err
		}
		c.First, c.Last, c.offset = to == wire.SeekStart, to == wire.SeekEnd, uint64(offset)
	}
	inv.Out.Executing("reset consumer with ID: %s for topic with ID: %s and stream with ID: %s", c.Consumer, c.Topic, c.Stream)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	r, err := c.Find(inv.Ctx, conn)
	switch {
	case err != nil:
		return err
	case r == nil && core.ConsumerKinds[c.Kind] == wire.ConsumerKafkaGroup: // the commit creates it
		r = &core.Reader{Consumer: wire.Consumer{Kind: wire.ConsumerKafkaGroup}}
	case r == nil:
		return c.ExplainMissing(inv)
	case r.Kind != wire.ConsumerKafkaGroup:
		if err := refuseKafkaNamesake(inv, c.TopicArgs, c.Consumer); err != nil {
			return err
		}
	}
	topic, err := conn.Topic(inv.Ctx, c.Stream.Name(), c.Topic.Name())
	if err != nil {
		return core.Failed(err, "get %s", c.TopicArgs)
	}
	// The target offsets of all partitions are determined before any is changed.
	v := resetView{Reset: true, Partitions: []render.NextView{}}
	for _, p := range topic.Partitions {
		if c.Partition != nil && *c.Partition != p.ID {
			continue
		}
		next, err := c.next(inv.Ctx, conn, p.ID)
		if err != nil {
			return core.Failed(err, "reset consumer %s of %s, partition %d", c.Consumer, c.TopicArgs, p.ID)
		}
		v.Partitions = append(v.Partitions, render.NextView{Partition: p.ID, Next: next})
	}
	if c.Partition != nil && len(v.Partitions) == 0 {
		return fmt.Errorf("%s has no partition %d", c.TopicArgs, *c.Partition)
	}
	if r.Kind == wire.ConsumerKafkaGroup && (c.First || c.Time != nil) {
		if err := c.positionAsKafka(inv, conn, v.Partitions); err != nil {
			return err
		}
	}
	err = c.ReviewPositions(inv, c.TopicArgs, r, c.Consumer, v.Partitions)
	if err != nil {
		return err
	}
	if err := setPositions(inv.Ctx, conn, c.TopicArgs, r.Consumer, c.Consumer, v.Partitions); err != nil {
		return err
	}
	inv.Out.Result(v,
		fmt.Sprintf("Reset %s %s on %s (%s)", render.KindText(r.Kind), c.Consumer, c.Path(),
			render.Plural(uint64(len(v.Partitions)), "partition")),
		"Consumer with ID: %s for topic with ID: %s and stream with ID: %s reset in %s", c.Consumer, c.Topic, c.Stream,
		render.Plural(uint64(len(v.Partitions)), "partition"))
	return nil
}

// next returns the offset at which to continue in a partition.
func (c *consumerResetCmd) next(ctx context.Context, conn *client.Client, partition uint32) (uint64, error) {
	switch {
	case c.First:
		return 0, nil
	case c.Time != nil:
		return lookup.Position(ctx, conn, c.TopicArgs, partition, wire.FromTimestamp(uint64(*c.Time)), 1)
	}
	end, err := lookup.EndOf(ctx, conn, c.TopicArgs, partition)
	switch {
	case err != nil || c.Last:
		return end, err
	case c.offset > end:
		return 0, fmt.Errorf("offset %d is past the end offset %d: %w", c.offset, end, wire.ErrInvalidOffset)
	}
	return c.offset, nil
}

// setPositions commits the offsets from which a consumer, or a group without active members, is to continue.
func setPositions(
	ctx context.Context, conn *client.Client, t core.TopicArgs, who wire.Consumer, name core.Ident, positions []render.NextView,
) error {
	store := func() error {
		for _, p := range positions {
			if err := goOnWith(ctx, conn, who, t, p); err != nil {
				return core.Failed(err, "reset consumer %s of %s, partition %d", name, t, p.Partition)
			}
		}
		return nil
	}
	switch who.Kind {
	case wire.ConsumerKafkaGroup:
		return setKafkaPositions(ctx, conn, t, name.Typed, positions)
	case wire.ConsumerGroup:
		return asOnlyMember(ctx, conn, t, name, store)
	}
	return store()
}

// goOnWith stores the offset before the one that a consumer is to read next.
func goOnWith(ctx context.Context, conn *client.Client, who wire.Consumer, t core.TopicArgs, p render.NextView) error {
	if p.Next > 0 {
		return conn.StoreConsumerOffset(ctx, who, t.Stream.Name(), t.Topic.Name(), p.Partition, p.Next-1)
	}
	return conn.RewindConsumerOffset(ctx, who, t.Stream.Name(), t.Topic.Name(), p.Partition)
}

// asOnlyMember temporarily joins a group without active members to run an action. The server accepts a group's offsets only from the owners
// of its partitions. Otherwise a member that was presumed dead could return and move the group back to its own offset.
func asOnlyMember(ctx context.Context, conn *client.Client, t core.TopicArgs, group core.Ident, do func() error) error {
	stream, topic, name := t.Stream.Name(), t.Topic.Name(), group.Name()
	if err := only(ctx, conn, t, group, 0); err != nil {
		return err
	}
	if err := conn.JoinConsumerGroup(ctx, stream, topic, name); err != nil {
		return core.Failed(err, "join consumer group %s of %s", group, t)
	}
	err := only(ctx, conn, t, group, 1) // who joined at the same time
	if err == nil {
		err = do()
	}
	if left := conn.LeaveConsumerGroup(ctx, stream, topic, name); err == nil && left != nil {
		return core.Failed(left, "leave consumer group %s of %s", group, t)
	}
	return err
}

// only refuses a group with more members than so many.
func only(ctx context.Context, conn *client.Client, t core.TopicArgs, group core.Ident, members int) error {
	g, err := conn.ConsumerGroup(ctx, t.Stream.Name(), t.Topic.Name(), group.Name())
	if err != nil {
		return core.Failed(err, "get consumer group %s of %s", group, t)
	}
	if len(g.Members) <= members {
		return nil
	}
	var names []string
	for _, m := range g.Members {
		names = append(names, fmt.Sprintf("member %d with partitions %v", m.ID, m.Partitions))
	}
	return fmt.Errorf("consumer group %s of %s has active members (%s): stop them first; \"whippet cluster connections\" lists them",
		group, t, strings.Join(names, ", "))
}
