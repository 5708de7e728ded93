package groupcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/wire"
)

// What the deletion of a group's offsets does to records: see review/offsets.go.

const unknownGroupEffect = "%q may skip or repeat records without its offsets, and their number is unknown: %v"

// kafkaRestartEffects covers some partitions of a Kafka group, or all.
func kafkaRestartEffects(inv *core.Invocation, group string, topics []wire.KafkaPartitions) []string {
	ctx, cancel := context.WithTimeout(inv.Ctx, core.NoticeWait)
	defer cancel()
	details, err := inv.Conn.DescribeKafkaGroup(ctx, group)
	switch {
	case core.IgnoreNotFound(err) != nil:
		return []string{fmt.Sprintf(unknownGroupEffect, group, err)}
	case err != nil: // the command itself reports that
		return nil
	}
	var m review.Movement
	counters := map[string]*review.RecordCounter{}
	for _, o := range details.Offsets {
		if o.Committed == wire.UnknownOffset || !selectsPartition(topics, o.Topic, o.PartitionID) {
			continue
		}
		if o.End == wire.UnknownOffset {
			return []string{fmt.Sprintf(unknownGroupEffect, group, "a partition is unavailable")}
		}
		if counters[o.Topic] == nil {
			counters[o.Topic] = review.NewKafkaRecordCounter(inv, o.Topic)
		}
		m.AddRestart(counters[o.Topic], o.PartitionID, uint64(o.Committed), uint64(o.End))
	}
	return m.RestartEffects(group)
}

func selectsPartition(topics []wire.KafkaPartitions, topic string, partition uint32) bool {
	return len(topics) == 0 || slices.ContainsFunc(topics, func(t wire.KafkaPartitions) bool {
		return t.Topic == topic && (len(t.Partitions) == 0 || slices.Contains(t.Partitions, partition))
	})
}

// warnOfRestart covers a consumer or group of any kind in some partitions of one topic, or in all.
func warnOfRestart(inv *core.Invocation, target lookup.ReaderArgs, partitions ...uint32) {
	if inv.Name == core.IggyName || core.ConsumerKinds[target.Kind] == wire.ConsumerExternalGroup {
		return
	}
	ctx, cancel := context.WithTimeout(inv.Ctx, core.NoticeWait)
	defer cancel()
	r, err := target.Find(ctx, inv.Conn)
	if core.IgnoreNotFound(err) != nil {
		inv.WarnAlways(unknownGroupEffect, target.Consumer, err)
	}
	if r == nil {
		return
	}
	var m review.Movement
	m.AddRestarts(review.NewRecordCounter(inv, target.TopicArgs), r.Lags, func(partition uint32) bool {
		return len(partitions) == 0 || slices.Contains(partitions, partition)
	})
	inv.WarnOfEffects(m.RestartEffects(target.Consumer.String()))
}

// iggyRestartEffects covers the selected partitions of an Iggy group's parts.
func iggyRestartEffects(inv *core.Invocation, group string, parts ...groupPart) []string {
	var m review.Movement
	for _, p := range parts {
		m.AddRestarts(review.NewRecordCounter(inv, p.topic), p.Lags, func(partition uint32) bool {
			return slices.ContainsFunc(p.offsets, func(o wire.KafkaOffsetChange) bool { return o.PartitionID == partition })
		})
	}
	return m.RestartEffects(group)
}
