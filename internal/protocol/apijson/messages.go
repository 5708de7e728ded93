package apijson

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// Produce asks to store messages. What has many bytes is written by hand: by AppendProduce here, by AppendPolled in answers.
type Produce struct {
	Partitioning *Partitioning `json:"partitioning"`
	Messages     []*Message    `json:"messages"`
	Context      *Context      `json:"context"`
}

// AppendProduce writes a request with the messages of a batch.
func AppendProduce(b []byte, q *wire.SendMessages) []byte {
	kind, value := "balanced", []byte(nil)
	switch q.Partitioning.Kind {
	case wire.PartitioningPartitionID:
		kind, value = "partition_id", binary.LittleEndian.AppendUint32(nil, q.Partitioning.ID)
	case wire.PartitioningMessagesKey:
		kind, value = "messages_key", q.Partitioning.Key
	case wire.PartitioningBalanced:
	}
	b = append(append(b, `{"partitioning":{"kind":"`...), kind...)
	b = base64.StdEncoding.AppendEncode(append(b, `","value":"`...), value)
	b = append(b, `"},"messages":[`...)
	for m := range q.Batch.Messages() {
		if b[len(b)-1] != '[' {
			b = append(b, ',')
		}
		b = append(append(b, `{"id":"`...), m.ID.String()...)
		b = base64.StdEncoding.AppendEncode(append(b, `","payload":"`...), m.Payload)
		if len(m.HeadersBytes) > 0 {
			b = base64.StdEncoding.AppendEncode(append(b, `","user_headers":"`...), m.HeadersBytes)
		}
		b = append(b, `"}`...)
	}
	return append(b, "]}"...)
}

// Partitioning says which partition messages go to.
type Partitioning struct {
	Kind  string `json:"kind"`
	Value []byte `json:"value"`
	// Partitioner names the hash of a key, or asks for its detection. Wire ignores it.
	Partitioner string `json:"partitioner,omitempty"`
}

// Wire converts it to the protocol's type. Its errors are protocol codes, except for an unknown kind.
func (p *Partitioning) Wire() (wire.Partitioning, error) {
	switch {
	case p.Kind == "balanced":
		return wire.Balanced(), nil
	case p.Kind == "partition_id" && len(p.Value) == 4:
		return wire.PartitionID(binary.LittleEndian.Uint32(p.Value)), nil
	case p.Kind == "messages_key" && len(p.Value) > 0 && len(p.Value) <= 255:
		return wire.MessagesKey(p.Value)
	case p.Kind == "partition_id", p.Kind == "messages_key":
		return wire.Partitioning{}, wire.ErrInvalidKeyValueLength
	}
	return wire.Partitioning{}, fmt.Errorf("partitioning: there is no kind %q", p.Kind)
}

// Message is one to store.
type Message struct {
	ID      messageID `json:"id"`
	Payload []byte    `json:"payload"`
	Headers headers   `json:"user_headers"`

	Key       []byte `json:"key"`       // stored in the headers, as a compacted topic requires
	Tombstone bool   `json:"tombstone"` // it deletes the key, and has no payload
}

// StoreKey moves Key and Tombstone into the headers and the payload.
func (m *Message) StoreKey() error {
	switch {
	case m.Key == nil && !m.Tombstone:
		return nil
	case len(m.Key) == 0 || len(m.Key) > 255:
		return wire.ErrInvalidKeyValueLength
	case m.Tombstone && len(m.Payload) > 0:
		return errors.New("a tombstone has no payload")
	case len(m.Headers.encoded) > 0:
		return errors.New("a message with a key must have its user_headers as a list")
	case m.Tombstone:
		m.Payload = []byte{0}
	}
	m.Headers.entries = append(m.Headers.entries, wire.KeyHeaders(m.Key, m.Tombstone)...)
	return nil
}

// Wire converts it to the protocol's type.
func (m *Message) Wire() wire.Message {
	return wire.Message{ID: wire.U128(m.ID), Payload: m.Payload, Headers: m.Headers.entries, HeadersBytes: m.Headers.encoded, Opaque: true}
}

