package format

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
)

// maxAvroTypes limits the named types of a schema and its references. The time to compile them is quadratic.
const maxAvroTypes = 2000

var errTooManyTypes = fmt.Errorf("it has more than %d named types", maxAvroTypes)

// writerSchema removes the defaults and aliases of an Avro schema, which only a reader's schema needs, and adds its named types to *types.
// The library refuses some that registries accept, and takes exponential time to check the defaults of nested records.
func writerSchema(text string, types *int) (string, error) {
	var schema any
	d := json.NewDecoder(strings.NewReader(withoutComments(text)))
	d.UseNumber()
	if err := d.Decode(&schema); err != nil {
		return "", err
	}
	var visit func(node any)
	visit = func(node any) {
		switch node := node.(type) {
		case []any:
			for _, item := range node {
				visit(item)
			}
		case map[string]any:
			maps.DeleteFunc(node, func(key string, _ any) bool { return strings.EqualFold(key, "default") || key == "aliases" })
			removeInvalidDecimal(node)
			for key, value := range node {
				if strings.EqualFold(key, "type") && (value == "record" || value == "error" || value == "enum" || value == "fixed") {
					*types++
				}
				visit(value)
			}
		}
	}
	if visit(schema); *types > maxAvroTypes {
		return "", errTooManyTypes
	}
	b, err := json.Marshal(schema)
	return string(b), err
}
