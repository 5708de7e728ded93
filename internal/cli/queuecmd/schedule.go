package queuecmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

const (
	// previewRunes limits a key or a value in a table.
	previewRunes = 48
	// dueResolution is what a queue rounds delivery times to.
	dueResolution = 100 * time.Millisecond
)

type queueScheduledCmd struct {
	queueArgs     `embed:""`
	Limit         uint32 `name:"limit" short:"n" default:"100" placeholder:"N" help:"List at most N; 0 lists all. Default: ${default}."`
	core.ListMode `embed:""`
}

// Help says how much of a record is shown.
func (*queueScheduledCmd) Help() string {
	return `Lists the records whose deliver-at time has not come, with the next one first. Long keys and values are cut. ` +
		`With --json, it prints up to 1,024 bytes of each key and 256 of each value, in base64.`
}

// Run lists the scheduled records.
func (c *queueScheduledCmd) Run(inv *core.Invocation) error {
	return c.withClient(inv, "list the scheduled records of", func(conn *client.Client, stream, topic string) error {
		var listed []wire.ScheduledMessage
		more := false
		for m, err := range conn.Queue(stream, topic, c.Name).Scheduled(inv.Ctx) {
			if err != nil {
				return err
			}
			more = c.Limit > 0 && len(listed) == int(c.Limit)
			if more {
				break
			}
			listed = append(listed, m)
		}
		inv.Out.Sheet(c.sheet(inv, listed))
		if more {
			inv.WarnAlways("more records are scheduled: raise --limit to see them")
		}
		return nil
	})
}

func (c *queueScheduledCmd) sheet(inv *core.Invocation, listed []wire.ScheduledMessage) output.Sheet {
	sheet := output.Sheet{
		Header: []string{"Due" + inv.Times.UTCLabel, "Partition", "Offset", "Key", "Value", "Value size"},
		Doc:    apijson.ScheduledMessagesOf(listed), List: c.List(),
	}
	if !sheet.List {
		sheet.None = "No records are scheduled."
	}
	for _, m := range listed {
		key := "-"
		if m.Key != nil {
			key = quotedPreview(m.Key, len(m.Key))
		}
		sheet.Rows = append(sheet.Rows, []string{
			inv.Times.UTC(m.DueMillis * 1000), fmt.Sprint(m.Partition), fmt.Sprint(m.Offset), key, quotedPreview(m.Value, int(m.ValueSize)),
			fmt.Sprint(m.ValueSize),
		})
	}
	return sheet
}

// quotedPreview returns the beginning of a field of some size as one printable line.
func quotedPreview(start []byte, size int) string {
	shown := fmt.Sprintf("%.*s", previewRunes, start)
	if len(shown) < size {
		return strconv.Quote(shown) + "..."
	}
	return strconv.Quote(shown)
}

type queueCancelCmd struct {
	queueArgs `embed:""`
	Partition *uint32 `name:"partition" short:"p" placeholder:"ID" help:"Partition of the record."`
	Offset    *uint64 `name:"offset" short:"o" placeholder:"N" help:"Offset of the record."`
	Key       *string `name:"key" short:"k" placeholder:"KEY" help:"Cancel all scheduled records with this stored key, in all partitions."`
}

// Help says what success means.
func (*queueCancelCmd) Help() string {
	return `Specify --partition and --offset, or --key. The queue never delivers a canceled record, unless it is reset. ` +
		`The topic and its other readers keep the record.

If the record is finished already, or no scheduled record has the key, the command says that it canceled nothing, and succeeds. ` +
		`It fails for a record that is due, or has no delivery time.`
}

// Run cancels the records.
func (c *queueCancelCmd) Run(inv *core.Invocation) error {
	byKey := c.Key != nil
	if (c.Partition != nil) == byKey || (c.Offset != nil) == byKey {
		return core.BadUsage("specify either --partition and --offset, or --key")
	}
	if byKey && *c.Key == "" {
		return core.BadUsage("--key is empty")
	}
	return c.withClient(inv, "cancel records of", func(conn *client.Client, stream, topic string) error {
		q := conn.Queue(stream, topic, c.Name)
		if byKey {
			return c.cancelKey(inv, q)
		}
		return c.cancelOffset(inv, q)
	})
}

