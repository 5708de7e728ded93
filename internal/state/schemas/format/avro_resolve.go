package format

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// maxAvroTypes limits the named types of a schema and its references.
const maxAvroTypes = 10_000

var errTooManyTypes = fmt.Errorf("it has more than %d named types", maxAvroTypes)

// avroResolver builds the types of one source from its JSON, and rewrites that JSON in the standard spelling. Unlike Avro's canonical form,
// the standard spelling keeps defaults, aliases, documentation and custom attributes. It has the *AvroType in the place of each named type.
type avroResolver struct {
	avroSource

	imported, own map[string]*AvroType
	pending       map[string]*AvroType // used before their definition
	shadowed      bool                 // the imported types take precedence
	unions        []*AvroType
	err           error // once it is set, the results are useless
}

func resolveAvro(text string, imported map[string]*AvroType, shadowed bool) (*avroSource, error) {
	node, err := DecodeJSON(text)
	if err != nil {
		return nil, err
	}
	r := avroResolver{imported: imported, own: map[string]*AvroType{}, pending: map[string]*AvroType{}, shadowed: shadowed}
	r.needs = map[string]*AvroType{}
	r.root, r.normal = r.resolve(node, "", 0)
	if len(r.pending) > 0 {
		r.fail(fmt.Errorf("unknown type %.200q: define it, or add a reference", slices.Min(slices.Collect(maps.Keys(r.pending)))))
	}
	if r.err != nil {
		return nil, r.err
	}
	for _, union := range r.unions {
		r.checkUnion(union)
	}
	return new(r.avroSource), nil
}

func (r *avroResolver) fail(err error) { r.err = cmp.Or(r.err, err) }

// flawf reports a defect that only a stored schema may have.
func (r *avroResolver) flawf(format string, args ...any) {
	if r.flaw == nil {
		r.flaw = fmt.Errorf(format, args...)
	}
}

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
		r.unions = append(r.unions, t)
		return t, node
	}
	r.fail(errors.New("a type must be a name, an object or a list of types"))
	return nil, nil
}

func (r *avroResolver) checkUnion(union *AvroType) {
	seen := map[string]bool{}
	for _, branch := range union.Branches {
		if branch.Kind == "union" {
			r.flawf("a union cannot contain another union directly")
		} else if seen[branch.String()] {
			r.flawf("duplicate branch %v in a union", branch)
		}
		seen[branch.String()] = true
	}
}

func (r *avroResolver) resolveObject(node map[string]any, namespace string, depth int) (t *AvroType, normal any) {
	t = &AvroType{Kind: attribute[string](r, node, "type")}
	switch t.Kind {
	case "record", "error", "enum", "fixed":
		t = r.define(node, namespace, depth)
		return t, t
	case "array":
		t.Element, node["items"] = r.resolve(attribute[any](r, node, "items"), namespace, depth+1)
	case "map":
		t.Element, node["values"] = r.resolve(attribute[any](r, node, "values"), namespace, depth+1)
	default:
		if !slices.Contains(avroPrimitives, t.Kind) {
			return r.lookUp(t.Kind, namespace)
		}
	}
	t.readAttributes(node)
	if len(node) == 1 {
		return t, t.Kind
	}
	return t, node
}

// readAttributes reads those that any type may have.
func (t *AvroType) readAttributes(node map[string]any) {
	t.Logical, _ = node["logicalType"].(string)
	t.Precision, t.Scale = decimalOf(node)
	removeIgnoredAttributes(node, t.Kind)
}

// find returns nil for a name that is not defined yet.
func (r *avroResolver) find(name string) *AvroType {
	if t := r.own[name]; t != nil {
		return t
	}
	r.needs[name] = r.imported[name]
	return r.imported[name]
}

