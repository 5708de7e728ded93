package schemaregistry

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// The libraries cannot be interrupted while they compile a schema, so they get none that would take them more than seconds.

// maxAvroTypes limits the named types of a schema and its references. The time to compile them is quadratic.
const maxAvroTypes = 2000

// withoutDefaults removes the defaults of an Avro schema, and adds its named types to *types. Data is decoded with its writer's schema,
// which needs no defaults. Registries accept invalid ones, and checking those of nested records takes exponential time.
func withoutDefaults(text string, types *int) (string, error) {
	var schema any
	d := json.NewDecoder(strings.NewReader(text))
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
			maps.DeleteFunc(node, func(key string, _ any) bool { return strings.EqualFold(key, "default") })
			for key, value := range node {
				if strings.EqualFold(key, "type") && (value == "record" || value == "error" || value == "enum" || value == "fixed") {
					*types++
				}
				visit(value)
			}
		}
	}
	if visit(schema); *types > maxAvroTypes {
		return "", fmt.Errorf("it has more than %d named types", maxAvroTypes)
	}
	b, err := json.Marshal(schema)
	return string(b), err
}

// protobufToken matches a comment, a string, or punctuation that changes the nesting.
var protobufToken = regexp.MustCompile(`(?s)//[^\n]*|/\*.*?(?:\*/|\z)|"(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?|[{}<>.;=,:]`)

// checkProtobufNesting limits the depth of options, as in {a: {a: 1}} or (a).a.a, for which the time to compile is quadratic.
func checkProtobufNesting(text string) error {
	depth, dots := 0, 0
	for {
		at := protobufToken.FindStringIndex(text)
		if at == nil {
			return nil
		}
		switch text[at[0]] {
		case '{', '<':
			depth, dots = depth+1, 0
		case '}', '>':
			depth = max(depth-1, 0)
		case '.':
			dots++
		case ';', '=', ',', ':':
			dots = 0
		}
		if depth > maxDepth || dots > maxDepth {
			return errTooDeep
		}
		text = text[at[1]:]
	}
}

var errOptionSource = errors.New("its descriptor has options that are not compiled")

// checkDescriptor refuses options that are still source text, which bypass [checkProtobufNesting]. Generated descriptors have none.
func checkDescriptor(m protoreflect.Message) error {
	for field, value := range m.Range {
		var err error
		switch {
		case field.Name() == "uninterpreted_option":
			err = errOptionSource
		case field.Message() == nil || field.IsMap():
		case field.IsList():
			for i := 0; i < value.List().Len() && err == nil; i++ {
				err = checkDescriptor(value.List().Get(i).Message())
			}
		default:
			err = checkDescriptor(value.Message())
		}
		if err != nil {
			return err
		}
	}
	return nil
}