// messageID is a decimal number of up to 128 bits, bare or quoted, or else a UUID: 32 hexadecimal digits with or without dashes.
type messageID wire.U128

// UnmarshalJSON implements json.Unmarshaler.
func (id *messageID) UnmarshalJSON(b []byte) error {
	text, quoted := string(b), bytes.HasPrefix(b, []byte(`"`))
	if quoted {
		if err := json.Unmarshal(b, &text); err != nil {
			return err
		}
	}
	n, ok := wire.ParseU128(text)
	if !ok && quoted {
		n, ok = parseUUID(text)
	}
	if !ok || text[0] == '+' || text[0] == '-' {
		return fmt.Errorf("id: %.60s is neither an unsigned 128-bit number nor a UUID", b)
	}
	*id = messageID(n)
	return nil
}

func parseUUID(text string) (wire.U128, bool) {
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(b) != 16 {
		return wire.U128{}, false
	}
	return wire.U128{Hi: binary.BigEndian.Uint64(b), Lo: binary.BigEndian.Uint64(b[8:])}, true
}

// headers are a list of entries, or the bytes of an encoded one, which may be encrypted.
type headers struct {
	entries wire.Headers
	encoded []byte
}

type headerValue struct {
	Kind  string `json:"kind"`
	Value []byte `json:"value"`
}

