package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/localnode"
	"github.com/whippetmq/whippet/internal/schema"
	"github.com/whippetmq/whippet/wire"
)

// kafkaGroupCmd groups the commands that address a Kafka consumer group by its name, on all of its topics.
type kafkaGroupCmd struct {
	List         kafkaGroupListCmd     `cmd:"" name:"list" aliases:"l,ls" help:"List the Kafka consumer groups with their state and lag."`
	Describe     kafkaGroupDescribeCmd `cmd:"" name:"describe" aliases:"g,get" help:"Show a group's members, and its offsets and lag on all topics."`
	Seek         kafkaGroupSeekCmd     `cmd:"" name:"seek" aliases:"reset" help:"Move the offsets of a group without members, or create a group."`
	Delete       kafkaGroupDeleteCmd   `cmd:"" name:"delete" aliases:"d" help:"Delete groups without members, with all of their offsets."`
	OffsetDelete kafkaOffsetDeleteCmd  `cmd:"" name:"offset-delete" help:"Delete a group's offsets on topics to which no member subscribes."`
}

// kafkaGroupArg is the name of a Kafka group.
type kafkaGroupArg struct {
	Name string `arg:"" name:"name" help:"The group.id."`
}

// kafkaGroupFailed explains why an action on a whole group failed.
func kafkaGroupFailed(err error, action, group string) error {
	const listAdvice = `Run "whippet group list" to see the Kafka groups, and "whippet consumer lag" for Iggy's groups and for queues.`
	refusal, refused := errors.AsType[*wire.Refusal](err)
	switch {
	case !refused && errors.Is(err, wire.ErrConsumerGroupNameNotFound):
		return &advisedError{fmt.Sprintf("group %q not found", group), listAdvice}
	case !refused:
		return failed(needsKafkaNames(err), "%s group %q", action, group)
	case refusal.Code == wire.ErrConsumerGroupNameNotFound:
		return &advisedError{refusal.Reason, listAdvice}
	case refusal.Code == wire.ErrConsumerGroupPartitionNotOwned:
		return &advisedError{refusal.Reason, fmt.Sprintf(`Run "whippet group describe %s" to see the members.`, localnode.Quote(group))}
	}
	return failed(errors.New(refusal.Reason), "%s group %q", action, group) // the general advice for its code would mislead
}

// offsetText writes an offset or a lag, or absent if there is none.
func offsetText(offset int64, absent string) string {
	if offset == wire.UnknownOffset {
		return absent
	}
	return strconv.FormatInt(offset, 10)
}

// mostTopicsShown keeps a group's row on the screen; a pipe and --json get all of its topics.
const mostTopicsShown = 5

type kafkaGroupListCmd struct {
	States   []string `name:"states" short:"s" aliases:"state" placeholder:"STATE" enum:"empty,preparingrebalance,completingrebalance,assigning,reconciling,stable" help:"List only groups in these states: empty, preparingrebalance, completingrebalance, assigning, reconciling or stable."`
	Type     []string `name:"type" placeholder:"TYPE" enum:"classic,consumer" help:"List only groups of this type: classic or consumer (KIP-848)."`
	listMode `embed:""`
}

// Run lists the groups. If a coordinator is unavailable, it prints the other groups and fails.
func (c *kafkaGroupListCmd) Run(inv *invocation) error {
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	groups, err := conn.KafkaGroups(inv.ctx)
	if err != nil {
		if err = failed(needsKafkaNames(err), "list all groups"); len(groups) == 0 {
			return err
		}
	}
	views := []schema.KafkaGroup{}
	var rows [][]string
	for _, g := range groups {
		if len(c.States) > 0 && !slices.Contains(c.States, strings.ToLower(g.State)) || len(c.Type) > 0 && !slices.Contains(c.Type, g.Type) {
			continue
		}
		views = append(views, schema.KafkaGroupOf(&g))
		topics := strings.Join(g.Topics, ", ")
		if more := len(g.Topics) - mostTopicsShown; more > 0 && inv.out.Terse {
			topics = fmt.Sprintf("%s and %d more", strings.Join(g.Topics[:mostTopicsShown], ", "), more)
		}
		rows = append(rows, []string{g.Name, g.Type, g.State, g.ProtocolType, fmt.Sprint(g.MembersCount), offsetText(g.Lag, "unknown"), topics})
	}
	header := []string{"Group", "Type", "State", "Protocol", "Members", "Lag", "Topics"}
	inv.out.Sheet(output.Sheet{Header: header, Rows: rows, Doc: views, List: c.list()})
	return err
}

type kafkaGroupDescribeCmd struct {
	kafkaGroupArg `embed:""`
}

