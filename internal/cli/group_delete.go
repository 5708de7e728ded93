package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type kafkaGroupDeleteCmd struct {
	Names           []string `arg:"" name:"name" sep:"none" help:"The group.id of each group."`
	regexFlag       `embed:""`
	groupKindFlag   `embed:""`
	bulkDeleteFlags `embed:""`
}

// Run deletes each group that it can, and fails if there is another.
func (c *kafkaGroupDeleteCmd) Run(inv *invocation) error {
	if _, err := inv.connect(); err != nil {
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
		return c.Regex.noMatch("group")
	}
	return c.deleteAll(inv, list, fmt.Sprintf("Delete %s with all committed offsets?", plural(uint64(len(list)), "group")))
}

func (c *kafkaGroupDeleteCmd) kafkaDeletions(inv *invocation) (list []deletion, _ error) {
	names, err := inv.selectKafkaGroups(c.Names, c.Regex)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		ctx := inv.ctx
		if c.DryRun {
			if _, err := inv.conn.DescribeKafkaGroup(ctx, name); err != nil {
				return nil, inv.groupFailed(err, "find", name)
			}
		} else if c.asks(inv) { // otherwise a rebalance would fail a script
			if ctx, err = inv.pinAlone(wire.Object{Kind: wire.ObjectKafkaGroup, Name: wire.Name(name)}); err != nil {
				return nil, err
			}
		}
		effects := inv.kafkaRestartEffects(name, nil)
		list = append(list, deletion{title: "group " + name, effects: effects, doc: deleted{Group: name}, run: func() error {
			if err := inv.conn.RemoveKafkaGroup(ctx, name); err != nil {
				return inv.groupFailed(err, "delete", name)
			}
			return nil
		}})
	}
	return list, nil
}

func (c *kafkaGroupDeleteCmd) iggyDeletions(inv *invocation) (list []deletion, _ error) {
	wanted := oneOf(c.Names...)
	if c.Regex.given() {
		wanted = c.Regex.matches
	}
	groups, err := inv.findIggyGroups(inv.ctx, c.Kind, nil, wanted)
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
			p, err := inv.pinPart(r, nil)
			if err != nil {
				return nil, err
			}
			list = append(list, deletion{
				title:   fmt.Sprintf("%s group %s on %s", g.kind, g.name, r.topic.path()),
				effects: inv.iggyRestartEffects(g.name, p),
				doc:     deleted{Group: g.name, Stream: r.topic.Stream.String(), Topic: r.topic.Topic.String()},
				run:     func() error { return inv.deletePart(p) },
			})
		}
	}
	return list, nil
}

type kafkaOffsetDeleteCmd struct {
	kafkaGroupArg `embed:""`
	Topics        []string `name:"topic" short:"t" aliases:"topics" sep:"none" required:"" placeholder:"TOPIC[:0,1]" help:"Topic name, optionally with partitions. Repeat it, or separate topics with commas."`
	groupKindFlag `embed:""`
	confirmFlag   `embed:""`
}

// Run deletes the offsets, and prints them.
func (c *kafkaOffsetDeleteCmd) Run(inv *invocation) error {
	topics, err := parseTopicPartitions(c.Topics)
	if err != nil {
		return err
	}
	if _, err := inv.connect(); err != nil {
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
		rows = append(rows, []string{o.Topic, fmt.Sprint(o.PartitionID), offsetText(o.Previous, "-")})
	}
	inv.out.Sheet(output.Sheet{
		Header: []string{"Topic", "Partition", "Deleted Offset"}, Rows: rows, Doc: apijson.KafkaGroupChangeOf(change, false),
		None: "The group has no offsets in these partitions.",
	})
	return nil
}

func (c *kafkaOffsetDeleteCmd) confirmOffsets(inv *invocation, effects []string) error {
	inv.warnOfEffects(effects)
	return c.confirm(inv, "Delete the offsets of group %s on %s?", c.Name, strings.Join(c.Topics, ", "))
}

func (c *kafkaOffsetDeleteCmd) deleteKafkaOffsets(inv *invocation, topics []wire.KafkaPartitions) (*wire.KafkaGroupChange, error) {
	for _, t := range topics {
		if err := inv.pin(wire.Object{Kind: wire.ObjectKafkaTopic, Name: wire.Name(t.Topic)}); err != nil {
			return nil, err
		}
	}
	if err := c.pinKafkaGroups(inv, c.Name); err != nil {
		return nil, err
	}
	if err := c.confirmOffsets(inv, inv.kafkaRestartEffects(c.Name, topics)); err != nil {
		return nil, err
	}
	change, err := inv.conn.RemoveKafkaOffsets(inv.ctx, c.Name, topics...)
	if err != nil {
		return nil, inv.groupFailed(err, "delete offsets of", c.Name)
	}
	return change, nil
}

func (c *kafkaOffsetDeleteCmd) deleteIggyOffsets(inv *invocation, topics []wire.KafkaPartitions) (*wire.KafkaGroupChange, error) {
	parts, err := inv.findParts(c.Kind, c.Name, topics)
	if err != nil {
		return nil, err
	}
	if err := inv.checkIdle(parts...); err != nil {
		return nil, err
	}
	if err := c.confirmOffsets(inv, inv.iggyRestartEffects(c.Name, parts...)); err != nil {
		return nil, err
	}
	change := &wire.KafkaGroupChange{}
	for _, p := range parts {
		if err := inv.deleteOffsets(&p); err != nil {
			return nil, err
		}
		change.Offsets = append(change.Offsets, p.offsets...)
	}
	return change, nil
}
