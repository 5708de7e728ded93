package recordview

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
)

// View is the JSON form of a record. It does not point into the message.
type View struct {
	Kafka       bool         `json:"kafka"`     // the message's payload and headers are Kafka's mapping
	Timestamp   int64        `json:"timestamp"` // milliseconds
	Key         *FieldView   `json:"key"`
	Value       *FieldView   `json:"value"`
	Headers     []HeaderView `json:"headers"`
	HeaderCount int          `json:"header_count"` // includes those that the limit left out

	// TimestampText repeats a timestamp that JavaScript would round, such as one that was sent in nanoseconds.
	TimestampText string `json:"timestamp_text,omitempty"`
}

// HeaderView is the JSON form of a header.
type HeaderView struct {
	Name  string     `json:"name"`
	Kind  string     `json:"kind,omitempty"`
	Value *FieldView `json:"value"`
}

// FieldView is the JSON form of a field that is not null.
type FieldView struct {
	Size       int     `json:"size"`
	Format     Format  `json:"format"`
	Text       *string `json:"text,omitempty"`
	Bytes      []byte  `json:"bytes"`
	Truncated  bool    `json:"truncated,omitempty"`
	SchemaID   int32   `json:"schema_id,omitempty"`
	SchemaGUID string  `json:"schema_guid,omitempty"`
	Error      string  `json:"error,omitempty"`

	// ConnectPayload is set only by [Record.ListView].
	ConnectPayload string `json:"connect_payload,omitempty"`
}

const (
	minKeyLimit     = kafkarecord.MaxFieldSize
	minHeadersLimit = 4 << 10
	headerOverhead  = 64 // of its JSON, so that empty headers count too
)

// View returns the JSON form with at most limit bytes of the value. The key, and all headers together, have the same limit, or a small
// minimum.
func (r *Record) View(limit int) View {
	v := View{
		Kafka: r.Mapped, Timestamp: r.Timestamp, Headers: []HeaderView{},
		Key: r.KeyField.view(max(limit, minKeyLimit)), Value: r.ValueField.view(limit),
	}
	if r.Timestamp >= 1<<53 || r.Timestamp <= -1<<53 {
		v.TimestampText = strconv.FormatInt(r.Timestamp, 10)
	}
	left := max(limit, minHeadersLimit)
	for h := range r.Headers {
		v.HeaderCount++
		if left = max(left-headerOverhead-len(h.Name), -1); left < 0 {
			continue
		}
		value := HeaderField(h)
		header := HeaderView{Name: strings.ToValidUTF8(string(h.Name), "\uFFFD"), Value: value.view(left)}
		if isTyped(h) {
			header.Kind = h.Kind.String()
		}
		v.Headers, left = append(v.Headers, header), left-len(h.Value)
	}
	return v
}

func (f *Field) view(limit int) *FieldView {
	if f.Data == nil {
		return nil
	}
	v := &FieldView{
		Size: len(f.Data), Format: f.Format, Bytes: append([]byte{}, f.Data[:min(len(f.Data), limit)]...),
		Truncated: max(len(f.Data), len(f.Text)) > limit, SchemaID: f.Schema.Number, SchemaGUID: f.Schema.GUID,
	}
	if f.Format != Bytes {
		end := min(len(f.Text), limit)
		for end < len(f.Text) && !utf8.RuneStart(f.Text[end]) {
			end--
		}
		v.Text = new(string(f.Text[:end]))
	}
	if f.Err != nil {
		v.Error = f.Err.Error()
	}
	return v
}
