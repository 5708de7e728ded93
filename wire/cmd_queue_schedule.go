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

func (p SchedulePosition) append(dst []byte) []byte {
	dst = le.AppendUint64(dst, p.DueMillis)
	dst = le.AppendUint32(dst, p.Partition)
	return le.AppendUint64(dst, p.Offset)
}

func (r *reader) schedulePosition() SchedulePosition {
	return SchedulePosition{r.u64(), r.u32(), r.u64()}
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
func (q *ListScheduledMessages) Append(dst []byte) []byte {
	return le.AppendUint32(q.After.append(q.append(dst)), q.Limit)
}

// Decode reads the body.
func (q *ListScheduledMessages) Decode(src []byte) error {
	r := reader{b: src}
	*q = ListScheduledMessages{r.queueRef(), r.schedulePosition(), r.u32()}
	return r.err()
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
func (s *ScheduledMessages) Append(dst []byte) []byte {
	dst = appendBool(s.Refusal.append(dst), s.More)
	return appendRecords(dst, s.Messages, appendScheduledMessage)
}

// Decode reads the payload. Keys and values refer to src.
func (s *ScheduledMessages) Decode(src []byte) error {
	r := reader{b: src}
	*s = ScheduledMessages{r.refusal(), r.bool(), readRecords(&r, "messages", readScheduledMessage)}
	return r.err()
}

func appendScheduledMessage(dst []byte, m *ScheduledMessage) []byte {
	dst = appendBool(m.append(dst), m.Key != nil)
	dst = appendStr32(dst, string(m.Key))
	dst = appendStr32(dst, string(m.Value))
	return le.AppendUint32(dst, m.ValueSize)
}

func readScheduledMessage(r *reader) ScheduledMessage {
	position := r.schedulePosition()
	hasKey := r.bool()
	m := ScheduledMessage{position, r.bytes32("key"), r.bytes32("value"), r.u32()}
	if !hasKey {
		m.Key = nil
	}
	return m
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
func (q *CancelScheduledMessages) Append(dst []byte) []byte {
	dst = appendBool(q.append(dst), q.ByKey)
	dst = le.AppendUint32(dst, q.Partition)
	dst = le.AppendUint64(dst, q.Offset)
	return appendStr32(dst, string(q.Key))
}

// Decode reads the body. Key refers to src.
func (q *CancelScheduledMessages) Decode(src []byte) error {
	r := reader{b: src}
	*q = CancelScheduledMessages{r.queueRef(), r.bool(), r.u32(), r.u64(), r.bytes32("key")}
	return r.err()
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
func (c *CanceledMessages) Append(dst []byte) []byte {
	return le.AppendUint64(c.Refusal.append(dst), c.Count)
}

// Decode reads the payload.
func (c *CanceledMessages) Decode(src []byte) error {
	r := reader{b: src}
	*c = CanceledMessages{r.refusal(), r.u64()}
	return r.err()
}
