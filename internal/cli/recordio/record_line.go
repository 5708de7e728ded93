package recordio

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/serde"
	"github.com/whippetmq/whippet/internal/protocol/recordview"
)

// RecordLine is the JSON line that "topic consume" writes and "topic produce" reads. Its fields without a suffix are those of rpk.
type RecordLine struct {
	Topic string `json:"topic"`

	Key         *string `json:"key"`
	KeyEncoding string  `json:"key_encoding,omitempty"` // base64, or the format that it was decoded from
	KeySchema   any     `json:"key_schema_id,omitempty"`
	KeyError    string  `json:"key_error,omitempty"`

	Value         *string `json:"value"`
	ValueEncoding string  `json:"value_encoding,omitempty"`
	ValueSchema   any     `json:"value_schema_id,omitempty"`
	ValueError    string  `json:"value_error,omitempty"`

	Headers   []headerLine `json:"headers"`
	Timestamp int64        `json:"timestamp"`
	Partition uint32       `json:"partition"`
	Offset    uint64       `json:"offset"`
}

type headerLine struct {
	Key           string  `json:"key"`
	Value         *string `json:"value"`
	ValueEncoding string  `json:"value_encoding,omitempty"`
}

const encodingBase64 = "base64"

func LineOf(r *Consumed) RecordLine {
	l := RecordLine{Topic: r.Topic, Headers: []headerLine{}, Timestamp: r.Timestamp, Partition: r.Partition, Offset: r.Offset}
	l.Key, l.KeyEncoding = encodeField(r.KeyField)
	l.KeySchema, l.KeyError = schemaOfField(r.KeyField)
	l.Value, l.ValueEncoding = encodeField(r.ValueField)
	l.ValueSchema, l.ValueError = schemaOfField(r.ValueField)
	for h := range r.Headers {
		value, encoding := encodeField(recordview.HeaderField(h))
		l.Headers = append(l.Headers, headerLine{string(h.Name), value, encoding})
	}
	return l
}

func encodeField(f recordview.Field) (text *string, encoding string) {
	switch {
	case f.Data == nil:
		return nil, ""
	case f.Format == recordview.Bytes:
		return new(base64.StdEncoding.EncodeToString(f.Data)), encodingBase64
	case f.HasSchema():
		encoding = string(f.Format)
	}
	return new(string(f.Text)), encoding
}

func schemaOfField(f recordview.Field) (id any, problem string) {
	if f.Schema.GUID != "" {
		id = f.Schema.GUID
	} else if f.HasSchema() {
		id = f.Schema.Number
	}
	if f.Err != nil {
		problem = f.Err.Error()
	}
	return id, problem
}

// ParseJSONLine reads the key, the value, the headers and the timestamp of a RecordLine.
func ParseJSONLine(line []byte, e serde.RecordEncoder) (r client.Record, err error) {
	var l struct {
		RecordLine
		Value json.RawMessage `json:"value"` // tells null from absent
	}
	if !utf8.Valid(line) { // the decoder would replace the bytes
		return r, errors.New(`it is not UTF-8: save the file as UTF-8, or write binary data with "value_encoding":"base64"`)
	}
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	if err := d.Decode(&l); err != nil || d.InputOffset() < int64(len(bytes.TrimRight(line, " \t"))) {
		return r, errors.Join(errors.New(`expected one object such as {"key":"k","value":"v"}`), err)
	}
	if l.Value == nil || json.Unmarshal(l.Value, &l.RecordLine.Value) != nil {
		return r, errors.New(`"value" must be a string, or null for a tombstone`)
	}
	decode := func(text *string, encoding string) (data []byte) {
		if text != nil && err == nil {
			data, err = decodeInput([]byte(*text), encoding)
		}
		return data
	}
	r.Key, r.Value = decode(l.Key, e.Key.InputEncoding(l.KeyEncoding)), decode(l.RecordLine.Value, e.Value.InputEncoding(l.ValueEncoding))
	for _, h := range l.Headers {
		r.Headers = append(r.Headers, client.RecordHeader{Name: h.Key, Value: decode(h.Value, h.ValueEncoding)})
	}
	if l.Timestamp > LastMillisecond || l.Timestamp < -1 {
		return r, fmt.Errorf("the timestamp %d is not in milliseconds", l.Timestamp)
	}
	if l.Timestamp > 0 {
		r.Timestamp = time.UnixMilli(l.Timestamp)
	}
	return r, err
}

// decodeInput never returns nil without an error.
func decodeInput(text []byte, encoding string) ([]byte, error) {
	switch encoding {
	case "":
		return append([]byte{}, text...), nil
	case "hex":
		return hex.AppendDecode([]byte{}, text)
	case encodingBase64:
		return base64.StdEncoding.AppendDecode([]byte{}, text)
	}
	return nil, fmt.Errorf("cannot encode data as %s: copy records with \"topic consume --raw\"", encoding)
}

// ParseLineFormat parses the format of an input line: verbs, with a literal between any two.
func ParseLineFormat(text string) (RecordFormat, error) {
	f, err := ParseFormat(text, inputVerbs)
	if err != nil {
		return nil, err
	}
	if last := len(f) - 1; last >= 0 && f[last].Verb == 0 {
		if f[last].Text = string(bytes.TrimSuffix([]byte(f[last].Text), []byte("\n"))); f[last].Text == "" {
			f = f[:last]
		}
	}
	for i, part := range f {
		switch {
		case part.Verb == 0 && slices.Contains([]byte(part.Text), '\n'):
			return nil, errors.New(`a record is one line, so \n can only be at the end`)
		case part.Verb != 0 && i > 0 && f[i-1].Verb != 0:
			return nil, fmt.Errorf("%%%c and %%%c need a separator", f[i-1].Verb, part.Verb)
		}
	}
	if !f.Has('v') && !f.Has('k') {
		return nil, errors.New(`expected json, or a format with %v or %k such as '%k %v\n'`)
	}
	return f, nil
}

// ParseLine reads a line. A field ends at the first occurrence of the literal after it; the last field takes the rest.
// With csv, a field that is a quoted cell may contain the separator, and loses its quotes.
func (f RecordFormat) ParseLine(line []byte, csv bool) (r client.Record, partition *uint32, err error) {
	r.Value = []byte{}
	for i, part := range f {
		literal, field, found := []byte(part.Text), line, true
		switch {
		case part.Verb == 0:
			line, found = bytes.CutPrefix(line, literal)
		case i == len(f)-1:
		case i == len(f)-2:
			literal = []byte(f[i+1].Text)
			field, found = bytes.CutSuffix(line, literal)
		default:
			literal = []byte(f[i+1].Text)
			quoted := 0
			if csv {
				quoted = quotedCellLength(line)
			}
			field, _, found = bytes.Cut(line[quoted:], literal)
			field = line[:quoted+len(field)]
		}
		if !found {
			return r, nil, fmt.Errorf("the separator %q is missing", literal)
		}
		if part.Verb == 0 {
			continue
		}
		if line = line[len(field):]; csv {
			field = unquoteCell(field)
		}
		switch part.Verb {
		case 'k':
			r.Key, err = decodeInput(field, part.Text)
		case 'v':
			r.Value, err = decodeInput(field, part.Text)
		case 'p':
			var n uint64
			n, err = strconv.ParseUint(string(field), 10, 32)
			partition = new(uint32(n))
		}
		if err != nil {
			return r, nil, fmt.Errorf("%%%c: %w", part.Verb, Cause(err))
		}
	}
	return r, partition, nil
}

// LastMillisecond is the end of the year 9999.
const LastMillisecond = 253_402_300_799_999
