package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// What the deletion of a group's offsets does to records: see move_review.go.

const unknownGroupEffect = "%q may skip or repeat records without its offsets, and their number is unknown: %v"

// addRestart adds a consumer that loses its offset, and so continues at the start or the end of a partition.
func (m *movement) addRestart(counter *recordCounter, partition uint32, next, end uint64) {
	m.skipped += counter.between(partition, next, end)
	m.repeated += counter.between(partition, 0, next)
}

// addRestarts is addRestart for the selected partitions in which a reader has an offset.
func (m *movement) addRestarts(counter *recordCounter, lags []wire.Lag, selected func(partition uint32) bool) {
	for _, l := range lags {
		if l.Stored && selected(l.PartitionID) {
			m.addRestart(counter, l.PartitionID, l.Next, l.End)
		}
	}
}

func (m *movement) restartEffects(group string) []string {
	if *m == (movement{}) {
		return nil
	}
	return []string{fmt.Sprintf("without its offsets, %q skips up to %s if it starts at the end, and repeats up to %d otherwise",
		group, plural(m.skipped, "record"), m.repeated)}
}

// kafkaRestartEffects covers some partitions of a Kafka group, or all.
func (inv *invocation) kafkaRestartEffects(group string, topics []wire.KafkaPartitions) []string {
	ctx, cancel := context.WithTimeout(inv.ctx, noticeWait)
	defer cancel()
	details, err := inv.conn.DescribeKafkaGroup(ctx, group)
	switch {
	case ignoreNotFound(err) != nil:
		return []string{fmt.Sprintf(unknownGroupEffect, group, err)}
	case err != nil: // the command itself reports that
		return nil
	}
	var m movement
	counters := map[string]*recordCounter{}
	for _, o := range details.Offsets {
		if o.Committed == wire.UnknownOffset || !selectsPartition(topics, o.Topic, o.PartitionID) {
			continue
		}
		if o.End == wire.UnknownOffset {
			return []string{fmt.Sprintf(unknownGroupEffect, group, "a partition is unavailable")}
		}
		if counters[o.Topic] == nil {
			counters[o.Topic] = inv.newKafkaRecordCounter(o.Topic)
		}
		m.addRestart(counters[o.Topic], o.PartitionID, uint64(o.Committed), uint64(o.End))
	}
	return m.restartEffects(group)
}

func selectsPartition(topics []wire.KafkaPartitions, topic string, partition uint32) bool {
	return len(topics) == 0 || slices.ContainsFunc(topics, func(t wire.KafkaPartitions) bool {
		return t.Topic == topic && (len(t.Partitions) == 0 || slices.Contains(t.Partitions, partition))
	})
}

// warnOfRestart covers a consumer or group of any kind in some partitions of one topic, or in all.
func (inv *invocation) warnOfRestart(target readerArgs, partitions ...uint32) {
	if inv.Name == iggyName || consumerKinds[target.Kind] == wire.ConsumerExternalGroup {
		return
	}
	ctx, cancel := context.WithTimeout(inv.ctx, noticeWait)
	defer cancel()
	r, err := target.find(ctx, inv.conn)
	if ignoreNotFound(err) != nil {
		inv.warnAlways(unknownGroupEffect, target.Consumer, err)
	}
	if r == nil {
		return
	}
	var m movement
	m.addRestarts(inv.newRecordCounter(target.topicArgs), r.lags, func(partition uint32) bool {
		return len(partitions) == 0 || slices.Contains(partitions, partition)
	})
	inv.warnOfEffects(m.restartEffects(target.Consumer.String()))
}

// iggyRestartEffects covers the selected partitions of an Iggy group's parts.
func (inv *invocation) iggyRestartEffects(group string, parts ...groupPart) []string {
	var m movement
	for _, p := range parts {
		m.addRestarts(inv.newRecordCounter(p.topic), p.lags, func(partition uint32) bool {
			return slices.ContainsFunc(p.offsets, func(o wire.KafkaOffsetChange) bool { return o.PartitionID == partition })
		})
	}
	return m.restartEffects(group)
}
