package render

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/wire"
)

type TopicView struct {
	ID            uint32         `json:"id"`
	CreatedAt     uint64         `json:"created_at"`
	Name          string         `json:"name"`
	Size          uint64         `json:"size"`
	MessageExpiry Limit          `json:"message_expiry"`
	Compression   string         `json:"compression_algorithm"`
	MaxSize       Limit          `json:"max_topic_size"`
	Messages      uint64         `json:"messages_count"`
	Partitions    uint32         `json:"partitions_count"`
	Options       map[string]any `json:"options,omitempty"`
}

func TopicOf(t wire.Topic) TopicView {
	return TopicView{
		ID: t.ID, CreatedAt: t.CreatedAt, Name: t.Name, Size: t.SizeBytes, MessageExpiry: Limit{t.MessageExpiry, "never"},
		Compression: t.Compression.String(), MaxSize: Limit{t.MaxTopicSize, "unlimited"}, Messages: t.MessagesCount,
		Partitions: t.PartitionsCount, Options: OptionsOf(t.Options),
	}
}

// Limit is a number, or the word for none.
type Limit struct {
	N    uint64 // 0 and the largest number = none
	None string
}

// MarshalJSON implements json.Marshaler.
func (l Limit) MarshalJSON() ([]byte, error) {
	if l.N == 0 || l.N == math.MaxUint64 {
		return strconv.AppendQuote(nil, l.None), nil
	}
	return strconv.AppendUint(nil, l.N, 10), nil
}

// HolderView is a consumer for which messages are kept beyond the topic's limits.
type HolderView struct {
	Partition uint32 `json:"partition_id"`
	Kind      string `json:"kind"`
	ID        uint32 `json:"id"`
	Name      string `json:"name,omitempty"`
	Offset    uint64 `json:"offset"`
	Size      uint64 `json:"size"`
}

func HolderOf(h wire.Holder, name string) HolderView {
	return HolderView{Partition: h.PartitionID, Kind: KindText(h.Kind), ID: h.ID, Name: name, Offset: h.Offset, Size: h.Bytes}
}

func (v HolderView) String() string {
	position := fmt.Sprintf("at offset %d", v.Offset)
	if v.Offset == wire.OffsetBeforeFirst {
		position = "before the first message"
	}
	return fmt.Sprintf("%s of partition %d for %s %s, which is %s",
		units.Size(v.Size), v.Partition, v.Kind, cmp.Or(v.Name, strconv.FormatUint(uint64(v.ID), 10)), position)
}

func KindText(k wire.ConsumerKind) string {
	switch k {
	case wire.ConsumerGroup:
		return "group"
	case wire.ConsumerExternalGroup:
		return "external-group"
	case wire.ConsumerKafkaGroup:
		return "kafka-group"
	case wire.ConsumerQueue:
		return "queue"
	}
	return "consumer"
}

// NextView is the offset at which a consumer continues in a partition.
type NextView struct {
	Partition uint32 `json:"partition_id"`
	Next      uint64 `json:"next_offset"`
}

func OptionsOf(o wire.Options) map[string]any {
	if len(o) == 0 {
		return nil
	}
	m := make(map[string]any, len(o))
	for _, e := range o {
		m[e.Key] = ValueOf(e.Value)
	}
	return m
}

// ValueOf returns a value for JSON: numbers, booleans and strings as such, and bytes in base64.
func ValueOf(v wire.Value) any {
	if v.Check() != nil || !v.Kind.Known() {
		return base64.StdEncoding.EncodeToString(v.Data)
	}
	switch v.Kind {
	case wire.KindRaw:
		return base64.StdEncoding.EncodeToString(v.Data)
	case wire.KindBool:
		b, _ := v.AsBool() // checked above
		return b
	case wire.KindString, wire.KindInt128, wire.KindUint128, wire.KindFloat32, wire.KindFloat64:
		return v.String() // no JSON number holds 128 bits, infinities or "not a number"
	default:
		return jsonNumber(v.String())
	}
}

// jsonNumber is text that is a JSON number already.
type jsonNumber string

// MarshalJSON writes the digits as they are.
func (n jsonNumber) MarshalJSON() ([]byte, error) { return []byte(n), nil }

// Title writes the name of an option or a permission for people: "tcp_server_address" is "TCP Server Address".
func Title(name string) string {
	words := strings.Split(name, "_")
	for i, w := range words {
		switch w {
		case "http", "api", "url", "tcp", "tls", "quic", "mtu":
			words[i] = strings.ToUpper(w)
		case "websocket":
			words[i] = "WebSocket"
		case "":
		default:
			words[i] = strings.ToUpper(w[:1]) + w[1:]
		}
	}
	return strings.Join(words, " ")
}

type PartitionsView struct {
	Created bool   `json:"created"`
	Stream  string `json:"stream"`
	Topic   string `json:"topic"`
	Count   uint32 `json:"partitions_count"`
}
