// Package recordview prepares records for people and scripts: it tells text from JSON and bytes, decodes the formats of a schema registry
// through the interface [Schemas], filters records, and defines their JSON form. The CLI and the HTTP API share it.
//
// Decoding never fails: what cannot be decoded is returned as bytes, with the reason. All text is untrusted.
package recordview

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"time"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

// Format is what a key or value was recognized as.
type Format string

// The formats. The text of all but Bytes and Text is JSON.
const (
	Bytes      Format = "bytes"
	Text       Format = "text"
	JSON       Format = "json"
	Avro       Format = "avro"
	Protobuf   Format = "protobuf"
	JSONSchema Format = "json-schema"
)

// Schemas finds the schemas of a registry.
type Schemas interface {
	// Schema returns a cached result even if ctx has ended.
	Schema(ctx context.Context, id kafkarecord.SchemaID) (Schema, error)
}

// Schema decodes the data that follows its id. It is safe for concurrent use.
type Schema interface {
	Format() Format
	DecodeJSON(data []byte) ([]byte, error)
}

// Field is a key, a value or the value of a header.
type Field struct {
	Data   []byte // as it was sent; nil = null
	Format Format
	Text   []byte // valid UTF-8; unset for Bytes
	Schema kafkarecord.SchemaID
	Err    error // why data with a schema id was not decoded
}

// HasSchema reports whether the field has a schema id.
func (f *Field) HasSchema() bool { return f.Schema != kafkarecord.SchemaID{} }

// Record is a decoded record. It points into its message.
type Record struct {
	kafkarecord.Record
	KeyField, ValueField Field
}

// ErrNoRegistry is the Err of a field that needs a schema registry.
var ErrNoRegistry = errors.New("no schema registry is configured")

var errSlowRegistry = errors.New("the schema registry is slow, so this schema was not requested; try again")

// Decoder decodes the records of one page or command. It is not safe for concurrent use.
type Decoder struct {
	Schemas Schemas // nil = there is no registry
	// MaxWait is the total time of waiting for the registry after which only cached schemas are used. 0 = no limit.
	MaxWait time.Duration
	// Waited is that time so far.
	Waited time.Duration
}

// Decode decodes the key and the value of a record.
func (d *Decoder) Decode(ctx context.Context, record kafkarecord.Record) Record {
	var keySchema, valueSchema []byte
	for h := range record.Headers {
		switch string(h.Name) {
		case kafkarecord.KeySchemaHeader:
			keySchema = h.Value
		case kafkarecord.ValueSchemaHeader:
			valueSchema = h.Value
		}
	}
	return Record{record, d.field(ctx, record.Key, keySchema), d.field(ctx, record.Value, valueSchema)}
}

func (d *Decoder) field(ctx context.Context, data, schemaHeader []byte) Field {
	id, body := kafkarecord.CutSchemaID(data, schemaHeader)
	f := Field{Data: data, Format: Bytes, Schema: id}
	if data == nil || !f.HasSchema() {
		return Plain(data)
	}
	schema, err := d.schema(ctx, id)
	switch {
	case err == nil:
		if f.Text, f.Err = schema.DecodeJSON(body); f.Err == nil {
			f.Format = schema.Format()
		}
	case !utf8.Valid(body) || !isJSON(body):
		f.Err = err
	default: // JSON needs no schema
		f.Format, f.Text = JSON, body
	}
	return f
}

func (d *Decoder) schema(ctx context.Context, id kafkarecord.SchemaID) (Schema, error) {
	if d.Schemas == nil {
		return nil, ErrNoRegistry
	}
	if d.MaxWait > 0 && d.Waited >= d.MaxWait {
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		cancel(errSlowRegistry)
	}
	start := time.Now()
	defer func() { d.Waited += time.Since(start) }()
	return d.Schemas.Schema(ctx, id)
}

// Plain recognizes the format of data without looking for a schema id.
func Plain(data []byte) Field {
	binary := func(r rune) bool { return r < '\t' || r > '\r' && r < ' ' }
	switch {
	case !utf8.Valid(data) || bytes.ContainsFunc(data, binary):
		return Field{Data: data, Format: Bytes}
	case isJSON(data):
		return Field{Data: data, Format: JSON, Text: data}
	}
	return Field{Data: data, Format: Text, Text: data}
}

// isJSON reports whether data is a JSON object or array.
func isJSON(data []byte) bool {
	data = bytes.TrimLeft(data, " \t\r\n")
	return len(data) > 0 && (data[0] == '{' || data[0] == '[') && json.Valid(data)
}

// HeaderField returns the value of a header. The text of a number or bool of an Iggy producer is that value.
func HeaderField(h kafkarecord.Header) Field {
	if isTyped(h) {
		return Field{Data: h.Value, Format: Text, Text: []byte(wire.Value{Kind: h.Kind, Data: h.Value}.String())}
	}
	return Plain(h.Value)
}

func isTyped(h kafkarecord.Header) bool {
	return h.Kind.Size() > 0 && wire.Value{Kind: h.Kind, Data: h.Value}.Check() == nil
}
