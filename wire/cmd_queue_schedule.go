package wire

import "cmp"

// The commands in this file concern the messages of a queue that wait for their [HeaderDeliverAt]. They need cluster version 15.

// ErrNotScheduled means that a message cannot be canceled: it has no delivery time, or is due already. It occurs only in a [Refusal].
const ErrNotScheduled ErrorCode = 9247

// Limits of the commands for scheduled messages.
const (
	// MaxScheduledPage limits [ListScheduledMessages.Limit].
	MaxScheduledPage = 1000
	// MaxCancelKey limits the bytes of [CancelScheduledMessages.Key].
	MaxCancelKey = 4096
)

// SchedulePosition orders the scheduled messages of a queue. The zero value precedes them all.
//
//	due ms u64, partition u32, offset u64
type SchedulePosition struct {
	// DueMillis is the delivery time in ms since 1970, rounded up to 100 ms.
	DueMillis uint64
	Partition uint32
	Offset    uint64
}

// Compare orders positions by time, partition and offset.
func (p SchedulePosition) Compare(other SchedulePosition) int {
	return cmp.Or(cmp.Compare(p.DueMillis, other.DueMillis), cmp.Compare(p.Partition, other.Partition), cmp.Compare(p.Offset, other.Offset))
}

func (c *coder) schedulePosition(p *SchedulePosition) *coder {
	return c.u64(&p.DueMillis).u32(&p.Partition).u64(&p.Offset)
}

// ListScheduledMessages requests the first scheduled messages after a position, from all partitions (9059). Reply: ScheduledMessages.
//
//	queue, after (due ms u64, partition u32, offset u64), limit u32
type ListScheduledMessages struct {
	QueueRef
	After SchedulePosition
	// Limit is from 1 to [MaxScheduledPage].
	Limit uint32
}

// Code is CodeListScheduledMessages.
func (*ListScheduledMessages) Code() Code { return CodeListScheduledMessages }

// Append encodes the body.
func (q *ListScheduledMessages) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body.
func (q *ListScheduledMessages) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *ListScheduledMessages) layout(c *coder) *coder {
	return c.queueRef(&q.QueueRef).schedulePosition(&q.After).u32(&q.Limit)
}

// ScheduledMessage is the beginning of a message that is not due yet.
type ScheduledMessage struct {
	SchedulePosition
	// Key has the first 1,024 bytes of the stored key. It is nil if there is none.
	Key []byte
	// Value has the first 256 bytes of the payload, and ValueSize is its whole length.
	Value     []byte
	ValueSize uint32
}

// ScheduledMessages is the reply to ListScheduledMessages.
//
//	refusal, more u8, messages: records of (due ms u64, partition u32, offset u64, has key u8, key bytes32, value bytes32, value size u32)
type ScheduledMessages struct {
	Refusal Refusal
	// More means that other messages follow the last one.
	More     bool
	Messages []ScheduledMessage
}

// Append encodes the payload.
func (s *ScheduledMessages) Append(dst []byte) []byte { return s.layout(encoder(dst)).out }

// Decode reads the payload. Keys and values refer to src.
func (s *ScheduledMessages) Decode(src []byte) error { return s.layout(decoder(s, src)).err() }

func (s *ScheduledMessages) layout(c *coder) *coder {
	return c.refusal(&s.Refusal).bool(&s.More).records(&s.Messages, "messages", func(m *ScheduledMessage) {
		hasKey := m.Key != nil
		c.schedulePosition(&m.SchedulePosition).bool(&hasKey).bytes32(&m.Key, "key").bytes32(&m.Value, "value").u32(&m.ValueSize)
		if !hasKey {
			c.set(&m.Key, nil)
		}
	})
}

// CancelScheduledMessages finishes scheduled messages without a delivery (9049): the one at an offset, or in all partitions those with a
// key. Reply: CanceledMessages.
//
//	queue, by key u8, partition u32, offset u64, key bytes32
type CancelScheduledMessages struct {
	QueueRef
	// ByKey selects Key, which has 1 to [MaxCancelKey] bytes. Otherwise Partition and Offset apply.
	ByKey     bool
	Partition uint32
	Offset    uint64
	Key       []byte
}

// Code is CodeCancelScheduledMessages.
func (*CancelScheduledMessages) Code() Code { return CodeCancelScheduledMessages }

// Append encodes the body.
func (q *CancelScheduledMessages) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode reads the body. Key refers to src.
func (q *CancelScheduledMessages) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *CancelScheduledMessages) layout(c *coder) *coder {
	return c.queueRef(&q.QueueRef).bool(&q.ByKey).u32(&q.Partition).u64(&q.Offset).bytes32(&q.Key, "key")
}

// CanceledMessages is the reply to CancelScheduledMessages.
//
//	refusal, count u64
type CanceledMessages struct {
	Refusal Refusal
	// Count is 0 if the message at the offset was finished already, or if no scheduled message has the key.
	Count uint64
}

// Append encodes the payload.
func (p *CanceledMessages) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *CanceledMessages) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *CanceledMessages) layout(c *coder) *coder { return c.refusal(&p.Refusal).u64(&p.Count) }
