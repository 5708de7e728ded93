package groupcmd

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
)

// ConsumerGroupCmd groups the commands about consumer groups.
type ConsumerGroupCmd struct {
	Create groupCreateCmd         `cmd:"" name:"create" aliases:"c" help:"Create a consumer group."`
	Delete ConsumerGroupDeleteCmd `cmd:"" name:"delete" aliases:"d" help:"Delete a consumer group."`
	Get    groupGetCmd            `cmd:"" name:"get" aliases:"g" help:"Show a consumer group and its members."`
	List   groupListCmd           `cmd:"" name:"list" aliases:"l" help:"List the consumer groups of a topic."`
}

type groupCreateCmd struct {
	core.TopicArgs `embed:""`
	ID             *uint32      `name:"group-id" short:"g" hidden:"" help:"Ignored: the server assigns IDs."`
	Name           core.NewName `arg:"" name:"name" help:"Group name."`
}

// Run creates the group.
func (c *groupCreateCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("create consumer group with name: %s and ID auto incremented for topic with ID: %s and stream with ID: %s",
		c.Name, c.Topic, c.Stream)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	g, err := conn.CreateConsumerGroup(inv.Ctx, c.Stream.Name(), c.Topic.Name(), string(c.Name))
	if err != nil {
		return core.Failed(err, "create consumer group %q for %s", c.Name, c.TopicArgs)
	}
	inv.Out.Result(viewGroupDetails(g),
		fmt.Sprintf("Created consumer group %s on %s", c.Name, c.Path()),
		"Consumer group with name: %s and ID auto incremented created for topic with ID: %s and stream with ID: %s",
		c.Name, c.Topic, c.Stream)
	return nil
}

type ConsumerGroupDeleteCmd struct {
	core.TopicArgs     `embed:""`
	Group              core.Ident `arg:"" name:"group" help:"Group ID or name."`
	Kafka              bool       `name:"kafka" help:"Delete a Kafka group's offsets on the topic, and the group unless it has others."`
	review.ConfirmFlag `embed:""`
}

// Run deletes the group.
func (c *ConsumerGroupDeleteCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("delete consumer group with ID: %s for topic with ID: %s and stream with ID: %s", c.Group, c.Topic, c.Stream)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	if c.Kafka {
		if err := c.PinKafkaGroups(inv, c.Group.String()); err != nil {
			return err
		}
	} else {
		warnOfKafkaNamesake(inv, c.TopicArgs, c.Group)
	}
	target := lookup.ReaderArgs{TopicArgs: c.TopicArgs, Consumer: c.Group, Kind: "consumer-group"}
	if c.Kafka {
		target.Kind = "kafka-group"
	}
	warnOfRestart(inv, target)
	if err := c.Confirm(inv, "Delete consumer group %s on %s and its offsets?", c.Group, c.Path()); err != nil {
		return err
	}
	if name := c.Group.String(); c.Kafka {
		if err := conn.DeleteKafkaGroup(inv.Ctx, c.Stream.Name(), c.Topic.Name(), name); err != nil {
			return kafkaGroupError(err, "delete", name, c.TopicArgs)
		}
	} else if err := conn.DeleteConsumerGroup(inv.Ctx, c.Stream.Name(), c.Topic.Name(), c.Group.Name()); err != nil {
		return core.Failed(err, "delete consumer group %s of %s", c.Group, c.TopicArgs)
	}
	inv.Out.Result(core.Deleted{Deleted: true, Stream: c.Stream.String(), Topic: c.Topic.String(), Group: c.Group.String()},
		fmt.Sprintf("Deleted consumer group %s on %s", c.Group, c.Path()),
		"Consumer group with ID: %s deleted for topic with ID: %s and stream with ID: %s", c.Group, c.Topic, c.Stream)
	return nil
}

type groupGetCmd struct {
	core.TopicArgs `embed:""`
	Group          core.Ident `arg:"" name:"group" help:"Group ID or name."`
}

