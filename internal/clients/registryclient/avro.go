package registryclient

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/avro"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// maxDecimal limits the bytes and the scale of a decimal that is shown as a number.
const maxDecimal = 128

// avroRecord keeps the order of a record's fields.
type avroRecord struct {
	fields []avro.SchemaField
	values []any
}

// compileAvro parses the last source. The others define the names that it refers to.
func compileAvro(sources []format.Source, decodingLarge sync.Locker) (func(*jsonWriter, []byte) error, error) {
	names, options := avroNames{}, []avro.SchemaOpt{}
	for _, kind := range []string{"record", "int", "long", "bytes", "fixed"} { // this replaces the library's logical types
		options = append(options, avro.CustomType{AvroType: kind, Decode: names.convert})
	}
	schema, err := format.CompileAvro(sources, options...)
	if err != nil {
		return nil, err
	}
	root := schema.Root()
	names.collect(root)
	return func(w *jsonWriter, data []byte) error {
		if root.Type == "bytes" { // serializers omit the length
			w.scalar(data)
			return nil
		}
		limits := avroLimits{names: names, data: data}
		if limits.skip(root, "", 0); limits.err != nil {
			return limits.err
		}
		if len(limits.data) > 0 {
			return fmt.Errorf("%d bytes follow the value", len(limits.data))
		}
		if len(data) <= largeData && limits.values > largeData { // the caller holds the lock for large data
			decodingLarge.Lock()
			defer decodingLarge.Unlock()
		}
		var value any
		if _, err := schema.Decode(data, &value); err != nil {
			return err
		}
		writeAvro(w, value)
		return nil
	}, nil
}

// convert is called for the values that the library decodes. It keeps dates and times as the numbers that were sent.
func (names avroNames) convert(value any, node *avro.SchemaNode) (any, error) {
	switch v := value.(type) {
	case map[string]any:
		if node := names[fullName(node.Namespace, node.Name)]; node != nil { // the library's node lacks the fields
			record := avroRecord{node.Fields, make([]any, len(node.Fields))}
			for i := range node.Fields {
				record.values[i] = v[node.Fields[i].Name]
			}
			return record, nil
		}
	case []byte:
		if node.LogicalType == "decimal" && len(v) <= maxDecimal && node.Scale >= 0 && node.Scale <= maxDecimal {
			return json.Number(avro.RatFromBytes(v, node.Scale).FloatString(node.Scale)), nil
		}
	}
	return value, nil
}

// writeAvro writes a union as its value, without the name of the branch.
func writeAvro(w *jsonWriter, value any) {
	switch v := value.(type) {
	case avroRecord:
		w.container("{", "}", func() {
			for i := range v.fields {
				w.member(v.fields[i].Name)
				writeAvro(w, v.values[i])
			}
		})
	case map[string]any:
		w.container("{", "}", func() {
			for _, key := range slices.Sorted(maps.Keys(v)) {
				w.member(key)
				writeAvro(w, v[key])
			}
		})
	case []any:
		w.container("[", "]", func() {
			for _, item := range v {
				w.element()
				writeAvro(w, item)
			}
		})
	default:
		w.scalar(v)
	}
}
