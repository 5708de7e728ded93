package format

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/avro"
)

// The library's limits. Its time to compile a schema is quadratic in the named types, and it cannot be interrupted.
const (
	maxDecodedTypes = 2000
	maxPrecision    = 1 << 16
)

// CompileAvro compiles the last source for decoding. The others define the names that it refers to. Unlike [ParseStored], it fails if the
// encoding is in doubt.
func CompileAvro(sources []Source, options ...avro.SchemaOpt) (*avro.Schema, error) {
	s, err := ParseStored(Avro, sources)
	if err != nil {
		return nil, err
	}
	for _, source := range append(slices.Clip(s.avroReferences), s.avroSource) {
		err = cmp.Or(err, source.flaw)
	}
	if err != nil {
		return nil, err
	}
	names := map[*AvroType]string{}
	text, err := json.Marshal(writerSchema(s.Avro, names))
	if len(names) > maxDecodedTypes {
		err = fmt.Errorf("it uses more than %d named types", maxDecodedTypes)
	}
	if err != nil {
		return nil, err
	}
	return avro.Parse(string(text), append(slices.Clip(options), avro.WithLaxNames(nil))...)
}

// writerSchema returns only what determines the encoding, with names of its own. The library refuses some names and defaults that
// registries accept, and takes exponential time to check the defaults of nested records.
func writerSchema(t *AvroType, names map[*AvroType]string) any {
	if names[t] != "" {
		return names[t]
	}
	node := map[string]any{"type": t.Kind}
	if slices.Contains(avroNamedKinds, t.Kind) {
		names[t] = fmt.Sprint("T", len(names))
		node["name"] = names[t]
	}
	if t.Precision > 0 && t.Scale <= maxPrecision {
		node["logicalType"] = "decimal"
		node["precision"] = min(t.Precision, maxPrecision)
		node["scale"] = t.Scale
	}
	members := []any{}
	switch t.Kind {
	case "union":
		for _, branch := range t.Branches {
			members = append(members, writerSchema(branch, names))
		}
		return members
	case "record":
		for _, field := range t.Fields {
			members = append(members, map[string]any{"name": field.Name, "type": writerSchema(field.Type, names)})
		}
		node["fields"] = members
	case "enum":
		node["symbols"] = t.SymbolList
	case "fixed":
		node["size"] = t.Size
	case "array":
		node["items"] = writerSchema(t.Element, names)
	case "map":
		node["values"] = writerSchema(t.Element, names)
	}
	return node
}