func (r *avroResolver) lookUp(name, namespace string) (t *AvroType, normal any) {
	full := qualify(namespace, name)
	t = r.find(full)
	if t == nil {
		t = r.find(name)
	}
	if t == nil && len(full) > maxTypeName {
		r.fail(errLongName)
	} else if t == nil {
		t = cmp.Or(r.pending[full], &AvroType{Name: full})
		r.pending[full] = t
	}
	return t, t
}

// define returns a named type. As in Java, a definition may be repeated, and the first one takes effect.
func (r *avroResolver) define(node map[string]any, enclosing string, depth int) *AvroType {
	namespace, explicit := node["namespace"].(string)
	if !explicit {
		namespace = enclosing
	}
	name := qualify(namespace, attribute[string](r, node, "name"))
	if len(name) > maxTypeName {
		r.fail(errLongName)
		return nil
	}
	t := cmp.Or(r.pending[name], &AvroType{Name: name})
	delete(r.pending, name)
	first := r.find(name)
	if first == nil {
		r.add(t)
	}
	r.resolveDefinition(t, node, depth)
	if first == nil || r.err != nil {
		return t
	}
	if r.shadowed && first == r.imported[name] || r.flaw == nil && first.outline() == t.outline() {
		return first
	}
	r.flawf("duplicate type %s with different definitions", name)
	r.add(t)
	return t
}

func (r *avroResolver) add(t *AvroType) {
	r.own[t.Name] = t
	r.defined = append(r.defined, t)
	if len(r.imported)+len(r.own) > maxAvroTypes {
		r.fail(errTooManyTypes)
	}
}

func (r *avroResolver) resolveDefinition(t *AvroType, node map[string]any, depth int) {
	namespace, shortName := splitName(t.Name)
	if slices.Contains(avroPrimitives, t.Name) {
		r.flawf("a named type cannot have the name %s", t.Name)
	}
	t.shortName = shortName
	t.aliases = r.aliases(node, namespace)
	t.definition = node
	node["name"] = shortName
	switch node["type"] {
	case "enum":
		t.Kind = "enum"
		r.addSymbols(t, node)
	case "fixed":
		t.Kind = "fixed"
		size := attribute[json.Number](r, node, "size")
		t.Size = intOrZero(size)
		if t.Size <= 0 && size != "0" {
			r.flawf("%v: invalid size %.20s", t, size)
		}
	default:
		t.Kind = "record"
		node["type"] = t.Kind // Java equates an error with a record
		t.fieldsByName = map[string]*AvroField{}
		for _, field := range listAttribute[map[string]any](r, node, "fields") {
			r.addField(t, field, namespace, depth+1)
		}
	}
	t.readAttributes(node)
}

func (r *avroResolver) addSymbols(enum *AvroType, node map[string]any) {
	deleteUnlessString(node, "default")
	enum.defaultSymbol = node["default"]
	enum.SymbolList = listAttribute[string](r, node, "symbols")
	enum.Symbols = map[string]int{}
	for i, symbol := range enum.SymbolList {
		if enum.hasSymbol(symbol) {
			r.flawf("%v: duplicate symbol %.200q", enum, symbol)
		}
		enum.Symbols[symbol] = i
	}
}

func (r *avroResolver) addField(record *AvroType, node map[string]any, namespace string, depth int) {
	if r.err != nil {
		return
	}
	f := &AvroField{Name: attribute[string](r, node, "name"), aliases: r.aliases(node, "")}
	f.path = fmt.Sprintf("%s.%.200s", record.Name, f.Name)
	f.Type, node["type"] = r.resolve(attribute[any](r, node, "type"), namespace, depth)
	if r.err != nil {
		return
	}
	normalizeField(node, f.Type.Kind)
	f.Default, f.HasDefault = node["default"]
	f.order = node["order"]
	f.simpleType = f.Type.simpleType()
	if record.Field(f.Name) != nil {
		r.flawf("duplicate field %s", f.path)
	}
	record.Fields = append(record.Fields, f)
	record.fieldsByName[f.Name] = f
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
