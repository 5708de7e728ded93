package apijson

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

const scheduleCursorFormat = "%d-%d-%d"

// ScheduleCursor returns the text of a position, with which a listing continues.
func ScheduleCursor(p wire.SchedulePosition) string {
	return fmt.Sprintf(scheduleCursorFormat, p.DueMillis, p.Partition, p.Offset)
}

// ParseScheduleCursor reads the result of [ScheduleCursor].
func ParseScheduleCursor(text string) (p wire.SchedulePosition, ok bool) {
	_, err := fmt.Sscanf(text, scheduleCursorFormat, &p.DueMillis, &p.Partition, &p.Offset)
	return p, err == nil && ScheduleCursor(p) == text
}

// ScheduledMessage is a [wire.ScheduledMessage]. Due is in µs since 1970.
type ScheduledMessage struct {
	Partition uint32 `json:"partition_id"`
	Offset    uint64 `json:"offset"`
	Due       uint64 `json:"due"`
	Key       []byte `json:"key"`
	Value     []byte `json:"value"`
	ValueSize uint32 `json:"value_size"`
}

// ScheduledMessagesOf returns the JSON form of a list.
func ScheduledMessagesOf(list []wire.ScheduledMessage) []ScheduledMessage {
	return each(list, func(m *wire.ScheduledMessage) ScheduledMessage {
		value := append([]byte{}, m.Value...) // never null
		return ScheduledMessage{m.Partition, m.Offset, m.DueMillis * 1000, m.Key, value, m.ValueSize}
	})
}

// ScheduledPage is a part of a queue's schedule. Next is null on the last one.
type ScheduledPage struct {
	Messages []ScheduledMessage `json:"messages"`
	Next     *string            `json:"next"`
}

// ScheduledPageOf returns the JSON form of a reply.
func ScheduledPageOf(r *wire.ScheduledMessages) ScheduledPage {
	page := ScheduledPage{Messages: ScheduledMessagesOf(r.Messages)}
	if r.More {
		page.Next = new(ScheduleCursor(r.Messages[len(r.Messages)-1].SchedulePosition))
	}
	return page
}

// Reply converts it back to the protocol's reply.
func (p ScheduledPage) Reply() wire.Reply {
	return &wire.ScheduledMessages{More: p.Next != nil, Messages: each(p.Messages, func(m *ScheduledMessage) wire.ScheduledMessage {
		at := wire.SchedulePosition{DueMillis: m.Due / 1000, Partition: m.Partition, Offset: m.Offset}
		return wire.ScheduledMessage{SchedulePosition: at, Key: m.Key, Value: m.Value, ValueSize: m.ValueSize}
	})}
}

// CancelScheduled is the body that cancels scheduled messages.
type CancelScheduled struct {
	Partition *uint32 `json:"partition_id,omitempty"`
	Offset    *uint64 `json:"offset,omitempty"`
	Key       []byte  `json:"key,omitzero"`
}

// CancelScheduledOf returns the JSON form of a request.
func CancelScheduledOf(q *wire.CancelScheduledMessages) CancelScheduled {
	if q.ByKey {
		return CancelScheduled{Key: append([]byte{}, q.Key...)}
	}
	return CancelScheduled{Partition: &q.Partition, Offset: &q.Offset}
}

// Wire converts it to the protocol's request.
func (c CancelScheduled) Wire(queue wire.QueueRef) (*wire.CancelScheduledMessages, error) {
	byKey := c.Key != nil
	if (c.Partition != nil) == byKey || (c.Offset != nil) == byKey {
		return nil, errors.New("specify either `partition_id` and `offset`, or `key`")
	}
	return &wire.CancelScheduledMessages{
		QueueRef: queue, ByKey: byKey, Partition: or(c.Partition, 0), Offset: or(c.Offset, 0), Key: c.Key,
	}, nil
}

// Canceled is the result of a cancellation.
type Canceled struct {
	Count uint64 `json:"canceled"`
}

// Reply converts it back to the protocol's reply.
func (c Canceled) Reply() wire.Reply { return &wire.CanceledMessages{Count: c.Count} }
