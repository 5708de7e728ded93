package http

import (
	"encoding/json"
	"errors"
	"reflect"
	"strconv"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// topicBody is what a topic is created or updated with; null leaves a setting as it is.
type topicBody struct {
	Name            string
	PartitionsCount uint32     `json:"partitions_count"`
	Compression     *string    `json:"compression_algorithm"`
	MessageExpiry   *expiry    `json:"message_expiry"`
	MaxTopicSize    *sizeLimit `json:"max_topic_size"`
	Options         map[string]option
}

// newTopicBody adds the options that only creation can set. The same key in Options takes precedence.
// A replication_factor counts only in Options: at the top level, clients of older Iggy releases send any value and expect no effect.
type newTopicBody struct {
	Name             string
	PartitionsCount  uint32     `json:"partitions_count"`
	Compression      *string    `json:"compression_algorithm"`
	MessageExpiry    *expiry    `json:"message_expiry"`
	MaxTopicSize     *sizeLimit `json:"max_topic_size"`
	Options          map[string]option
	SegmentSize      optionText `json:"segment_size"`
	Durability       optionText
	OffsetDurability optionText `json:"consumer_offset_durability"`
	MessagesToSave   optionText `json:"messages_required_to_save"`
	SizeToSave       optionText `json:"size_of_messages_required_to_save"`
	Preallocate      optionText `json:"preallocate_segments"`
	ResizePolicy     optionText `json:"partition_resize_policy"`
	CompressionType  optionText `json:"compression.type"`
}

func (c *call) topicOptions(b *topicBody) (o wire.Options) {
	for key, given := range b.Options {
		value := c.textValue(key, string(given.optionText))
		if n, err := strconv.ParseUint(string(given.optionText), 10, 64); err == nil && given.number && key == wire.OptMessageExpiry {
			value = wire.Uint64Value(n) // as text it would need a unit
		}
		o = append(o, wire.Option{Key: key, Value: value})
	}
	if b.Compression != nil {
		o = o.Set(wire.OptCompression, wire.StringValue(*b.Compression))
	}
	if b.MessageExpiry != nil {
		o = o.Set(wire.OptMessageExpiry, wire.Uint64Value(c.micros(*b.MessageExpiry)))
	}
	if b.MaxTopicSize != nil {
		o = o.Set(wire.OptMaxTopicSize, wire.Uint64Value(uint64(*b.MaxTopicSize)))
	}
	return o
}

func createTopic(c *call) *wire.CreateTopic {
	var b newTopicBody
	c.body(&b, "name", "partitions_count")
	o := c.topicOptions(&topicBody{
		Compression: b.Compression, MessageExpiry: b.MessageExpiry, MaxTopicSize: b.MaxTopicSize, Options: b.Options,
	})
	for key, text := range map[string]optionText{
		wire.OptSegmentSize: b.SegmentSize, wire.OptDurability: b.Durability, wire.OptConsumerOffsetDurability: b.OffsetDurability,
		wire.OptMessagesRequiredToSave: b.MessagesToSave, wire.OptSizeRequiredToSave: b.SizeToSave, wire.OptPreallocateSegments: b.Preallocate,
		metadata.OptResizePolicy: b.ResizePolicy, wire.OptCompressionType: b.CompressionType,
	} {
		if nested, ok := b.Options[key]; !ok && text != "" {
			o = o.Set(key, units.OptionValue(key, string(text)))
		} else if text != "" && text != nested.optionText {
			c.warn("field `" + key + "` is ignored: `options` sets it too")
		}
	}
	c.options = o
	return &wire.CreateTopic{Stream: c.stream(), Name: b.Name, PartitionsCount: b.PartitionsCount, Options: o}
}

func updateTopic(c *call) *wire.UpdateTopic {
	var b topicBody
	c.body(&b, "name")
	c.options = c.topicOptions(&b)
	return &wire.UpdateTopic{Stream: c.stream(), Topic: c.topic(), Name: b.Name, Options: c.options}
}

// refusedOption returns the key of an option that causes the error by itself, or "".
func refusedOption(options wire.Options, code wire.ErrorCode) string {
	if code != wire.ErrInvalidOptionValue && code != wire.ErrUnsupportedOptionKey {
		return ""
	}
	for _, o := range options {
		if o.Key == metadata.OptResizePolicy || o.Key == metadata.OptReplicationFactor || o.Key == metadata.OptKafkaName {
			continue // their errors name them
		}
		if metadata.IsSetting(o.Key) {
			continue
		}
		if _, err := wire.ResolveTopicOptions(wire.Options{o}, 0, wire.DefaultTopicOptions()); errors.Is(err, code) {
			return o.Key
		}
	}
	return ""
}

// maxExactInteger is the largest integer that every JSON implementation reads exactly. Iggy's clients send larger ones as strings.
const maxExactInteger = 1<<53 - 1

// parseLargeInteger reads an integer that is a string only because of its size.
func parseLargeInteger(text string) (uint64, bool) {
	n, err := strconv.ParseUint(text, 10, 64)
	return n, err == nil && n > maxExactInteger
}

// textValue returns the value of an option that was given as a string.
func (c *call) textValue(key, text string) wire.Value {
	if key == wire.OptMessageExpiry {
		if n, ok := parseLargeInteger(text); ok {
			return wire.Uint64Value(n)
		}
		if units.AmbiguousM(text) {
			c.warn(units.MonthWarning)
		}
	}
	return units.OptionValue(key, text)
}

// option is a member of the options of a topic.
type option struct {
	optionText

	number bool // it was not a string
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *option) UnmarshalJSON(b []byte) error {
	o.number = b[0] != '"'
	return o.optionText.UnmarshalJSON(b)
}

// optionText is the text of a string, a number or a boolean.
type optionText string

func (optionText) expected() string { return "a string, a number or a boolean" }

// UnmarshalJSON implements json.Unmarshaler.
func (o *optionText) UnmarshalJSON(b []byte) error {
	switch b[0] {
	case '{', '[':
		return mistyped[optionText](b)
	case '"', 'n':
		return json.Unmarshal(b, (*string)(o))
	}
	*o = optionText(b)
	return nil
}

// expiry is a number of microseconds or a duration.
type expiry struct {
	us   uint64
	text string
}

func (expiry) expected() string {
	return `a number of microseconds or a duration such as "7d" or "unlimited"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (e *expiry) UnmarshalJSON(b []byte) (err error) {
	if json.Unmarshal(b, &e.us) == nil {
		return nil
	}
	if err = json.Unmarshal(b, &e.text); err == nil {
		var large bool
		if e.us, large = parseLargeInteger(e.text); !large {
			e.us, err = units.ParseExpiry([]string{e.text})
		}
	}
	if err != nil {
		return mistyped[expiry](b)
	}
	return nil
}

// micros returns the length of an expiry, and warns if its unit is ambiguous.
func (c *call) micros(e expiry) uint64 {
	if units.AmbiguousM(e.text) {
		c.warn(units.MonthWarning)
	}
	return e.us
}

// sizeLimit is a number of bytes or a size.
type sizeLimit uint64

func (sizeLimit) expected() string {
	return `a number of bytes or a size such as "10GB" or "unlimited"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *sizeLimit) UnmarshalJSON(b []byte) error {
	var text string
	if json.Unmarshal(b, (*uint64)(s)) == nil {
		return nil
	}
	_ = json.Unmarshal(b, &text) // any other type leaves it empty, which is no size
	n, err := units.ParseSizeLimit(text)
	if err != nil {
		return mistyped[sizeLimit](b)
	}
	*s = sizeLimit(n)
	return nil
}

// mistyped returns the kind of error to which jsonfield adds the name of the field.
func mistyped[T any](value []byte) error {
	return &json.UnmarshalTypeError{Value: string(value), Type: reflect.TypeFor[T]()}
}
