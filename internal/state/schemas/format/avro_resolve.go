package format

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// avroResolver builds types from their JSON, and rewrites that JSON in the standard spelling. Unlike Avro's canonical form, the standard
// spelling keeps defaults, aliases, documentation and custom attributes. It has the *AvroType in the place of each named type.
type avroResolver struct {
	named   map[string]*AvroType
	defined []*AvroType // the named types of the current source
	err     error       // once it is set, the results are useless
}

func (r *avroResolver) fail(err error) { r.err = cmp.Or(r.err, err) }

var avroPrimitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

func (r *avroResolver) resolve(node any, namespace string, depth int) (t *AvroType, normal any) {
	if depth > MaxDepth {
		r.fail(errTooDeep)
	}
	if r.err != nil {
		return nil, nil
	}
	switch node := node.(type) {
	case string:
		if slices.Contains(avroPrimitives, node) {
			return &AvroType{Kind: node}, node
		}
		return r.lookUp(node, namespace)
	case map[string]any:
		return r.resolveObject(node, namespace, depth)
	case []any:
		t = &AvroType{Kind: "union", Branches: make([]*AvroType, len(node))}
		for i := range node {
			t.Branches[i], node[i] = r.resolve(node[i], namespace, depth+1)
		}
		return t, node
	}
	r.fail(errors.New("a type must be a name, an object or a list of types"))
	return nil, nil
}

func (r *avroResolver) resolveObject(node map[string]any, namespace string, depth int) (t *AvroType, normal any) {
	t = &AvroType{Kind: attribute[string](r, node, "type")}
	switch t.Kind {
	case "record", "error":
		t.Kind, t.fieldsByName = "record", map[string]*AvroField{}
		namespace = r.define(t, node, namespace)
		for _, field := range listAttribute[map[string]any](r, node, "fields") {
			r.addField(t, field, namespace, depth+1)
		}
	case "enum":
		r.define(t, node, namespace)
		t.Symbols, t.defaultSymbol = map[string]int{}, node["default"]
		for i, symbol := range listAttribute[string](r, node, "symbols") {
			t.Symbols[symbol] = i
		}
	case "fixed":
		r.define(t, node, namespace)
		t.Size = intOrZero(attribute[json.Number](r, node, "size"))
	case "array":
		t.Element, node["items"] = r.resolve(attribute[any](r, node, "items"), namespace, depth+1)
	case "map":
		t.Element, node["values"] = r.resolve(attribute[any](r, node, "values"), namespace, depth+1)
	default:
		if !slices.Contains(avroPrimitives, t.Kind) {
			return r.lookUp(t.Kind, namespace)
		}
	}
	t.Logical, _ = node["logicalType"].(string)
	t.Precision, t.Scale = decimalOf(node)
	if t.definition != nil {
		return t, t
	}
	for _, key := range []string{"name", "namespace", "aliases", "doc"} { // other registries drop these, since they mean nothing here
		delete(node, key)
	}
	if len(node) == 1 {
		return t, t.Kind
	}
	return t, node
}

func (r *avroResolver) lookUp(name, namespace string) (t *AvroType, normal any) {
	if t = cmp.Or(r.named[qualify(namespace, name)], r.named[name]); t == nil {
		r.fail(fmt.Errorf("unknown type %.200q: define it before its first use, or add a reference", name))
		return nil, nil
	}
	return t, t
}

// define names a type, and returns its namespace.
func (r *avroResolver) define(t *AvroType, node map[string]any, enclosing string) (namespace string) {
	namespace, explicit := node["namespace"].(string)
	if !explicit {
		namespace = enclosing
	}
	if t.Name = qualify(namespace, attribute[string](r, node, "name")); len(t.Name) > maxTypeName {
		r.fail(errLongName)
		return ""
	}
	namespace, t.shortName = splitName(t.Name)
	node["name"] = t.shortName
	delete(node, "namespace")
	t.definition = node
	t.aliases = r.aliases(node, namespace)
	deleteIfEqual(node, "doc", nil)
	r.named[t.Name], r.defined = t, append(r.defined, t)
	if len(r.named) > maxAvroTypes {
		r.fail(errTooManyTypes)
	}
	return namespace
}

func (r *avroResolver) addField(record *AvroType, node map[string]any, namespace string, depth int) {
	if r.err != nil {
		return
	}
	f := &AvroField{Name: attribute[string](r, node, "name"), aliases: r.aliases(node, "")}
	f.path = fmt.Sprintf("%s.%.200s", record.Name, f.Name)
	f.Type, node["type"] = r.resolve(attribute[any](r, node, "type"), namespace, depth)
	f.Default, f.HasDefault = node["default"]
	if number, ok := f.Default.(json.Number); ok && strings.ContainsAny(number.String(), ".eE") {
		if value, err := number.Float64(); err == nil {
			node["default"] = value
		}
	}
	deleteIfEqual(node, "doc", nil)
	deleteIfEqual(node, "order", "ascending")
	record.Fields, record.fieldsByName[f.Name] = append(record.Fields, f), f
}

// aliases returns the sorted full names of a node's aliases.
func (r *avroResolver) aliases(node map[string]any, namespace string) (names []string) {
	if node["aliases"] != nil {
		for _, alias := range listAttribute[string](r, node, "aliases") {
			names = append(names, qualify(namespace, alias))
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	var normal []string
	for _, name := range names {
		if namespace != "" && !strings.Contains(name, ".") {
			name = "." + name
		}
		normal = append(normal, relativeName(namespace, name))
	}
	if node["aliases"] = normal; normal == nil {
		delete(node, "aliases")
	}
	return names
}

// attribute returns a required attribute.
func attribute[T any](r *avroResolver, node map[string]any, key string) T {
	value, ok := node[key].(T)
	if !ok {
		r.failAttribute(node, key)
	}
	return value
}

func listAttribute[T any](r *avroResolver, node map[string]any, key string) (values []T) {
	for _, item := range attribute[[]any](r, node, key) {
		value, ok := item.(T)
		if !ok {
			r.failAttribute(node, key)
			return nil
		}
		values = append(values, value)
	}
	return values
}

func (r *avroResolver) failAttribute(node map[string]any, key string) {
	r.fail(fmt.Errorf("the attribute %q is missing or invalid in %.100s", key, quoteJSON(node)))
}

func intOrZero(value any) int {
	number, _ := value.(json.Number)
	n, _ := strconv.Atoi(number.String())
	return n
}

func deleteIfEqual(node map[string]any, key string, value any) {
	if node[key] == value {
		delete(node, key)
	}
}

// qualify returns a full name. A leading dot selects the empty namespace.
func qualify(namespace, name string) string {
	if !strings.Contains(name, ".") {
		name = namespace + "." + name
	}
	if strings.LastIndexByte(name, '.') == 0 {
		return name[1:]
	}
	return name
}

func splitName(full string) (namespace, name string) {
	dot := strings.LastIndexByte(full, '.')
	return full[:max(dot, 0)], full[dot+1:]
}

// relativeName omits the namespace from a full name where that is unambiguous.
func relativeName(namespace, full string) string {
	if own, name := splitName(full); own == namespace && !slices.Contains(avroPrimitives, name) {
		return name
	}
	return full
}
