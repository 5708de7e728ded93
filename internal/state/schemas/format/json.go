package format

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// DecodeJSON decodes exactly one JSON value. Its numbers are of the type [json.Number].
func DecodeJSON(text string) (value any, err error) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&value); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return nil, fmt.Errorf("invalid JSON at byte %d: %w", syntax.Offset, err)
		}
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	if strings.TrimSpace(text[d.InputOffset():]) != "" {
		return nil, fmt.Errorf("invalid JSON: text follows the value at byte %d", d.InputOffset())
	}
	return value, nil
}

// avroKeyRanks puts the keys that introduce a type or field before the others.
var avroKeyRanks = map[string]int{"name": -4, "namespace": -3, "type": -2, "doc": -1}

// appendAvroJSON appends a decoded value as compact JSON with sorted keys.
func appendAvroJSON(out []byte, value any) []byte {
	separator := ""
	switch value := value.(type) {
	case []any:
		out = append(out, '[')
		for _, item := range value {
			out, separator = appendAvroJSON(append(out, separator...), item), ","
		}
		return append(out, ']')
	case map[string]any:
		byRank := func(a, b string) int { return cmp.Or(avroKeyRanks[a]-avroKeyRanks[b], strings.Compare(a, b)) }
		out = append(out, '{')
		for _, key := range slices.SortedFunc(maps.Keys(value), byRank) {
			out, separator = appendAvroJSON(append(out, separator...), key), ","
			out = appendAvroJSON(append(out, ':'), value[key])
		}
		return append(out, '}')
	}
	text, _ := json.Marshal(value) // it came from JSON
	return append(out, text...)
}
