package registryclient

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// Encoder encodes JSON with one schema. It is safe for concurrent use.
type Encoder struct {
	// Messages are the names of the top-level message types of a Protobuf schema.
	Messages []string

	id      int32
	schema  *format.Schema
	message protoreflect.MessageDescriptor // nil unless the schema is Protobuf
}

// Encoder returns the encoder for a version of a subject, or the [Latest]. message names a Protobuf message type; "" is the first.
func (r *Client) Encoder(ctx context.Context, subject string, version int, message string) (*Encoder, error) {
	ctx, cancel := r.withTimeout(ctx)
	defer cancel()
	root, err := r.Version(ctx, subject, version)
	if err != nil {
		return nil, err
	}
	f := fetcher{registry: r, seen: map[Reference]bool{}}
	if err := f.add(ctx, "", root); err != nil {
		return nil, err
	}
	e := &Encoder{id: root.ID}
	e.schema, err = format.ParseStored(format.Type(root.Type), f.sources)
	switch {
	case err != nil:
	case e.schema.Protobuf != nil:
		e.message, e.Messages, err = findMessage(e.schema.Protobuf, message)
	case message != "":
		err = errors.New("only Protobuf has message types")
	}
	if err != nil {
		return nil, fmt.Errorf("schema %d is unusable: %.300s", root.ID, err.Error())
	}
	return e, nil
}

// Encode takes JSON in the form that decoding produces, and returns the data after the schema's id.
func (e *Encoder) Encode(text []byte) ([]byte, error) {
	out, err := e.appendData(binary.BigEndian.AppendUint32([]byte{0}, uint32(e.id)), text)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the data with schema %d: %w", e.id, err)
	}
	return out, nil
}

func (e *Encoder) appendData(out, text []byte) ([]byte, error) {
	if !utf8.Valid(text) {
		return nil, errors.New("it is not UTF-8 text")
	}
	value, err := format.DecodeJSON(string(text))
	switch {
	case err != nil:
		return nil, err
	case e.schema.Avro != nil:
		return appendAvro(out, e.schema.Avro, value)
	case e.message != nil:
		return appendProtobuf(out, e.message, value)
	}
	return append(out, text...), e.schema.JSON.Validate(text)
}

var errUnknownField = errors.New("the schema has no such field")

// pathError is an error in a part of a JSON value.
type pathError struct {
	path []string
	err  error
}

func (e pathError) Error() string { return fmt.Sprintf("%.300s: %v", strings.Join(e.path, "."), e.err) }

// within prefixes the path of an error with a member's name or an element's index.
func within(key any, err error) error {
	inner, ok := errors.AsType[pathError](err)
	if !ok {
		inner.err = err
	}
	return pathError{append([]string{fmt.Sprint(key)}, inner.path...), inner.err}
}

func mismatch(want, value any) error {
	switch v := value.(type) {
	case nil:
		value = "null"
	case string:
		value = fmt.Sprintf("%.40q", v)
	case []any:
		value = "an array"
	case map[string]any:
		value = "an object"
	}
	return fmt.Errorf("expected %v, got %.50v", want, value)
}

// integerText returns the digits of a whole number such as 12.0 or 1e3, and the text of any other value.
func integerText(value any) string {
	text := fmt.Sprint(value)
	if _, isNumber := value.(json.Number); !isNumber || !strings.ContainsAny(text, ".eE") {
		return text
	}
	if f, err := strconv.ParseFloat(text, 64); err != nil || math.Abs(f) > 1<<64 || f != math.Trunc(f) { // it spares expanding an exponent
		return text
	}
	if r, ok := new(big.Rat).SetString(text); ok && r.IsInt() {
		return r.Num().String()
	}
	return text
}

// parseFloat is the inverse of [jsonWriter.float].
func parseFloat(value any, bits int) (f float64, ok bool) {
	if _, isNumber := value.(json.Number); !isNumber && value != "NaN" && value != "Infinity" && value != "-Infinity" {
		return 0, false
	}
	f, err := strconv.ParseFloat(fmt.Sprint(value), bits)
	return f, err == nil
}

func parseBytes(value any) ([]byte, error) {
	text, isString := value.(string)
	b, err := base64.StdEncoding.Strict().DecodeString(text)
	if !isString || err != nil || strings.ContainsAny(text, "\r\n") {
		return nil, mismatch("bytes in base64", value)
	}
	return b, nil
}
