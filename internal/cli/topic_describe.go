package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

type topicDescribeCmd struct {
	kafkaTopicArg  `embed:""`
	topicSelection `embed:""`
	All            bool `name:"all" short:"a" help:"Also list the configs that are not set and have no effect, and describe each config."`
}

// Run shows each topic's summary, configs and partitions.
func (c *topicDescribeCmd) Run(inv *invocation) error {
	names, err := c.selectNames(inv, c.Name)
	if err != nil {
		return err
	}
	return forEach(inv.ctx, names, func(name string) error { return c.describe(inv, name) })
}

func (c *topicDescribeCmd) describe(inv *invocation, name string) error {
	t, err := inv.conn.DescribeKafkaTopic(inv.ctx, name)
	if err != nil {
		return inv.kafkaTopicFailed(err, "describe", name)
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
	if inv.out.Terse && !inv.out.JSON && !slices.ContainsFunc(v.Partitions, func(p apijson.KafkaPartition) bool { return p.Start == nil }) {
		rows = append(rows, inv.storageRows(argsOf(t))...)
	}
	inv.out.Details("Property", "Value", rows, v)
	if !inv.out.JSON {
		inv.out.Sheet(configSheet(v.Configs, c.All))
		inv.out.Sheet(kafkaPartitionSheet(v.Partitions))
	}
	return nil
}

// storageRows returns what Kafka's configs do not tell, as far as the user may see it: the durability, and who delays retention.
func (inv *invocation) storageRows(topic topicArgs) (rows [][]string) {
	if t, err := inv.conn.Topic(inv.ctx, topic.Stream.name(), topic.Topic.name()); err == nil {
		rows = durabilityRows(&t.Topic)
	}
	held, _ := heldBack(inv.ctx, inv.conn, topic)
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
	return nodeList(names)
}

// addKafkaView adds a topic's Kafka name and the configs that are set to its document, and returns the rows for them. It adds nothing if
// the server does not report them.
func (v *topicDetailsView) addKafkaView(ctx context.Context, conn *client.Client, topic topicArgs) ([][]string, error) {
	t, err := conn.KafkaTopicOf(ctx, topic.Stream.name(), topic.Topic.name())
	if concealed(err) {
		return nil, nil
	} else if err != nil {
		return nil, failed(err, "get the Kafka configs of %s", topic)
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
