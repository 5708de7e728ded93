package groupcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type kafkaGroupDeleteCmd struct {
	Names                  []string `arg:"" name:"name" sep:"none" help:"The group.id of each group."`
	core.RegexFlag         `embed:""`
	groupKindFlag          `embed:""`
	review.BulkDeleteFlags `embed:""`
}

// Run deletes each group that it can, and fails if there is another.
func (c *kafkaGroupDeleteCmd) Run(inv *core.Invocation) error {
	if _, err := inv.Connect(); err != nil {
		return err
	}
	prepare := c.kafkaDeletions
	if c.Kind != kindKafka {
		prepare = c.iggyDeletions
	}
	list, err := prepare(inv)
	if err != nil {
		return err
	} else if len(list) == 0 {
		return c.Regex.NoMatch("group")
	}
	return c.DeleteAll(inv, list, fmt.Sprintf("Delete %s with all committed offsets?", render.Plural(uint64(len(list)), "group")))
}

func (c *kafkaGroupDeleteCmd) kafkaDeletions(inv *core.Invocation) (list []review.Deletion, _ error) {
	names, err := selectKafkaGroups(inv, c.Names, c.Regex)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		ctx := inv.Ctx
		if c.DryRun {
			if _, err := inv.Conn.DescribeKafkaGroup(ctx, name); err != nil {
				return nil, groupFailed(inv, err, "find", name)
			}
		} else if c.Asks(inv) { // otherwise a rebalance would fail a script
			if ctx, err = inv.PinAlone(wire.Object{Kind: wire.ObjectKafkaGroup, Name: wire.Name(name)}); err != nil {
				return nil, err
			}
		}
		effects := kafkaRestartEffects(inv, name, nil)
		list = append(list, review.Deletion{Title: "group " + name, Effects: effects, Doc: core.Deleted{Group: name}, Run: func() error {
			if err := inv.Conn.RemoveKafkaGroup(ctx, name); err != nil {
				return groupFailed(inv, err, "delete", name)
			}
			return nil
		}})
	}
	return list, nil
}

func (c *kafkaGroupDeleteCmd) iggyDeletions(inv *core.Invocation) (list []review.Deletion, _ error) {
	wanted := oneOf(c.Names...)
	if c.Regex.Given() {
		wanted = c.Regex.Matches
	}
	groups, err := findIggyGroups(inv, inv.Ctx, c.Kind, nil, wanted)
	if err != nil {
		return nil, err
	}
	for _, name := range c.Names {
		if !slices.ContainsFunc(groups, func(g iggyGroup) bool { return g.name == name }) {
			return nil, groupNotFound(name)
		}
	}
	for _, g := range groups {
		for _, r := range g.parts {
			p, err := pinPart(inv, r, nil)
			if err != nil {
				return nil, err
			}
			list = append(list, review.Deletion{
				Title:   fmt.Sprintf("%s group %s on %s", g.kind, g.name, r.topic.Path()),
				Effects: iggyRestartEffects(inv, g.name, p),
				Doc:     core.Deleted{Group: g.name, Stream: r.topic.Stream.String(), Topic: r.topic.Topic.String()},
				Run:     func() error { return deletePart(inv, p) },
			})
		}
	}
	return list, nil
}

type kafkaOffsetDeleteCmd struct {
	kafkaGroupArg      `embed:""`
	Topics             []string `name:"topic" short:"t" aliases:"topics" sep:"none" required:"" placeholder:"TOPIC[:0,1]" help:"Topic name, optionally with partitions. Repeat it, or separate topics with commas."`
	groupKindFlag      `embed:""`
	review.ConfirmFlag `embed:""`
}

// Run deletes the offsets, and prints them.
func (c *kafkaOffsetDeleteCmd) Run(inv *core.Invocation) error {
	topics, err := parseTopicPartitions(c.Topics)
	if err != nil {
		return err
	}
	if _, err := inv.Connect(); err != nil {
		return err
	}
	remove := c.deleteKafkaOffsets
	if c.Kind != kindKafka {
		remove = c.deleteIggyOffsets
	}
	change, err := remove(inv, topics)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, o := range change.Offsets {
		rows = append(rows, []string{o.Topic, fmt.Sprint(o.PartitionID), render.OffsetText(o.Previous, "-")})
	}
	inv.Out.Sheet(output.Sheet{
		Header: []string{"Topic", "Partition", "Deleted Offset"}, Rows: rows, Doc: apijson.KafkaGroupChangeOf(change, false),
		None: "The group has no offsets in these partitions.",
	})
	return nil
}

func (c *kafkaOffsetDeleteCmd) confirmOffsets(inv *core.Invocation, effects []string) error {
	inv.WarnOfEffects(effects)
	return c.Confirm(inv, "Delete the offsets of group %s on %s?", c.Name, strings.Join(c.Topics, ", "))
}

func (c *kafkaOffsetDeleteCmd) deleteKafkaOffsets(inv *core.Invocation, topics []wire.KafkaPartitions) (*wire.KafkaGroupChange, error) {
	for _, t := range topics {
		if err := inv.Pin(wire.Object{Kind: wire.ObjectKafkaTopic, Name: wire.Name(t.Topic)}); err != nil {
			return nil, err
		}
	}
	if err := c.PinKafkaGroups(inv, c.Name); err != nil {
		return nil, err
	}
	if err := c.confirmOffsets(inv, kafkaRestartEffects(inv, c.Name, topics)); err != nil {
		return nil, err
	}
	change, err := inv.Conn.RemoveKafkaOffsets(inv.Ctx, c.Name, topics...)
	if err != nil {
		return nil, groupFailed(inv, err, "delete offsets of", c.Name)
	}
	return change, nil
}

func (c *kafkaOffsetDeleteCmd) deleteIggyOffsets(inv *core.Invocation, topics []wire.KafkaPartitions) (*wire.KafkaGroupChange, error) {
	parts, err := findParts(inv, c.Kind, c.Name, topics)
	if err != nil {
		return nil, err
	}
	if err := checkIdle(inv, parts...); err != nil {
		return nil, err
	}
	if err := c.confirmOffsets(inv, iggyRestartEffects(inv, c.Name, parts...)); err != nil {
		return nil, err
	}
	change := &wire.KafkaGroupChange{}
	for _, p := range parts {
		if err := deleteOffsets(inv, &p); err != nil {
			return nil, err
		}
		change.Offsets = append(change.Offsets, p.offsets...)
	}
	return change, nil
}