func (v headerValue) wire() (wire.Value, error) {
	kind, ok := wire.ParseKind(v.Kind)
	if !ok {
		return wire.Value{}, fmt.Errorf("user_headers: there is no kind %q", v.Kind)
	}
	return wire.Value{Kind: kind, Data: v.Value}, nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (h *headers) UnmarshalJSON(b []byte) error {
	if b[0] == '"' {
		return json.Unmarshal(b, &h.encoded)
	}
	var list []struct{ Key, Value headerValue }
	if err := json.Unmarshal(b, &list); err != nil {
		return err
	}
	for _, e := range list {
		key, err := e.Key.wire()
		value, err2 := e.Value.wire()
		if err := errors.Join(err, err2); err != nil {
			return err
		}
		h.entries = append(h.entries, wire.KeyValue{Key: key, Value: value})
	}
	return nil
}

// AppendHeaders writes the headers of a message as a list, or as their bytes when these are none.
func AppendHeaders(b, encoded []byte) []byte {
	if wire.CheckHeaders(encoded) != nil {
		b = base64.StdEncoding.AppendEncode(append(b, '"'), encoded)
		return append(b, '"')
	}
	b = append(b, '[')
	for key, value := range wire.AllHeaders(encoded) {
		if b[len(b)-1] != '[' {
			b = append(b, ',')
		}
		b = appendValue(append(b, `{"key":`...), key)
		b = append(appendValue(append(b, `,"value":`...), value), '}')
	}
	return append(b, ']')
}

func appendValue(b []byte, v wire.Value) []byte {
	b = append(append(append(b, `{"kind":"`...), v.Kind.String()...), `","value":"`...)
	return append(base64.StdEncoding.AppendEncode(b, v.Data), `"}`...)
}

// Confirmation says where messages went.
type Confirmation struct {
	StreamID    uint32 `json:"stream_id"`
	TopicID     uint32 `json:"topic_id"`
	PartitionID uint32 `json:"partition_id"`
	BaseOffset  uint64 `json:"base_offset"`
}

// Confirmations answer Produce.
type Confirmations struct {
	Confirmations []Confirmation `json:"confirmations"`
}

// ConfirmationsOf returns the JSON form of a reply.
func ConfirmationsOf(c *wire.SendConfirmations) Confirmations {
	return Confirmations{each(c.Confirmations, func(c *wire.SendConfirmation) Confirmation { return Confirmation(*c) })}
}

// Reply converts it back to the protocol's reply.
func (c Confirmations) Reply() wire.Reply {
	return &wire.SendConfirmations{
		Confirmations: each(c.Confirmations, func(c *Confirmation) wire.SendConfirmation { return wire.SendConfirmation(*c) }),
	}
}

// Polled answers a poll.
type Polled struct {
	PartitionID   uint32          `json:"partition_id"`
	CurrentOffset uint64          `json:"current_offset"`
	Messages      []polledMessage `json:"messages"`
}

type polledMessage struct {
	Header struct {
		Checksum        uint64      `json:"checksum"`
		ID              json.Number `json:"id"` // may have more digits than 64 bits
		Offset          uint64      `json:"offset"`
		Timestamp       uint64      `json:"timestamp"`
		OriginTimestamp uint64      `json:"origin_timestamp"`
	} `json:"header"`
	Payload []byte  `json:"payload"`
	Headers headers `json:"user_headers"`
}

// AppendPolled writes the shape of a reply.
func AppendPolled(b []byte, p *wire.PolledMessages, at Context) []byte {
	b = fmt.Appendf(b, `{"partition_id":%d,"current_offset":%d,"count":%d,"messages":[`, p.PartitionID, p.CurrentOffset, p.Count)
	for m := range p.Messages() {
		if b[len(b)-1] != '[' {
			b = append(b, ',')
		}
		b = append(appendMessageFields(append(b, '{'), &m), '}')
	}
	const tail = `],"context":{"incarnation":%d,"owner_generation":%d,"metadata_op":%d}}`
	return fmt.Appendf(b, tail, at.Incarnation, at.OwnerGeneration, at.MetadataOp)
}

func appendMessageFields(b []byte, m *wire.MessageView) []byte {
	number := func(name string, n uint64) {
		b = append(append(b, name...), ':')
		b = strconv.AppendUint(b, n, 10)
	}
	number(`"header":{"checksum"`, m.Checksum)
	b = append(append(b, `,"id":`...), m.ID.String()...)
	number(`,"offset"`, m.Offset)
	number(`,"timestamp"`, m.Timestamp)
	number(`,"origin_timestamp"`, m.OriginTimestamp)
	number(`,"user_headers_length"`, uint64(len(m.HeadersBytes)))
	number(`,"payload_length"`, uint64(len(m.Payload)))
	b = append(b, `,"reserved":0},"payload":"`...)
	b = base64.StdEncoding.AppendEncode(b, m.Payload)
	return AppendHeaders(append(b, `","user_headers":`...), m.HeadersBytes)
}

// Reply has each message in a batch of its own: what they came in is not told.
func (p Polled) Reply() wire.Reply {
	r := &wire.PolledMessages{PartitionID: p.PartitionID, CurrentOffset: p.CurrentOffset}
	for i := range p.Messages {
		if records, err := p.Messages[i].appendBatch(r.Records, p.PartitionID); err == nil { // no server sends an invalid message
			r.Records = records
			r.Count++
		}
	}
	return r
}

// appendBatch appends a batch that has only this message.
func (m *polledMessage) appendBatch(dst []byte, partition uint32) ([]byte, error) {
	id, _ := wire.ParseU128(m.Header.ID.String())
	records, err := wire.BuildBatch(dst, []wire.Message{{
		ID: id, OriginTimestamp: m.Header.OriginTimestamp, Payload: m.Payload, Headers: m.Headers.entries, HeadersBytes: m.Headers.encoded,
		Opaque: true,
	}})
	if err != nil {
		return nil, err
	}
	b := wire.Batch(records[len(dst):])
	binary.LittleEndian.PutUint64(b.Frames(), m.Header.Checksum)
	b.Stamp(partition, m.Header.Offset, m.Header.Timestamp)
	return records, nil
}

var strategies = map[wire.StrategyKind]string{
	wire.StrategyOffset: "offset", wire.StrategyTimestamp: "timestamp", wire.StrategyFirst: "first", wire.StrategyLast: "last",
	wire.StrategyNext: "next",
}

// StrategyName is how a query says where to poll from.
func StrategyName(kind wire.StrategyKind) string { return strategies[kind] }

// ParseStrategy reads a name, which may be cut to one letter; 0 = there is none like that.
func ParseStrategy(name string) wire.StrategyKind {
	for kind, whole := range strategies {
		if name == whole || name == whole[:1] {
			return kind
		}
	}
	return 0
}
