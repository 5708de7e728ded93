package jsonschema

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"unicode/utf8"
)

// typeSet is a set of JSON types. A number is either an integer or a fraction.
type typeSet uint8

const (
	nullType typeSet = 1 << iota
	booleanType
	integerType
	fractionType
	stringType
	arrayType
	objectType

	numberType = integerType | fractionType
	anyType    = objectType<<1 - 1
)

var typesByName = map[string]typeSet{
	"null": nullType, "boolean": booleanType, "integer": integerType, "number": numberType, "string": stringType, "array": arrayType,
	"object": objectType,
}

func (t typeSet) String() string {
	var names []string
	for i, name := range []string{"null", "boolean", "integer", "number", "string", "array", "object"} {
		if t&(1<<i) != 0 && (name != "integer" || t&fractionType == 0) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// node is a subschema in a form that all drafts share. A nil node accepts everything. Nodes are immutable after parsing.
type node struct {
	path       string
	hasDefault bool

	types      typeSet
	bounds     [len(boundKinds)]bound
	multipleOf *big.Rat
	pattern    *pattern
	format     string // only for validation
	metaschema string // the URL of one that applies to the value; its constraints are unknown

	// all has the targets of $ref and allOf, and a separate node for each enum, const, anyOf and oneOf.
	all          []*node
	values       *valueSet
	alternatives []*node
	exclusive    bool // the alternatives are those of a oneOf

	not, condition, then, otherwise *node

	properties, dependencies  map[string]*node
	patterns                  []patternProperty
	additional, propertyNames *node
	required                  []string // sorted

	prefix                   []*node
	rest, contains           *node
	minContains, maxContains int
	unique                   bool
	// Before draft 2020-12, the items that match contains stay unevaluated. usesOldContains also covers the subschemas in place.
	oldContains, usesOldContains bool

	// These remain only if they cannot be expressed as additional and rest.
	unevaluatedProperties, unevaluatedItems *node

	// Two nodes are equal if their signatures and their children are.
	signature [sha256.Size]byte
	children  []*node
	// digest covers the children too. It is zero if they lead to a cycle.
	digest   [sha256.Size]byte
	digested bool
}

type patternProperty struct {
	pattern *pattern
	schema  *node
}

// inPlace returns the subschemas that apply to the node's own value.
func (n *node) inPlace() []*node {
	nodes := slices.Concat(n.all, n.alternatives, []*node{n.not, n.condition, n.then, n.otherwise})
	for _, name := range sortedKeys(n.dependencies) {
		nodes = append(nodes, n.dependencies[name])
	}
	return nodes
}

func (n *node) item(i int) *node {
	if i < len(n.prefix) {
		return n.prefix[i]
	}
	return n.rest
}

func (n *node) requires(name string) bool {
	_, found := slices.BinarySearch(n.required, name)
	return found
}

func (n *node) isSigned() bool { return n.signature != [sha256.Size]byte{} }

// sign sets the signature and the children. The subschemas that apply to the same value must be signed.
func (n *node) sign() {
	names := sortedKeys(n.properties)
	text := fmt.Appendln(nil, uint8(n.types), n.bounds, n.exclusive, n.minContains, n.maxContains, n.unique)
	text = fmt.Appendln(text, len(n.all), len(n.alternatives), len(n.prefix), bound{value: n.multipleOf})
	text = fmt.Appendf(text, "%q %q %q %q", names, sortedKeys(n.dependencies), n.required, n.metaschema)
	if n.pattern != nil {
		text = fmt.Appendf(text, "pattern %q", n.pattern.text)
	}
	if n.values != nil {
		text = fmt.Appendf(text, "values %q", n.values.keys)
	}
	n.children = n.inPlace()
	n.usesOldContains = n.oldContains
	for _, sub := range n.children {
		if sub != nil { // this tells the alternatives of a union apart at once
			text = append(text, sub.signature[:]...)
			n.usesOldContains = n.usesOldContains || sub.usesOldContains
		}
	}
	if n.unevaluatedItems != nil && n.usesOldContains {
		text = append(text, "old contains"...)
	}
	n.children = append(n.children, n.additional, n.propertyNames, n.rest, n.contains, n.unevaluatedProperties, n.unevaluatedItems)
	n.children = append(n.children, n.prefix...)
	for _, name := range names {
		n.children = append(n.children, n.properties[name])
	}
	for _, p := range n.patterns {
		text, n.children = fmt.Appendf(text, "%q", p.pattern.text), append(n.children, p.schema)
	}
	n.signature = sha256.Sum256(text)
}

func (n *node) hasDigest() bool { return n.digest != [sha256.Size]byte{} }

// computeDigest requires that all nodes are signed.
func (n *node) computeDigest() {
	if n.digested {
		return
	}
	n.digested = true
	text := slices.Clone(n.signature[:])
	for _, child := range n.children {
		if child == nil {
			text = append(text, 0)
			continue
		}
		child.computeDigest()
		if !child.hasDigest() {
			return
		}
		text = append(append(text, 1), child.digest[:]...)
	}
	n.digest = sha256.Sum256(text)
}

// valueSet has the values of an enum or a const, by keys that are equal for equal values.
type valueSet struct {
	keys  []string // sorted
	byKey map[string]any
}

// newEnum returns a node that accepts only some values.
func newEnum(values ...any) *node {
	n := &node{values: &valueSet{byKey: map[string]any{}}}
	for _, value := range values {
		n.types |= typeOf(value)
		n.values.byKey[string(appendKey(nil, value))] = value
	}
	n.values.keys = sortedKeys(n.values.byKey)
	return n
}

func appendKey(key []byte, value any) []byte {
	switch value := value.(type) {
	case json.Number:
		return append(key, rational(value).RatString()...)
	case []any:
		key = append(key, '[')
		for _, item := range value {
			key = append(appendKey(key, item), ',')
		}
		return append(key, ']')
	case map[string]any:
		key = append(key, '{')
		for _, name := range sortedKeys(value) {
			key = append(appendKey(appendKey(key, name), value[name]), ',')
		}
		return append(key, '}')
	default:
		return fmt.Appendf(key, "%#v", value)
	}
}

func rational(number json.Number) *big.Rat {
	r, _ := new(big.Rat).SetString(string(number)) // walk has limited the exponent
	return r
}

func typeOf(value any) typeSet {
	switch value := value.(type) {
	case bool:
		return booleanType
	case json.Number:
		if rational(value).IsInt() {
			return integerType
		}
		return fractionType
	case string:
		return stringType
	case []any:
		return arrayType
	case map[string]any:
		return objectType
	default:
		return nullType
	}
}

// newLiteral returns a node with the constraints that one value satisfies.
func newLiteral(value any) *node {
	n := &node{types: typeOf(value)}
	switch value := value.(type) {
	case json.Number:
		n.multipleOf = rational(value)
		n.bounds[minimum].value, n.bounds[maximum].value = n.multipleOf, n.multipleOf
	case string:
		length := countBound(new(utf8.RuneCountInString(value)))
		n.bounds[minLength], n.bounds[maxLength] = length, length
	case []any:
		length := countBound(new(len(value)))
		n.bounds[minItems], n.bounds[maxItems] = length, length
		for _, item := range value {
			n.prefix = append(n.prefix, newEnum(item))
		}
	case map[string]any:
		n.required, n.properties, n.additional = sortedKeys(value), map[string]*node{}, &node{}
		for name, property := range value {
			n.properties[name] = newEnum(property)
		}
	}
	return n
}
