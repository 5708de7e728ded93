package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/wire"
)

// consumerCmd groups the commands about how far consumers are, single ones and groups alike.
type consumerCmd struct {
	List  consumerListCmd  `cmd:"" name:"list" aliases:"l" help:"List the consumers and groups of a topic with their lag."`
	Get   consumerGetCmd   `cmd:"" name:"get" aliases:"g" help:"Show the assignment and lag of a consumer or group per partition."`
	Lag   consumerLagCmd   `cmd:"" name:"lag" help:"Show the lag of all groups, consumers and queues, largest first."`
	Reset consumerResetCmd `cmd:"" name:"reset" aliases:"r" help:"Reset the offsets of a consumer, or of a group without active members."`
	Copy  consumerCopyCmd  `cmd:"" name:"copy" help:"Copy the positions of a consumer or group to another, for example from an Iggy group to a Kafka group."`
}

// reader is a consumer or a group, and how far it is in the partitions.
type reader struct {
	wire.Consumer
	id      uint32
	name    string // "" = it has a number only
	members uint32
	lags    []wire.Lag
}

// behind is the reader's lag in all partitions: their messages, and the time of the one that waits longest.
func (r *reader) behind() (messages, waiting uint64) {
	for i := range r.lags {
		if r.lags[i].Left {
			continue
		}
		messages += r.lags[i].Messages()
		waiting = max(waiting, r.lags[i].Waiting)
	}
	return messages, waiting
}

// readers of a topic: its groups, then the single consumers.
func readers(ctx context.Context, conn *client.Client, t topicArgs) ([]reader, error) {
	groups, err := conn.ConsumerGroups(ctx, t.Stream.name(), t.Topic.name())
	if err != nil {
		return nil, err
	}
	list, err := conn.Lags(ctx, t.Stream.name(), t.Topic.name())
	if err != nil {
		return nil, err
	}
	lags := map[wire.Consumer][]wire.Lag{}
	for _, l := range list {
		who := wire.Consumer{Kind: l.Kind, ID: wire.ID(l.ID)}
		lags[who] = append(lags[who], l)
	}
	var all, single []reader
	for _, g := range groups {
		who := wire.GroupConsumer(wire.ID(g.ID))
		all = append(all, reader{Consumer: who, id: g.ID, name: g.Name, members: g.MembersCount, lags: lags[who]})
	}
	for who, of := range lags {
		if id, _ := who.ID.Number(); who.Kind == wire.ConsumerSingle {
			single = append(single, reader{Consumer: who, id: id, name: of[0].Name, lags: of})
		}
	}
	slices.SortFunc(single, func(a, b reader) int { return cmp.Compare(a.id, b.id) })
	return append(all, single...), nil
}

// allReaders returns the readers of a topic, followed by its external groups.
func allReaders(ctx context.Context, conn *client.Client, t topicArgs) ([]reader, error) {
	all, err := readers(ctx, conn, t)
	if err != nil {
		return nil, err
	}
	list, err := conn.ExternalGroupLags(ctx, t.Stream.name(), t.Topic.name())
	if err != nil {
		return nil, err
	}
	lags := map[uint32][]wire.Lag{}
	for _, l := range list {
		lags[l.ID] = append(lags[l.ID], l)
	}
	for _, id := range slices.Sorted(maps.Keys(lags)) {
		who := wire.Consumer{Kind: wire.ConsumerExternalGroup, ID: wire.ID(id)}
		all = append(all, reader{Consumer: who, id: id, name: lags[id][0].Name, lags: lags[id]})
	}
	return all, nil
}

// listedReaders is allReaders followed by the topic's Kafka groups.
func listedReaders(ctx context.Context, conn *client.Client, t topicArgs) ([]reader, error) {
	all, err := allReaders(ctx, conn, t)
	if err != nil {
		return nil, err
	}
	kafka, err := kafkaReaders(ctx, conn, t)
	return append(all, kafka...), err
}

// kafkaReaders returns the Kafka groups that have a committed offset or an assignment in a topic.
func kafkaReaders(ctx context.Context, conn *client.Client, t topicArgs) (all []reader, _ error) {
	list, err := conn.KafkaGroupLags(ctx, t.Stream.name(), t.Topic.name())
	lags := map[string][]wire.Lag{}
	for _, l := range list {
		lags[l.Name] = append(lags[l.Name], l)
	}
	for _, name := range slices.Sorted(maps.Keys(lags)) {
		of := lags[name]
		all = append(all, reader{Consumer: wire.Consumer{Kind: wire.ConsumerKafkaGroup}, name: name, members: of[0].Members, lags: of})
	}
	return all, err
}