// Run shows the group.
func (c *groupGetCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("get consumer group with ID: %s for topic with ID: %s and stream with ID: %s", c.Group, c.Topic, c.Stream)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	g, err := conn.ConsumerGroup(inv.Ctx, c.Stream.Name(), c.Topic.Name(), c.Group.Name())
	if errors.Is(err, client.ErrNotFound) {
		kafka, err := shownKafkaGroups(inv, conn, c.TopicArgs)
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return core.Failed(err, "look up Kafka group %s of %s", c.Group, c.TopicArgs)
		}
		if i := slices.IndexFunc(kafka, func(r core.Reader) bool { return r.Name == c.Group.Typed }); i >= 0 {
			return showKafkaGroup(inv, conn, c.TopicArgs, &kafka[i])
		}
		inv.Out.NotFound("Consumer group "+c.Group.String(), "Consumer group with ID: %s was not found", c.Group)
		return nil
	}
	if err != nil {
		return core.Failed(err, "get consumer group %s of %s", c.Group, c.TopicArgs)
	}
	rows := [][]string{
		{"Consumer group id", strconv.FormatUint(uint64(g.ID), 10)},
		{"Consumer group name", g.Name},
		{"Partitions count", strconv.FormatUint(uint64(g.PartitionsCount), 10)},
		{"Members count", strconv.Itoa(len(g.Members))},
	}
	if len(g.Members) > 0 {
		members := make([][]string, 0, len(g.Members))
		for _, m := range g.Members {
			ids := make([]string, len(m.Partitions))
			for i, p := range m.Partitions {
				ids[i] = strconv.FormatUint(uint64(p), 10)
			}
			members = append(members, []string{strconv.FormatUint(uint64(m.ID), 10), strconv.Itoa(len(ids)), strings.Join(ids, ", ")})
		}
		rows = append(rows, []string{"Members", output.Nested([]string{"Member id", "Partitions count", "Partitions"}, members)})
	}
	inv.Out.Details("Property", "Value", rows, viewGroupDetails(g))
	return nil
}

type groupListCmd struct {
	core.TopicArgs `embed:""`
	core.ListMode  `embed:""`
}

// Run lists the groups.
func (c *groupListCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("list consumer groups for stream with ID: %s and topic with ID: %s in %s mode", c.Stream, c.Topic, c.Mode)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	groups, err := conn.ConsumerGroups(inv.Ctx, c.Stream.Name(), c.Topic.Name())
	if err != nil {
		return core.Failed(err, "list the consumer groups of %s", c.TopicArgs)
	}
	views := make([]groupView, 0, len(groups))
	var rows [][]string
	for _, g := range groups {
		views = append(views, viewGroup(g))
		rows = append(rows, []string{
			strconv.FormatUint(uint64(g.ID), 10), g.Name, strconv.FormatUint(uint64(g.PartitionsCount), 10),
			strconv.FormatUint(uint64(g.MembersCount), 10),
		})
	}
	kafka, err := shownKafkaGroups(inv, conn, c.TopicArgs)
	for _, g := range kafka {
		views = append(views, groupView{Name: g.Name, Partitions: uint32(len(g.Lags)), Members: g.Members, Kind: render.KindText(g.Kind)})
		rows = append(rows, []string{"Kafka", g.Name, strconv.Itoa(len(g.Lags)), strconv.FormatUint(uint64(g.Members), 10)})
	}
	inv.Out.Sheet(output.Sheet{Header: []string{"ID", "Name", "Partitions Count", "Members Count"}, Rows: rows, Doc: views, List: c.List()})
	if err != nil && !errors.Is(err, client.ErrNotFound) { // Iggy's list of a missing topic is empty
		return core.Failed(err, "list the Kafka groups of %s", c.TopicArgs)
	}
	return nil
}

// shownKafkaGroups returns the Kafka groups of a topic for a terminal or for JSON. Scripts for Iggy's CLI expect only groups with an id.
func shownKafkaGroups(inv *core.Invocation, conn *client.Client, t core.TopicArgs) ([]core.Reader, error) {
	if !inv.Out.Terse && !inv.Out.JSON {
		return nil, nil
	}
	all, err := core.KafkaReaders(inv.Ctx, conn, t)
	if core.NoExtension(err) {
		return nil, nil
	}
	return all, err
}