// Run shows the group.
func (c *kafkaGroupDescribeCmd) Run(inv *invocation) error {
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	g, err := conn.DescribeKafkaGroup(inv.ctx, c.Name)
	if err != nil {
		return kafkaGroupFailed(err, "describe", c.Name)
	}
	inv.out.Details("Property", "Value", [][]string{
		{"Group", g.Name},
		{"Type", g.Type},
		{"State", g.State},
		{"Protocol", cmp.Or(g.ProtocolType, "-")},
		{"Assignor", cmp.Or(g.Assignor, "-")},
		{"Coordinator", g.Coordinator},
		{"Members", fmt.Sprint(g.MembersCount)},
		{"Total lag", offsetText(g.Lag, "unknown")},
	}, schema.KafkaGroupDetailsOf(g))
	var members, offsets [][]string
	clients := map[string]string{}
	for _, m := range g.Members {
		var assigned []string
		for _, a := range m.Assignment {
			assigned = append(assigned, a.Topic+":"+strings.ReplaceAll(strings.Trim(fmt.Sprint(a.Partitions), "[]"), " ", ","))
		}
		clients[m.ID] = m.ClientID + " at " + m.Host
		members = append(members, []string{m.ID, m.Type, cmp.Or(m.InstanceID, "-"), m.ClientID, m.Host, strings.Join(assigned, "\n")})
	}
	var skipped int64
	for _, o := range g.Offsets {
		if o.Committed != wire.UnknownOffset {
			skipped += max(0, o.Start-o.Committed)
		}
		offsets = append(offsets, []string{
			o.Topic, fmt.Sprint(o.PartitionID), offsetText(o.Committed, "-"), offsetText(o.Start, "unknown"), offsetText(o.End, "unknown"),
			offsetText(o.Lag(), "unknown"), waited(o.Waiting), cmp.Or(clients[o.MemberID], "-"),
		})
	}
	for _, s := range []output.Sheet{
		{Header: []string{"Member ID", "Type", "Instance ID", "Client ID", "Host", "Assignment"}, Rows: members},
		{Header: []string{"Topic", "Partition", "Committed", "Log Start", "Log End", "Lag", "Lag Time", "Client"}, Rows: offsets},
	} {
		if len(s.Rows) > 0 && !inv.out.JSON {
			inv.out.Sheet(s)
		}
	}
	inv.warnOfBlocked(ident{}, ident{}, func(p *wire.TransactionPartition) bool { return slices.Contains(g.Topics, p.KafkaName) })
	if skipped > 0 {
		inv.warn("%s after the committed offsets have been deleted from the log", plural(uint64(skipped), "record"))
	}
	return nil
}

type kafkaGroupDeleteCmd struct {
	Names       []string `arg:"" name:"name" sep:"none" help:"The group.id of each group."`
	confirmFlag `embed:""`
}

// Run deletes each group that it can, and fails if there is another.
func (c *kafkaGroupDeleteCmd) Run(inv *invocation) error {
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	if err := c.pinKafkaGroups(inv, c.Names...); err != nil {
		return err
	}
	if err := c.confirm(inv, "Delete %s and all committed offsets?", strings.Join(c.Names, ", ")); err != nil {
		return err
	}
	var failures []error
	for i, name := range c.Names {
		if slices.Contains(c.Names[:i], name) {
			continue
		}
		if err := conn.RemoveKafkaGroup(inv.ctx, name); err != nil {
			failures = append(failures, kafkaGroupFailed(err, "delete", name))
		} else {
			inv.out.Done(deleted{Deleted: true, Group: name}, "Deleted group %s", name)
		}
	}
	return errors.Join(failures...)
}

type kafkaOffsetDeleteCmd struct {
	kafkaGroupArg `embed:""`
	Topics        []string `name:"topic" short:"t" aliases:"topics" sep:"none" required:"" placeholder:"TOPIC[:0,1]" help:"Kafka topic name, optionally with partitions. Repeat it, or separate topics with commas."`
	confirmFlag   `embed:""`
}

// Run deletes the offsets, and prints them.
func (c *kafkaOffsetDeleteCmd) Run(inv *invocation) error {
	topics, err := parseTopicPartitions(c.Topics)
	if err != nil {
		return err
	}
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	for _, t := range topics {
		if err := inv.pin(wire.Object{Kind: wire.ObjectKafkaTopic, Name: wire.Name(t.Topic)}); err != nil {
			return err
		}
	}
	if err := c.pinKafkaGroups(inv, c.Name); err != nil {
		return err
	}
	if err := c.confirm(inv, "Delete the offsets of group %s on %s?", c.Name, strings.Join(c.Topics, ", ")); err != nil {
		return err
	}
	change, err := conn.RemoveKafkaOffsets(inv.ctx, c.Name, topics...)
	if err != nil {
		return kafkaGroupFailed(err, "delete offsets of", c.Name)
	}
	var rows [][]string
	for _, o := range change.Offsets {
		rows = append(rows, []string{o.Topic, fmt.Sprint(o.PartitionID), offsetText(o.Previous, "-")})
	}
	inv.out.Sheet(output.Sheet{
		Header: []string{"Topic", "Partition", "Deleted Offset"}, Rows: rows, Doc: schema.KafkaGroupChangeOf(change, false),
		None: "The group has no offsets in these partitions.",
	})
	return nil
}
