package schemaregistry

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// Encoder returns a function that encodes JSON with a version of a subject, or the [Latest], and prefixes the schema's id. The JSON has the
// form that decoding produces. Protobuf data has the schema's first message type. The function is safe for concurrent use.
func (r *Registry) Encoder(ctx context.Context, subject string, version int) (func(json []byte) ([]byte, error), error) {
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
	schema, err := format.ParseStored(format.Type(root.Type), f.sources)
	if err == nil && schema.Protobuf != nil && schema.Protobuf.Messages().Len() == 0 {
		err = errors.New("it has no message type")
	}
	if err != nil {
		return nil, fmt.Errorf("schema %d is unusable: %.300s", root.ID, err.Error())
	}
	return func(text []byte) ([]byte, error) {
		out, err := appendData(binary.BigEndian.AppendUint32([]byte{0}, uint32(root.ID)), schema, text)
		if err != nil {
			return nil, fmt.Errorf("cannot encode the data with schema %d: %w", root.ID, err)
		}
		return out, nil
	}, nil
}

func appendData(out []byte, schema *format.Schema, text []byte) ([]byte, error) {
	if !utf8.Valid(text) {
		return nil, errors.New("it is not UTF-8 text")
	}
	value, err := format.DecodeJSON(string(text))
	switch {
	case err != nil:
		return nil, err
	case schema.Avro != nil:
		return appendAvro(out, schema.Avro, value)
	case schema.Protobuf != nil:
		return appendProtobuf(out, schema.Protobuf, value)
	}
	return append(out, text...), schema.JSON.Validate(text)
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
