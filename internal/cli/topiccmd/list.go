package topiccmd

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Help explains the columns.
func (*topicListCmd) Help() string {
	return "A terminal also shows each topic's retention, and the size of one replica of all its partitions."
}

// listKafkaTopics lists all topics by their Kafka names. It works while partitions are offline.
func listKafkaTopics(inv *core.Invocation, names core.Pattern, list bool) error {
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	request := conn.KafkaTopics
	if inv.ShowsExtraColumns() {
		request = conn.KafkaTopicsWithRetention
	}
	topics, err := request(inv.Ctx)
	if err != nil {
		return core.Failed(core.NeedsKafkaNames(err), "list the topics of all streams")
	}
	topics = slices.DeleteFunc(topics, func(t wire.KafkaTopic) bool { return !names.Matches(t.Name) })
	sheet := output.Sheet{
		Header: []string{"Name", "Partitions", "Replicas"}, Doc: apijson.KafkaTopicsOf(&wire.KafkaTopics{Topics: topics}), List: list,
	}
	if inv.Out.Terse && names.Given() {
		sheet.None = "No topic's whole name matches. Write .* for any text."
	} else if inv.Out.Terse {
		sheet.None = "No topics. Create one with \"whippet topic create NAME\"."
	}
	for _, t := range topics {
		sheet.Rows = append(sheet.Rows, []string{t.Name, fmt.Sprint(t.PartitionsCount), fmt.Sprint(t.ReplicationFactor)})
	}
	if inv.ShowsExtraColumns() {
		sizes := topicSizes(inv)
		sheet.Header = append(sheet.Header, "Size", "Retention")
		for i, t := range topics {
			sheet.Rows[i] = append(sheet.Rows[i], cmp.Or(sizes[[2]uint32{t.StreamID, t.TopicID}], "unknown"), retentionCell(t.Configs))
		}
	}
	inv.Out.Sheet(sheet)
	return nil
}

// topicSizes returns the known sizes by stream id and topic id.
func topicSizes(inv *core.Invocation) map[[2]uint32]string {
	ctx, cancel := context.WithTimeout(inv.Ctx, core.StatusLimit)
	defer cancel()
	streams, err := inv.Conn.TopicActivity(ctx)
	if err != nil {
		inv.Warn("%v", core.Failed(err, "get the sizes of the topics"))
	}
	sizes := map[[2]uint32]string{}
	for _, s := range streams {
		for _, t := range s.Topics {
			if t.Readable {
				sizes[[2]uint32{s.ID, t.ID}] = units.Size(t.Bytes)
			}
		}
	}
	return sizes
}

// retentionCell summarizes the limits that are in effect.
func retentionCell(configs []wire.KafkaConfig) string {
	if len(configs) == 0 {
		return "unknown"
	}
	values := map[string]string{}
	for _, c := range configs {
		values[c.Name] = c.Value
	}
	policy := values[metadata.KafkaCleanupPolicy]
	limit := func(name string) (n uint64, applies bool) {
		n, err := strconv.ParseUint(values[name], 10, 64) // fails for -1, which means unlimited
		return n, err == nil && n < math.MaxInt64 && strings.Contains(policy, "delete")
	}
	var parts []string
	if strings.Contains(policy, "compact") {
		parts = append(parts, "compact")
	}
	if millis, ok := limit("retention.ms"); ok && millis <= math.MaxUint64/1000 {
		parts = append(parts, units.DurationInDays(millis*1000))
	}
	if bytes, ok := limit(metadata.KafkaRetentionBytes); ok {
		parts = append(parts, units.Size(bytes)+" per partition")
	}
	if bytes, ok := limit(wire.OptMaxTopicSize); ok {
		parts = append(parts, units.Size(bytes))
	}
	return cmp.Or(strings.Join(parts, ", "), "unlimited")
}
