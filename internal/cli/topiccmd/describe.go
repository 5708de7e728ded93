package topiccmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

type topicDescribeCmd struct {
	core.KafkaTopicArg `embed:""`
	topicSelection     `embed:""`
	All                bool `name:"all" short:"a" help:"Also list the configs that are not set and have no effect, and describe each config."`
}

// Run shows each topic's summary, configs and partitions.
func (c *topicDescribeCmd) Run(inv *core.Invocation) error {
	names, err := c.selectNames(inv, c.Name)
	if err != nil {
		return err
	}
	return core.ForEach(inv.Ctx, names, func(name string) error { return c.describe(inv, name) })
}

func (c *topicDescribeCmd) describe(inv *core.Invocation, name string) error {
	t, err := inv.Conn.DescribeKafkaTopic(inv.Ctx, name)
	if err != nil {
		return inv.KafkaTopicFailed(err, "describe", name)
	}
	v := apijson.KafkaTopicDetailsOf(t)
	rows := [][]string{
		{"Name", v.Name}, {"Topic ID", v.ID}, {"Partitions", fmt.Sprint(v.PartitionsCount)}, {"Replicas", fmt.Sprint(v.ReplicationFactor)},
		{"Iggy name", v.Stream + "/" + v.Topic},
	}
	if t.MirrorState == wire.MirrorPromoted {
		rows = append(rows, []string{"Mirror", t.Mirror + " (promoted)"})
	} else if t.Mirror != "" {
		rows = append(rows, []string{"Mirror", fmt.Sprintf("%s (%s, read-only)", t.Mirror, t.MirrorState)})
	}
	if inv.Out.Terse && !inv.Out.JSON && !slices.ContainsFunc(v.Partitions, func(p apijson.KafkaPartition) bool { return p.Start == nil }) {
		rows = append(rows, storageRows(inv, core.ArgsOf(t))...)
	}
	inv.Out.Details("Property", "Value", rows, v)
	if !inv.Out.JSON {
		inv.Out.Sheet(configSheet(v.Configs, c.All))
		inv.Out.Sheet(kafkaPartitionSheet(v.Partitions))
	}
	return nil
}

// storageRows returns what Kafka's configs do not tell, as far as the user may see it: the durability, and who delays retention.
func storageRows(inv *core.Invocation, topic core.TopicArgs) (rows [][]string) {
	if t, err := inv.Conn.Topic(inv.Ctx, topic.Stream.Name(), topic.Topic.Name()); err == nil {
		rows = DurabilityRows(&t.Topic)
	}
	held, _ := lookup.HeldBack(inv.Ctx, inv.Conn, topic)
	for _, h := range held {
		rows = append(rows, []string{"Held back", h.String()})
	}
	return rows
}

func configSheet(configs []apijson.KafkaConfig, all bool) output.Sheet {
	s := output.Sheet{Header: []string{"Config", "Value", "Source"}}
	if all {
		s.Header = append(s.Header, "Description")
	}
	for _, c := range configs {
		row := []string{c.Name, configText(c), c.Source}
		if all {
			s.Rows = append(s.Rows, append(row, c.Description))
		} else if c.Source != "default" || c.Effective && !strings.HasPrefix(c.Description, "Must be") {
			s.Rows = append(s.Rows, row)
		}
	}
	return s
}

// configText is the value of a config, with what it means for a size or a duration.
func configText(c apijson.KafkaConfig) string {
	n, err := strconv.ParseInt(c.Value, 10, 64)
	switch {
	case !c.Effective:
		return c.Value + " (no effect)"
	case err != nil:
	case c.Value == sameAsTotal && strings.HasPrefix(c.Name, "local."):
		return fmt.Sprintf("%s (same as %s)", c.Value, strings.TrimPrefix(c.Name, "local."))
	case n == -1 && strings.Contains(c.Name, "retention.") || n == 1<<63-1:
		return c.Value + " (unlimited)"
	case c.Name == metadata.KafkaRetentionBytes, c.Name == metadata.KafkaLocalRetentionBytes:
		return fmt.Sprintf("%s (%s per partition)", c.Value, units.Size(uint64(n)))
	case n >= 1000 && strings.HasSuffix(c.Name, ".bytes"):
		return fmt.Sprintf("%s (%s)", c.Value, units.Size(uint64(n)))
	case n >= 1000 && n < 1<<50 && strings.HasSuffix(c.Name, ".ms"):
		return fmt.Sprintf("%s (%s)", c.Value, units.DurationInDays(uint64(n)*1000))
	}
	return c.Value
}

func kafkaPartitionSheet(partitions []apijson.KafkaPartition) output.Sheet {
	s := output.Sheet{
		Header: []string{"Partition", "Leader", "Replicas", "In sync", "Start offset", "End offset", "Size", "On disk"},
		None:   "The topic has no partitions.",
	}
	for _, p := range partitions {
		row := []string{fmt.Sprint(p.ID), "none", brokerList(p.Replicas), brokerList(p.InSync), "unknown", "unknown", "unknown", "unknown"}
		if p.Leader != nil {
			row[1] = fmt.Sprint(*p.Leader)
		}
		if p.Start != nil {
			row[4], row[5], row[6] = fmt.Sprint(*p.Start), fmt.Sprint(*p.End), units.Size(*p.Bytes)
		}
		if p.FileBytes != nil {
			row[7] = units.Size(*p.FileBytes)
		}
		s.Rows = append(s.Rows, row)
	}
	return s
}

func brokerList(ids []uint32) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = fmt.Sprint(id)
	}
	return render.NodeList(names)
}

// addKafkaView adds a topic's Kafka name and the configs that are set to its document, and returns the rows for them. It adds nothing if
// the server does not report them.
func (v *topicDetailsView) addKafkaView(ctx context.Context, conn *client.Client, topic core.TopicArgs) ([][]string, error) {
	t, err := conn.KafkaTopicOf(ctx, topic.Stream.Name(), topic.Topic.Name())
	if core.Concealed(err) {
		return nil, nil
	} else if err != nil {
		return nil, core.Failed(err, "get the Kafka configs of %s", topic)
	}
	rows := [][]string{{"Kafka name", t.Name}}
	v.KafkaName, v.KafkaConfigs = t.Name, map[string]string{}
	shownAbove := []string{wire.OptCleanupPolicy, wire.OptCompressionType, "retention.ms"}
	for _, c := range apijson.KafkaConfigsOf(t) {
		if c.Source == "default" {
			continue
		}
		if v.KafkaConfigs[c.Name] = c.Value; !slices.Contains(shownAbove, c.Name) {
			rows = append(rows, []string{c.Name, configText(c)})
		}
	}
	return rows, nil
}
