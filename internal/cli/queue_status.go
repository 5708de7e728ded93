package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

var queueCountsHeader = []string{"Backlog", "Locked", "Delayed", "Dead", "Oldest"}

func queueCountsRow(c wire.QueueCounts, known bool) []string {
	if !known {
		return slices.Repeat([]string{"unknown"}, len(queueCountsHeader))
	}
	oldest := millisText(int64(c.OldestAgeMillis))
	return []string{fmt.Sprint(c.Backlog), fmt.Sprint(c.Locked), fmt.Sprint(c.Delayed), fmt.Sprint(c.Dead), oldest}
}

// warnOfQueueProblems names each distinct problem of a queue with the first partition that has it.
func (inv *invocation) warnOfQueueProblems(q *wire.QueueStatus) {
	seen := map[string]bool{}
	for _, p := range q.Partitions {
		if (p.Problem != "" || p.Unavailable) && !seen[p.Problem] {
			seen[p.Problem] = true
			inv.warn("queue %s on %s/%s, partition %d: %s", q.Name, q.Stream, q.Topic, p.ID, cmp.Or(p.Problem, "unavailable"))
		}
	}
}

// queuesIn returns the queues of a topic, of a stream or of the cluster.
func queuesIn(ctx context.Context, conn *client.Client, stream, topic ident) ([]wire.QueueStatus, error) {
	if topic.text != "" {
		return conn.Queues(ctx, stream.name(), topic.name())
	}
	all, err := conn.AllQueues(ctx)
	return slices.DeleteFunc(all, func(q wire.QueueStatus) bool {
		return stream.text != "" && stream.Identifier != wire.ID(q.StreamID) && stream.Identifier != wire.Name(q.Stream)
	}), err
}

type queueListCmd struct {
	Stream   ident `arg:"" optional:"" name:"stream" help:"Stream ID or name, or a Kafka topic name. Default: all streams."`
	Topic    ident `arg:"" optional:"" name:"topic" help:"Topic ID or name. Default: all topics."`
	listMode `embed:""`
}

// Run lists the queues.
func (c *queueListCmd) Run(inv *invocation) error {
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	inv.resolveScope(conn, &c.Stream, &c.Topic)
	queues, err := queuesIn(inv.ctx, conn, c.Stream, c.Topic)
	if err == nil && len(queues) == 0 && c.Stream.text != "" && c.Topic.text == "" {
		_, err = conn.Stream(inv.ctx, c.Stream.name()) // a missing stream is not one without queues
	}
	if err != nil {
		return failed(explainQueueError(err), "list the queues")
	}
	sheet := output.Sheet{Header: append([]string{"Stream", "Topic", "Queue"}, queueCountsHeader...), Doc: apijson.QueuesOf(queues)}
	if sheet.List = c.list(); inv.out.Terse {
		sheet.None = `No queues. Create one with "whippet queue create".`
	}
	if inv.showsExtraColumns() {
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
	inv.out.Sheet(sheet)
	for _, q := range queues {
		inv.warnOfQueueProblems(&q)
	}
	return nil
}

type queueGetCmd struct {
	queueArgs `embed:""`
}

// Run shows the queue.
func (c *queueGetCmd) Run(inv *invocation) error {
	return c.withClient(inv, "get", func(conn *client.Client, stream, topic string) error {
		q, err := conn.QueueStatus(inv.ctx, stream, topic, c.Name)
		if err == nil {
			inv.out.Details("Property", "Value", queueDetails(inv.times, q), apijson.QueueOf(q))
			inv.warnOfQueueProblems(q)
			inv.warnOfBlocked(c.Stream, c.Topic, nil)
		}
		return err
	})
}

func queueDetails(times timeFormats, q *wire.QueueStatus) [][]string {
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

// queueLags returns the rows of "consumer lag" for queues. One with an unavailable partition is an error, since its lag is unknown.
func queueLags(ctx context.Context, conn *client.Client, stream, topic ident) (views []topicLagView, err error) {
	queues, err := queuesIn(ctx, conn, stream, topic)
	if concealed(err) {
		return nil, nil
	} else if err != nil {
		return nil, failed(err, "get the backlog of the queues")
	}
	for _, q := range queues {
		total, complete := q.Total()
		if !complete {
			err = errors.Join(err, fmt.Errorf("the backlog of queue %s on %s/%s is unknown: a partition is unavailable", q.Name, q.Stream, q.Topic))
			continue
		}
		views = append(views, topicLagView{q.Stream, q.Topic, readerView{
			Kind: kindText(wire.ConsumerQueue), Name: q.Name, Messages: total.Backlog, Seconds: float64(total.OldestAgeMillis) / 1000,
			waiting: total.OldestAgeMillis * 1000,
		}, new(apijson.QueueCounts(total))})
	}
	return views, err
}