// waited writes for how long messages have been waiting, in whole seconds: what waits at all has waited one.
func waited(us uint64) string { return units.Duration((us + 999_999) / 1e6 * 1e6) }

type consumerListCmd struct {
	topicArgs `embed:""`
	listMode  `embed:""`
}

// Run lists the consumers.
func (c *consumerListCmd) Run(inv *invocation) error {
	inv.out.Executing("list consumers for stream with ID: %s and topic with ID: %s in %s mode", c.Stream, c.Topic, c.Mode)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	all, err := listedReaders(inv.ctx, conn, c.topicArgs)
	if err != nil {
		return failed(err, "list the consumers of %s", c.topicArgs)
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
	inv.out.Sheet(output.Sheet{Header: header, Rows: rows, Doc: views, List: c.list()})
	inv.warnOfBlocked(c.Stream, c.Topic, nil)
	return nil
}

// readerArgs name a consumer or a group that there is.
type readerArgs struct {
	topicArgs `embed:""`
	Consumer  ident  `arg:"" name:"consumer" help:"ID or name of the consumer or group."`
	Kind      string `name:"kind" short:"k" enum:"any,consumer,c,consumer-group,cg,kafka-group,kg" default:"any" help:"consumer (c), consumer-group (cg) or kafka-group (kg); required only if several have this name."`
}

var consumerKinds = map[string]wire.ConsumerKind{
	"consumer": wire.ConsumerSingle, "c": wire.ConsumerSingle, "consumer-group": wire.ConsumerGroup, "cg": wire.ConsumerGroup,
	"external-group": wire.ConsumerExternalGroup, "eg": wire.ConsumerExternalGroup,
	"kafka-group": wire.ConsumerKafkaGroup, "kg": wire.ConsumerKafkaGroup,
}

// is reports whether the reader goes by a name or number.
func (r *reader) is(id wire.Identifier) bool {
	if r.Kind == wire.ConsumerGroup {
		name, named := id.Text()
		return r.ID == id || named && r.name == name
	}
	key, _ := wire.SingleConsumer(id).OffsetKey()
	return r.id == key
}

// find gives nil when there is none. Without a kind, it finds a Kafka group only if nothing else has the name.
func (a *readerArgs) find(ctx context.Context, conn *client.Client) (*reader, error) {
	all, err := readers(ctx, conn, a.topicArgs)
	if err != nil {
		return nil, failed(err, "look up consumer %s of %s", a.Consumer, a.topicArgs)
	}
	all = slices.DeleteFunc(all, func(r reader) bool {
		kind := consumerKinds[a.Kind]
		return kind != 0 && r.Kind != kind || !r.is(a.Consumer.Identifier)
	})
	switch len(all) {
	case 0:
		return a.findKafkaGroup(ctx, conn)
	case 1:
		return &all[0], nil
	}
	return nil, badUsage("%s has both a group and a consumer %s: choose one with --kind", a.topicArgs, a.Consumer)
}

func (a *readerArgs) findKafkaGroup(ctx context.Context, conn *client.Client) (*reader, error) {
	if kind := consumerKinds[a.Kind]; kind != 0 && kind != wire.ConsumerKafkaGroup {
		return nil, nil
	}
	all, err := kafkaReaders(ctx, conn, a.topicArgs)
	if err != nil {
		return nil, failed(err, "look up Kafka group %s of %s", a.Consumer, a.topicArgs)
	}
	if i := slices.IndexFunc(all, func(r reader) bool { return r.name == a.Consumer.text }); i >= 0 {
		return &all[i], nil
	}
	return nil, nil
}

type consumerGetCmd struct {
	readerArgs `embed:""`
}

// Run shows the consumer.
func (c *consumerGetCmd) Run(inv *invocation) error {
	inv.out.Executing("get consumer with ID: %s for topic with ID: %s and stream with ID: %s", c.Consumer, c.Topic, c.Stream)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	r, err := c.find(inv.ctx, conn)
	if err != nil {
		return err
	}
	if r == nil {
		inv.out.NotFound("Consumer "+c.Consumer.String(), "Consumer with ID: %s was not found", c.Consumer)
		return nil
	}
	defer inv.warnOfBlocked(c.Stream, c.Topic, nil)
	if r.Kind == wire.ConsumerKafkaGroup {
		return showKafkaGroup(inv, conn, c.topicArgs, r)
	}
	owners := map[uint32]uint32{}
	if r.Kind == wire.ConsumerGroup {
		g, err := conn.ConsumerGroup(inv.ctx, c.Stream.name(), c.Topic.name(), client.ID(r.id))
		if err != nil {
			return failed(err, "get the members of consumer group %s of %s", c.Consumer, c.topicArgs)
		}
		for _, m := range g.Members {
			for _, p := range m.Partitions {
				owners[p] = m.ID
			}
		}
	}
	v := readerDetailsView{readerView: viewReader(r), Partitions: []lagView{}}
	var partitions [][]string
	for _, l := range r.lags {
		lag, member := viewLag(l), "-"
		if owner, ok := owners[l.PartitionID]; ok {
			lag.Member, member = &owner, strconv.FormatUint(uint64(owner), 10)
		}
		v.Partitions = append(v.Partitions, lag)
		partitions = append(partitions, lagRow(l, member))
	}
	inv.out.Details("Property", "Value", [][]string{
		{"Kind", v.Kind},
		{"ID", strconv.FormatUint(uint64(v.ID), 10)},
		{"Name", v.Name},
		{"Members count", strconv.FormatUint(uint64(v.Members), 10)},
		{"Lag", plural(v.Messages, "message")},
		{"Lag time", waited(v.waiting)},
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
		strconv.FormatUint(l.Messages(), 10), waited(l.Waiting),
	}
}

// explainMissing returns the error for an unknown consumer. The name may be a queue's, since "consumer lag" lists those too.
func (a *readerArgs) explainMissing(inv *invocation) error {
	missing := fmt.Errorf("%s has no consumer or group %s", a.topicArgs, a.Consumer)
	if _, err := inv.conn.QueueStatus(inv.ctx, a.Stream.name(), a.Topic.name(), a.Consumer.text); err != nil {
		return missing
	}
	return &advisedError{missing.Error(), `It has a queue of that name. Use "whippet queue get" and "whippet queue reset".`}
}

type consumerResetCmd struct {
	readerArgs `embed:""`
	First      bool    `name:"first" short:"f" xor:"to" required:"" help:"Reset to the earliest message."`
	Last       bool    `name:"last" short:"l" xor:"to" required:"" help:"Reset to the end, so that only new messages are read."`
	Offset     *string `name:"offset" short:"o" xor:"to" required:"" placeholder:"N" help:"Reset so that the message at offset N is read next; also earliest or latest."`
	Time       *moment `name:"time" xor:"to" required:"" placeholder:"TIME" help:"Reset to the first message at or after TIME: \"2026-01-31 08:00\", or 2h for two hours ago."`
	Partition  *uint32 `name:"partition" placeholder:"ID" help:"Reset only this partition."`

	confirmFlag `embed:""`

	offset uint64 // the value of Offset
}

// Run stores the offsets.
func (c *consumerResetCmd) Run(inv *invocation) error {
	if c.Offset != nil {
		to, offset, err := parseOffset("--offset", *c.Offset)
		if err != nil {
			return err
		}
		c.First, c.Last, c.offset = to == wire.SeekStart, to == wire.SeekEnd, uint64(offset)
	}
	inv.out.Executing("reset consumer with ID: %s for topic with ID: %s and stream with ID: %s", c.Consumer, c.Topic, c.Stream)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	r, err := c.find(inv.ctx, conn)
	switch {
	case err != nil:
		return err
	case r == nil && consumerKinds[c.Kind] == wire.ConsumerKafkaGroup: // the commit creates it
		r = &reader{Consumer: wire.Consumer{Kind: wire.ConsumerKafkaGroup}}
	case r == nil:
		return c.explainMissing(inv)
	case r.Kind != wire.ConsumerKafkaGroup:
		if err := inv.refuseKafkaNamesake(c.topicArgs, c.Consumer); err != nil {
			return err
		}
	}
	topic, err := conn.Topic(inv.ctx, c.Stream.name(), c.Topic.name())
	if err != nil {
		return failed(err, "get %s", c.topicArgs)
	}
	// The target offsets of all partitions are determined before any is changed.
	v := resetView{Reset: true, Partitions: []nextView{}}
	for _, p := range topic.Partitions {
		if c.Partition != nil && *c.Partition != p.ID {
			continue
		}
		next, err := c.next(inv.ctx, conn, p.ID)
		if err != nil {
			return failed(err, "reset consumer %s of %s, partition %d", c.Consumer, c.topicArgs, p.ID)
		}
		v.Partitions = append(v.Partitions, nextView{p.ID, next})
	}
	if c.Partition != nil && len(v.Partitions) == 0 {
		return fmt.Errorf("%s has no partition %d", c.topicArgs, *c.Partition)
	}
	if r.Kind == wire.ConsumerKafkaGroup && (c.First || c.Time != nil) {
		if err := c.positionAsKafka(inv, conn, v.Partitions); err != nil {
			return err
		}
	}
	err = c.reviewPositions(inv, c.topicArgs, r, c.Consumer, v.Partitions)
	if err != nil {
		return err
	}
	if err := setPositions(inv.ctx, conn, c.topicArgs, r.Consumer, c.Consumer, v.Partitions); err != nil {
		return err
	}
	inv.out.Result(v,
		fmt.Sprintf("Reset %s %s on %s (%s)", kindText(r.Kind), c.Consumer, c.path(), plural(uint64(len(v.Partitions)), "partition")),
		"Consumer with ID: %s for topic with ID: %s and stream with ID: %s reset in %s", c.Consumer, c.Topic, c.Stream,
		plural(uint64(len(v.Partitions)), "partition"))
	return nil
}

// next returns the offset at which to continue in a partition.
func (c *consumerResetCmd) next(ctx context.Context, conn *client.Client, partition uint32) (uint64, error) {
	switch {
	case c.First:
		return 0, nil
	case c.Time != nil:
		return position(ctx, conn, c.topicArgs, partition, wire.FromTimestamp(uint64(*c.Time)), 1)
	}
	end, err := endOf(ctx, conn, c.topicArgs, partition)
	switch {
	case err != nil || c.Last:
		return end, err
	case c.offset > end:
		return 0, fmt.Errorf("offset %d is past the end offset %d: %w", c.offset, end, wire.ErrInvalidOffset)
	}
	return c.offset, nil
}

// setPositions commits the offsets from which a consumer, or a group without active members, is to continue.
func setPositions(ctx context.Context, conn *client.Client, t topicArgs, who wire.Consumer, name ident, positions []nextView) error {
	store := func() error {
		for _, p := range positions {
			if err := goOnWith(ctx, conn, who, t, p); err != nil {
				return failed(err, "reset consumer %s of %s, partition %d", name, t, p.Partition)
			}
		}
		return nil
	}
	switch who.Kind {
	case wire.ConsumerKafkaGroup:
		return setKafkaPositions(ctx, conn, t, name.text, positions)
	case wire.ConsumerGroup:
		return asOnlyMember(ctx, conn, t, name, store)
	}
	return store()
}

// goOnWith stores the offset before the one that a consumer is to read next.
func goOnWith(ctx context.Context, conn *client.Client, who wire.Consumer, t topicArgs, p nextView) error {
	if p.Next > 0 {
		return conn.StoreConsumerOffset(ctx, who, t.Stream.name(), t.Topic.name(), p.Partition, p.Next-1)
	}
	return conn.RewindConsumerOffset(ctx, who, t.Stream.name(), t.Topic.name(), p.Partition)
}

// asOnlyMember temporarily joins a group without active members to run an action. The server accepts a group's offsets only from the owners
// of its partitions. Otherwise a member that was presumed dead could return and move the group back to its own offset.
func asOnlyMember(ctx context.Context, conn *client.Client, t topicArgs, group ident, do func() error) error {
	stream, topic, name := t.Stream.name(), t.Topic.name(), group.name()
	if err := only(ctx, conn, t, group, 0); err != nil {
		return err
	}
	if err := conn.JoinConsumerGroup(ctx, stream, topic, name); err != nil {
		return failed(err, "join consumer group %s of %s", group, t)
	}
	err := only(ctx, conn, t, group, 1) // who joined at the same time
	if err == nil {
		err = do()
	}
	if left := conn.LeaveConsumerGroup(ctx, stream, topic, name); err == nil && left != nil {
		return failed(left, "leave consumer group %s of %s", group, t)
	}
	return err
}

// only refuses a group with more members than so many.
func only(ctx context.Context, conn *client.Client, t topicArgs, group ident, members int) error {
	g, err := conn.ConsumerGroup(ctx, t.Stream.name(), t.Topic.name(), group.name())
	if err != nil {
		return failed(err, "get consumer group %s of %s", group, t)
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
