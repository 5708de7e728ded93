package queuecmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

var queueCountsHeader = []string{"Backlog", "Locked", "Delayed", "Dead", "Oldest"}

func queueCountsRow(c wire.QueueCounts, known bool) []string {
	if !known {
		return slices.Repeat([]string{"unknown"}, len(queueCountsHeader))
	}
	oldest := render.MillisText(int64(c.OldestAgeMillis))
	return []string{fmt.Sprint(c.Backlog), fmt.Sprint(c.Locked), fmt.Sprint(c.Delayed), fmt.Sprint(c.Dead), oldest}
}

// warnOfQueueProblems names each distinct problem of a queue with the first partition that has it.
func warnOfQueueProblems(inv *core.Invocation, q *wire.QueueStatus) {
	seen := map[string]bool{}
	for _, p := range q.Partitions {
		if (p.Problem != "" || p.Unavailable) && !seen[p.Problem] {
			seen[p.Problem] = true
			inv.Warn("queue %s on %s/%s, partition %d: %s", q.Name, q.Stream, q.Topic, p.ID, cmp.Or(p.Problem, "unavailable"))
		}
	}
}

type queueListCmd struct {
	Stream        core.Ident `arg:"" optional:"" name:"stream" help:"Stream ID or name, or a Kafka topic name. Default: all streams."`
	Topic         core.Ident `arg:"" optional:"" name:"topic" help:"Topic ID or name. Default: all topics."`
	core.ListMode `embed:""`
}

// Run lists the queues.
func (c *queueListCmd) Run(inv *core.Invocation) error {
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	inv.ResolveScope(conn, &c.Stream, &c.Topic)
	queues, err := lookup.QueuesIn(inv.Ctx, conn, c.Stream, c.Topic)
	if err == nil && len(queues) == 0 && c.Stream.Typed != "" && c.Topic.Typed == "" {
		_, err = conn.Stream(inv.Ctx, c.Stream.Name()) // a missing stream is not one without queues
	}
	if err != nil {
		return core.Failed(explainQueueError(err), "list the queues")
	}
	sheet := output.Sheet{Header: append([]string{"Stream", "Topic", "Queue"}, queueCountsHeader...), Doc: apijson.QueuesOf(queues)}
	if sheet.List = c.List(); inv.Out.Terse {
		sheet.None = `No queues. Create one with "whippet queue create".`
	}
	if inv.ShowsExtraColumns() {
		sheet.Header = append(sheet.Header, "Skipped")
	}
	for _, q := range queues {
		total, complete := q.Total()
		skipped := "unknown"
		if complete {
			skipped = fmt.Sprint(total.Skipped)
		}
		row := slices.Concat([]string{q.Stream, q.Topic, q.Name}, queueCountsRow(total, complete), []string{skipped})
		sheet.Rows = append(sheet.Rows, row[:len(sheet.Header)])
	}
	inv.Out.Sheet(sheet)
	for _, q := range queues {
		warnOfQueueProblems(inv, &q)
	}
	return nil
}

type queueGetCmd struct {
	queueArgs `embed:""`
}

// Run shows the queue.
func (c *queueGetCmd) Run(inv *core.Invocation) error {
	return c.withClient(inv, "get", func(conn *client.Client, stream, topic string) error {
		q, err := conn.QueueStatus(inv.Ctx, stream, topic, c.Name)
		if err == nil {
			inv.Out.Details("Property", "Value", queueDetails(inv.Times, q), apijson.QueueOf(q))
			warnOfQueueProblems(inv, q)
			lookup.WarnOfBlocked(inv, c.Stream, c.Topic, nil)
		}
		return err
	})
}

func queueDetails(times core.TimeFormats, q *wire.QueueStatus) [][]string {
	rows := [][]string{{"Name", q.Name}, {"Topic", q.Stream + "/" + q.Topic}, {"Owner", cmp.Or(q.Owner, "-")}}
	total, complete := q.Total()
	for i, text := range queueCountsRow(total, complete) {
		rows = append(rows, []string{queueCountsHeader[i], text})
	}
	rows = append(rows, scheduleDetails(times, q)...)
	if complete {
		rows = append(rows, []string{"Redelivered", fmt.Sprint(total.Redelivered)}, []string{"Dead-lettered", fmt.Sprint(total.DeadLettered)},
			[]string{"Skipped", fmt.Sprint(total.Skipped)}, []string{"Skipped by retention or trim", fmt.Sprint(total.Trimmed)})
	}
	var configs, partitions [][]string
	for _, key := range slices.Sorted(maps.Keys(q.Configs)) {
		configs = append(configs, []string{key, q.Configs[key]})
	}
	for _, p := range q.Partitions {
		row := []string{fmt.Sprint(p.ID), fmt.Sprint(p.Start), fmt.Sprint(p.End)}
		if p.Unavailable {
			row[1], row[2] = "unknown", "unknown"
		}
		partitions = append(partitions, append(row, queueCountsRow(p.QueueCounts, !p.Unavailable)...))
	}
	return append(rows,
		[]string{"Configs", output.Nested([]string{"Config", "Value"}, configs)},
		[]string{"Partitions", output.Nested(append([]string{"Partition", "Start", "End"}, queueCountsHeader...), partitions)})
}
