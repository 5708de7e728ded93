package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// What the deletion of records does to the schedules of queues: see move_review.go.

const unknownScheduleEffect = "this may drop scheduled records of %s, and their number is unknown: %v"

// deletedRecords returns an upper bound for the unfinished records that a command deletes from a partition of a queue.
type deletedRecords func(q *wire.QueueStatus, p wire.QueuePartition) (records uint64, affected bool)

func allRecords(_ *wire.QueueStatus, p wire.QueuePartition) (uint64, bool) { return p.Backlog, true }

func lastPartitions(count uint32) deletedRecords {
	return func(q *wire.QueueStatus, p wire.QueuePartition) (uint64, bool) {
		return p.Backlog, int(p.ID)+int(count) >= len(q.Partitions)
	}
}

func onePartition(id uint32) deletedRecords {
	return func(_ *wire.QueueStatus, p wire.QueuePartition) (uint64, bool) { return p.Backlog, p.ID == id }
}

func trimmedRecords(plan []trimmedLogStart) deletedRecords {
	return func(_ *wire.QueueStatus, p wire.QueuePartition) (uint64, bool) {
		at := slices.IndexFunc(plan, func(t trimmedLogStart) bool { return t.Partition == p.ID })
		if at < 0 {
			return 0, false
		}
		start := plan[at].Start
		return start - min(start, p.Start), start > max(p.Start, plan[at].Previous)
	}
}

// warnOfDroppedSchedules precedes the question of a command that deletes records of a topic, or of all topics of a stream.
func (inv *invocation) warnOfDroppedSchedules(stream, topic ident, deletes deletedRecords) {
	inv.warnOfEffects(inv.droppedSchedules(stream, topic, deletes))
}

// droppedSchedules covers the queues that the user may see.
func (inv *invocation) droppedSchedules(stream, topic ident, deletes deletedRecords) (effects []string) {
	if inv.Name == iggyName {
		return nil
	}
	ctx, cancel := context.WithTimeout(inv.ctx, noticeWait)
	defer cancel()
	queues, err := queuesIn(ctx, inv.conn, stream, topic)
	if ignoreNotFound(err) != nil && !concealed(err) {
		return []string{fmt.Sprintf(unknownScheduleEffect, "queues", err)}
	}
	for _, q := range queues {
		effects = append(effects, droppedSchedule(&q, deletes)...)
	}
	return effects
}

// droppedSchedule returns one sentence about a queue, or none.
func droppedSchedule(q *wire.QueueStatus, deletes deletedRecords) []string {
	if q.Configs[wire.QueueAllowDelays] != "true" {
		return nil
	}
	var dropped uint64
	bound := ""
	for _, p := range q.Partitions {
		records, affected := deletes(q, p)
		if !affected {
			continue
		}
		if p.Unavailable || records > 0 && !p.Activity.Known {
			return []string{fmt.Sprintf(unknownScheduleEffect, statusTitle(q), fmt.Sprintf("partition %d has not reported it", p.ID))}
		}
		dropped += min(records, p.Activity.Scheduled)
		if records < p.Backlog {
			bound = "up to "
		}
	}
	if dropped == 0 {
		return nil
	}
	return []string{fmt.Sprintf("this drops %s%s of %s", bound, plural(dropped, "scheduled record"), statusTitle(q))}
}

func statusTitle(q *wire.QueueStatus) string {
	return fmt.Sprintf("queue %s on %s/%s", q.Name, q.Stream, q.Topic)
}