func (c *queueCancelCmd) cancelOffset(inv *core.Invocation, q *client.Queue) error {
	canceled, err := q.Cancel(inv.Ctx, *c.Partition, *c.Offset)
	if err != nil {
		return err
	}
	record := fmt.Sprintf("the record at offset %d of partition %d", *c.Offset, *c.Partition)
	if canceled {
		inv.Out.Done(apijson.Canceled{Count: 1}, "Canceled %s in %s%s", record, c.title(), c.describeRecord(inv))
	} else {
		inv.Out.Done(apijson.Canceled{}, "Canceled nothing: %s has been canceled, processed or deleted already", record)
	}
	return nil
}

// describeRecord shows whether the offset meant the intended record, which a recovery may have moved. It is empty if the read fails.
func (c *queueCancelCmd) describeRecord(inv *core.Invocation) string {
	ctx, cancel := context.WithTimeout(inv.Ctx, core.NoticeWait)
	defer cancel()
	polled, err := inv.Conn.Poll(ctx, client.PollRequest{
		Stream: c.Stream.Name(), Topic: c.Topic.Name(), Partition: *c.Partition, Strategy: wire.FromOffset(*c.Offset), Count: 1,
	})
	if err != nil {
		return ""
	}
	defer polled.Release()
	for m := range polled.Messages() {
		if m.Offset == *c.Offset {
			r := kafkarecord.Decode(&m.MessageView)
			return fmt.Sprintf(": key %s, value %s", quotedPreview(r.Key, len(r.Key)), quotedPreview(r.Value, len(r.Value)))
		}
	}
	return ""
}

func (c *queueCancelCmd) cancelKey(inv *core.Invocation, q *client.Queue) error {
	count, err := q.CancelKey(inv.Ctx, []byte(*c.Key))
	if err != nil {
		return err
	}
	if count > 0 {
		inv.Out.Done(apijson.Canceled{Count: count}, "Canceled %s with the key %q in %s", render.Plural(count, "record"), *c.Key, c.title())
	} else {
		inv.Out.Done(apijson.Canceled{}, "Canceled nothing: %s has no scheduled record with the stored key %q", c.title(), *c.Key)
	}
	return nil
}

// scheduleDetails returns the rows of "queue get" for a queue that allows delays.
func scheduleDetails(times core.TimeFormats, q *wire.QueueStatus) [][]string {
	if q.Configs[wire.QueueAllowDelays] != "true" {
		return nil
	}
	total := totalActivity(q)
	when := func(millis uint64) string {
		at := time.Now().Add(time.Duration(millis) * time.Millisecond).Round(dueResolution)
		return fmt.Sprintf("%s%s, in %s", times.UTC(uint64(at.UnixMicro())), times.UTCLabel, render.MillisText(int64(millis)))
	}
	rows := [][]string{{"Scheduled", fmt.Sprint(total.Scheduled)}, {"Next due", "-"}}
	if total.NextDueMillis > 0 {
		rows[1][1] = when(total.NextDueMillis)
	}
	if q.Configs[wire.QueueOrderByKey] == "true" {
		blocked := fmt.Sprint(total.Blocked)
		if total.Blocked > 0 {
			blocked += " until " + when(total.BlockedMillis)
		} else if slices.ContainsFunc(q.Partitions, mayHideBlocked) {
			blocked = "unknown without a worker"
		}
		rows = append(rows, []string{"Due, but behind a delay", blocked})
	}
	if !total.Known {
		for _, row := range rows {
			row[1] = "unknown"
		}
	}
	return rows
}

// mayHideBlocked reports whether a partition has due records whose keys may be unread: a queue reads them only for a delivery.
func mayHideBlocked(p wire.QueuePartition) bool {
	return p.Activity.IdleMillis > 0 && p.Activity.Scheduled > 0 && p.Backlog > p.Delayed+p.Dead
}

// totalActivity combines the delays of all partitions. It is not Known unless each has reported them.
func totalActivity(q *wire.QueueStatus) wire.QueueActivity {
	total := wire.QueueActivity{Known: true}
	for _, p := range q.Partitions {
		a := p.Activity
		total.Known = total.Known && a.Known
		total.Scheduled += a.Scheduled
		total.Blocked += a.Blocked
		total.BlockedMillis = max(total.BlockedMillis, a.BlockedMillis)
		if a.NextDueMillis > 0 && (total.NextDueMillis == 0 || a.NextDueMillis < total.NextDueMillis) {
			total.NextDueMillis = a.NextDueMillis
		}
	}
	return total
}
