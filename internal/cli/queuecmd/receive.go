package queuecmd

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/recordio"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/serde"
	"github.com/whippetmq/whippet/wire"
)

// openQueue returns the queue if it exists. Unlike the Go client, the CLI does not create one on first use: a mistyped name would process
// the whole topic again, and hold its retention.
func openQueue(inv *core.Invocation, stream, topic, name string, opts ...client.QueueOption) (*client.Queue, error) {
	if _, err := inv.Conn.QueueStatus(inv.Ctx, stream, topic, name); errors.Is(err, client.ErrNotFound) {
		return nil, err
	}
	return inv.Conn.Queue(stream, topic, name, opts...), nil
}

type queueReceiveCmd struct {
	queueArgs `embed:""`
	Count     int           `name:"count" short:"n" default:"1" placeholder:"N" help:"Receive up to N records (${default})."`
	Wait      time.Duration `name:"wait" short:"w" placeholder:"DURATION" help:"Wait up to this long for the first record."`
	Ack       string        `name:"ack" enum:"none,accept,release,reject,return" default:"none" help:"Action after printing: ${enum}."`
}

// Help says what happens to the messages.
func (*queueReceiveCmd) Help() string {
	return `Without --ack the records stay locked. Pass each receipt to "whippet queue ack" before its lock expires; otherwise the ` +
		`delivery counts as failed. To look at records without consuming them, use --ack return.`
}

// deliveryLine is the JSON line of a received message.
type deliveryLine struct {
	recordio.RecordLine
	Deliveries int    `json:"deliveries"`
	Receipt    string `json:"receipt"`
}

// Run prints the available messages.
func (c *queueReceiveCmd) Run(inv *core.Invocation) error {
	if c.Count < 1 {
		return core.BadUsage("--count must be at least 1")
	}
	return c.withClient(inv, "receive from", func(conn *client.Client, stream, topic string) error {
		q, err := openQueue(inv, stream, topic, c.Name)
		if err != nil {
			return err
		}
		// One reply may have the messages of only some partitions. None is acknowledged meanwhile, since it could be received again.
		deliveries, err := q.Receive(inv.Ctx, c.Count, c.Wait)
		for more := deliveries; len(more) > 0 && len(deliveries) < c.Count; {
			more, err = q.Receive(inv.Ctx, c.Count-len(deliveries), 0)
			deliveries = append(deliveries, more...)
		}
		if err == nil && len(deliveries) == 0 { // the queue may be blocked rather than empty
			if status, err := conn.QueueStatus(inv.Ctx, stream, topic, c.Name); err == nil {
				warnOfQueueProblems(inv, status)
			}
		}
		if err == nil {
			err = c.print(inv, deliveries)
		}
		kind, _ := wire.ParseAckKind(c.Ack)
		if err != nil {
			kind = wire.AckReturn
		} else if c.Ack == "none" {
			return nil
		}
		var acks []wire.Acknowledgement
		for _, d := range deliveries {
			acks = append(acks, wire.Acknowledgement{Receipt: d.Receipt, Count: 1, Kind: kind})
		}
		return cmp.Or(err, q.Acknowledge(context.WithoutCancel(inv.Ctx), acks...))
	})
}

func (c *queueReceiveCmd) print(inv *core.Invocation, deliveries []client.Delivery) error {
	if inv.Out.Quiet && !inv.Out.JSON {
		return nil
	}
	decoder, err := serde.NewRecordDecoder(inv)
	if err != nil {
		return err
	}
	defer decoder.Close()
	lines := output.Printer{W: inv.Out.W, JSON: true}
	for _, d := range deliveries {
		record := recordio.Consumed{Record: decoder.DecodeMessage(&d.MessageView), Topic: c.Path(), Partition: d.Partition, Offset: d.Offset}
		lines.Document(deliveryLine{recordio.LineOf(&record), d.Deliveries, d.Receipt.String()})
	}
	return lines.Err()
}

type queueAckCmd struct {
	queueArgs `embed:""`
	Receipts  []string      `arg:"" name:"receipt" help:"Receipts that \"whippet queue receive\" printed."`
	Action    string        `name:"action" enum:"accept,release,reject,renew,return" default:"accept" help:"One of ${enum}."`
	Delay     time.Duration `name:"delay" placeholder:"DURATION" help:"Delay after a release. Default: the queue's backoff."`
	Reason    string        `name:"reason" placeholder:"TEXT" help:"The error of a release or rejection, for the dead letter."`
}

// Run acknowledges the messages.
func (c *queueAckCmd) Run(inv *core.Invocation) error {
	kind, _ := wire.ParseAckKind(c.Action) // the parser has checked it
	delay := uint32(min(c.Delay.Milliseconds(), wire.MaxAckDelayMillis+1))
	var acks []wire.Acknowledgement
	for _, text := range c.Receipts {
		receipt, err := wire.ParseReceipt(text)
		if err != nil {
			return core.BadUsage("%v", err)
		}
		acks = append(acks, wire.Acknowledgement{Receipt: receipt, Count: 1, Kind: kind, DelayMillis: delay, Reason: c.Reason})
	}
	if err := wire.ValidateAcknowledgements(acks); err != nil {
		return core.BadUsage("%v", err)
	}
	err := c.withClient(inv, "acknowledge records of", func(conn *client.Client, stream, topic string) error {
		return conn.Queue(stream, topic, c.Name).Acknowledge(inv.Ctx, acks...)
	})
	if err == nil {
		inv.Out.Done(map[string]any{"action": c.Action, "count": len(acks)},
			"Acknowledged %s: %s", render.Plural(uint64(len(acks)), inv.Out.Terms("message")), kind)
	}
	return err
}
