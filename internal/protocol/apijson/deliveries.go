package apijson

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

// Receive is the body that requests messages of a queue.
type Receive struct {
	Count      uint32           `json:"count"`
	WaitMillis uint32           `json:"wait_ms"`
	Acks       Acknowledgements `json:"acknowledgements"`
}

// Acknowledge is the body that acknowledges messages of a queue.
type Acknowledge struct {
	Acks Acknowledgements `json:"acknowledgements"`
}

// Acknowledgement is [wire.Acknowledgement].
type Acknowledgement struct {
	Receipt     string  `json:"receipt"`
	Action      string  `json:"action"`
	Count       *uint32 `json:"count,omitempty"` // 1 if absent
	DelayMillis uint32  `json:"delay_ms,omitempty"`
	Reason      string  `json:"reason,omitempty"`
}

// Acknowledgements are those of one request.
type Acknowledgements []Acknowledgement

// AcknowledgementsOf returns the JSON form of a list.
func AcknowledgementsOf(acks []wire.Acknowledgement) Acknowledgements {
	return each(acks, func(a *wire.Acknowledgement) Acknowledgement {
		return Acknowledgement{a.Receipt.String(), a.Kind.String(), unless(a.Count, 1), a.DelayMillis, a.Reason}
	})
}

// Wire converts them to the protocol's type.
func (list Acknowledgements) Wire() ([]wire.Acknowledgement, error) {
	acks := make([]wire.Acknowledgement, len(list))
	for i, a := range list {
		receipt, receiptErr := wire.ParseReceipt(a.Receipt)
		kind, kindErr := wire.ParseAckKind(a.Action)
		if err := cmp.Or(receiptErr, kindErr); err != nil {
			return nil, fmt.Errorf("acknowledgements[%d]: %w", i, err)
		}
		acks[i] = wire.Acknowledgement{Receipt: receipt, Count: or(a.Count, 1), Kind: kind, DelayMillis: a.DelayMillis, Reason: a.Reason}
	}
	return acks, nil
}

// FailedAck is the error of the request's acknowledgement at Index.
type FailedAck struct {
	Index  uint32         `json:"index"`
	ID     wire.ErrorCode `json:"id"`
	Code   string         `json:"code"`
	Reason string         `json:"reason"`
}

// AppendDeliveries writes the response to Receive and Acknowledge. describe returns the name and the text of an error code.
// view returns the JSON of a Kafka record, whose value is not always the payload of its message.
func AppendDeliveries(
	b []byte, d *wire.Deliveries, describe func(wire.ErrorCode) (name, text string), view func(kafkarecord.Record) []byte,
) []byte {
	failed, _ := json.Marshal(each(d.Failed, func(f *wire.FailedAck) FailedAck { // texts and numbers
		name, text := describe(f.Refusal.Code)
		return FailedAck{f.Index, f.Refusal.Code, name, cmp.Or(f.Refusal.Reason, text)}
	}))
	b = fmt.Appendf(b, `{"lock_duration_ms":%d,"failed":%s,"messages":[`, d.LockMillis, failed)
	for _, p := range d.Partitions {
		for m, deliveries := range p.Messages() {
			if b[len(b)-1] != '[' {
				b = append(b, ',')
			}
			b = fmt.Appendf(b, `{"receipt":"%v","partition_id":%d,"deliveries":%d,`, p.Receipt(m.Offset), p.ID, deliveries)
			if p.Isolate {
				b = append(b, `"isolate":true,`...)
			}
			record := kafkarecord.Decode(&m)
			if key := record.Key; key != nil {
				b = append(base64.StdEncoding.AppendEncode(append(b, `"key":"`...), key), `",`...)
			}
			if record.Mapped {
				b = fmt.Appendf(b, `"record":%s,`, view(record))
			}
			b = append(appendMessageFields(b, &m), '}')
		}
	}
	return append(b, "]}"...)
}

// ParseDeliveries reads what AppendDeliveries wrote. Each message gets a partition entry of its own.
func ParseDeliveries(text []byte) (wire.Reply, error) {
	var body struct {
		LockMillis uint32 `json:"lock_duration_ms"`
		Failed     []FailedAck
		Messages   []struct {
			Receipt    string
			Deliveries uint32
			Isolate    bool
			polledMessage
		}
	}
	if err := json.Unmarshal(text, &body); err != nil {
		return nil, err
	}
	d := &wire.Deliveries{LockMillis: body.LockMillis, Failed: each(body.Failed, func(f *FailedAck) wire.FailedAck {
		return wire.FailedAck{Index: f.Index, Refusal: wire.Refusal{Code: f.ID, Reason: f.Reason}}
	})}
	for _, m := range body.Messages {
		r, receiptErr := wire.ParseReceipt(m.Receipt)
		records, batchErr := m.appendBatch(nil, r.Partition)
		if err := cmp.Or(receiptErr, batchErr); err != nil {
			return nil, err
		}
		d.Partitions = append(d.Partitions, wire.DeliveredPartition{
			ID: r.Partition, Incarnation: r.Incarnation, Token: r.Token, Records: records, Isolate: m.Isolate,
			Ranges: []wire.DeliveredRange{{Offset: r.Offset, Count: 1, Deliveries: m.Deliveries}},
		})
	}
	return d, nil
}
