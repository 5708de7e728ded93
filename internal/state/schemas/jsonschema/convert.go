package jsonschema

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
)

// converter turns the subschemas that a schema uses into nodes. Those of a reference may exist already.
type converter struct {
	resolver   resolver
	patterns   patternCompiler
	created    []*node
	subschemas int
	steps      int
	defect     error // the first malformed keyword of the schema itself
	err        error // once it is set, the nodes are useless
}

func (c *converter) fail(err error) { c.err = cmp.Or(c.err, err) }

func (c *converter) addDefect(p element, suffix, want string) {
	if c.defect == nil && p.document == c.resolver.root {
		c.defect = fmt.Errorf("invalid keyword at %s%s: want %s", p.path(), abbreviate(suffix), want)
	}
}

func (c *converter) convertRoot() (*node, error) {
	root := c.convert(c.resolver.root.root)
	started := map[*node]bool{}
	for i := 0; i < len(c.created) && c.err == nil; i++ {
		c.fail(c.finish(c.created[i], started))
	}
	for i := 0; i < len(c.created) && c.err == nil; i++ {
		c.created[i].computeDigest()
	}
	if c.resolver.hasDynamicScope() {
		c.fail(errDynamicScope)
	}
	return root, c.err
}

var errCycle = errors.New("refers to itself without a property or an item in between")

// finish completes a node after those that apply to the same value. It refuses a cycle among them: validation would not end, and the
// checker's induction needs every cycle to pass through a property or an item.
func (c *converter) finish(n *node, started map[*node]bool) error {
	if n == nil || n.isSigned() {
		return nil
	} else if started[n] {
		return fmt.Errorf("%s %w", n.path, errCycle)
	}
	started[n] = true
	for _, sub := range n.inPlace() {
		if err := c.finish(sub, started); err != nil {
			return err
		}
	}
	if c.resolveUnevaluated(n); c.steps > maxSteps/10 {
		return errors.New("unevaluatedProperties and unevaluatedItems apply to too many subschemas")
	}
	n.sign()
	return nil
}

func (c *converter) add(path string, n *node) *node {
	n.path, c.created = path, append(c.created, n)
	return n
}

func (c *converter) convert(p element) *node {
	if n := p.document.nodes[p.pointer]; n != nil {
		return n
	}
	n := c.add(p.path(), &node{types: anyType})
	p.document.nodes[p.pointer] = n
	c.subschemas++
	if c.subschemas > maxSubschemas {
		c.fail(fmt.Errorf("the schema has more than %d subschemas", maxSubschemas))
	}
	switch {
	case c.err != nil, p.value == true:
	case p.value == false:
		n.types = 0
	case p.object() == nil:
		c.addDefect(p, "", "boolean or object")
	default:
		c.convertKeywords(n, keywords{p, c})
	}
	return n
}

func (c *converter) convertKeywords(n *node, k keywords) {
	_, n.hasDefault = k.object()["default"]
	if target := k.target("$ref"); target != nil {
		n.all = []*node{target}
		n.hasDefault = n.hasDefault || target.hasDefault
		if k.draft() <= version7 { // these drafts ignore the siblings of $ref
			return
		}
	}
	convertScalars(n, k)
	c.convertCombinators(n, k)
	c.convertObject(n, k)
	convertArray(n, k)
}

func convertScalars(n *node, k keywords) {
	n.types = k.types()
	n.bounds[minimum] = k.limit("minimum", "exclusiveMinimum", minimum)
	n.bounds[maximum] = k.limit("maximum", "exclusiveMaximum", maximum)
	for kind := minLength; kind < len(boundKinds); kind++ {
		n.bounds[kind] = k.count(boundKinds[kind].keyword)
	}
	if divisor := k.number("multipleOf"); divisor != nil && divisor.Sign() != 0 {
		n.multipleOf = divisor
	}
	if text, ok := keyword[string](k, "pattern", "a string"); ok {
		n.pattern = k.pattern(text)
	}
	if k.draft() <= version7 { // later drafts treat it as an annotation
		n.format = k.text("format")
	}
}

func (c *converter) convertCombinators(n *node, k keywords) {
	if k.draft() >= version2019 {
		n.all = append(n.all, k.target("$recursiveRef"))
	}
	n.all = append(n.all, k.subschemas("allOf")...)
	if k.draft() >= version2020 {
		n.all = append(n.all, k.target("$dynamicRef"))
	}
	n.all = slices.DeleteFunc(n.all, func(target *node) bool { return target == nil })
	if values, ok := keyword[[]any](k, "enum", "an array"); ok {
		n.all = append(n.all, c.add(n.path, newEnum(values...)))
	}
	if value, ok := k.object()["const"]; ok && k.draft() >= version6 {
		n.all = append(n.all, c.add(n.path, newEnum(value)))
	}
	for _, key := range []string{"anyOf", "oneOf"} {
		if alternatives := k.subschemas(key); alternatives != nil {
			n.all = append(n.all, c.add(n.path+"/"+key, &node{types: anyType, alternatives: alternatives, exclusive: key == "oneOf"}))
		}
	}
	n.not = k.subschema("not")
	if not, _ := k.child("not"); not.value == true || not.object() != nil && len(not.object()) == 0 { // zod's spelling of false
		n.types = 0
	}
	if k.draft() >= version7 && k.object()["if"] != nil {
		n.condition = k.subschema("if")
		n.then = k.subschema("then")
		n.otherwise = k.subschema("else")
	}
}

func (c *converter) convertObject(n *node, k keywords) {
	n.required = k.names("required")
	n.properties = map[string]*node{}
	properties, names := k.members("properties")
	for _, name := range names {
		n.properties[name] = properties.subschema(name)
	}
	patterns, texts := k.members("patternProperties")
	for _, text := range texts {
		n.patterns = append(n.patterns, patternProperty{k.pattern(text), patterns.subschema(text)})
	}
	n.additional = k.subschema("additionalProperties")
	if k.draft() >= version6 {
		n.propertyNames = k.subschema("propertyNames")
	}
	c.convertDependencies(n, k, "dependencies")
	if k.draft() >= version2019 {
		n.unevaluatedProperties = k.subschema("unevaluatedProperties")
		c.convertDependencies(n, k, "dependentRequired")
		c.convertDependencies(n, k, "dependentSchemas")
	}
}

// convertDependencies reads entries that are subschemas or lists of required properties.
func (c *converter) convertDependencies(n *node, k keywords, key string) {
	entries, names := k.members(key)
	if len(names) == 0 {
		return
	}
	dependencies := map[string]*node{}
	for _, name := range names {
		switch entries.object()[name].(type) {
		case string: // draft 3's form, which Confluent's registry ignores in the drafts that lack this keyword
		case []any:
			dependencies[name] = c.add(n.pathOf(key, name), &node{types: anyType, required: entries.names(name)})
		default:
			dependencies[name] = entries.subschema(name)
		}
	}
	n.all = append(n.all, c.add(n.path, &node{types: anyType, dependencies: dependencies}))
}

// pathOf returns the path of an entry of one of the node's keywords.
func (n *node) pathOf(keyword, name string) string {
	return n.path + "/" + keyword + "/" + tokenEscaper.Replace(abbreviate(name))
}

func convertArray(n *node, k keywords) {
	switch _, isTuple := k.object()["items"].([]any); {
	case k.draft() >= version2020:
		n.prefix = k.subschemas("prefixItems")
		n.rest = k.subschema("items")
	case isTuple:
		n.prefix = k.subschemas("items")
		n.rest = k.subschema("additionalItems")
	default:
		n.rest = k.subschema("items")
	}
	n.unique, _ = keyword[bool](k, "uniqueItems", "a boolean")
	if k.draft() >= version6 {
		n.contains = k.subschema("contains")
	}
	if n.contains != nil {
		n.minContains, n.maxContains = 1, math.MaxInt
		n.oldContains = k.draft() < version2020
	}
	if n.contains != nil && k.draft() >= version2019 {
		n.minContains = k.countOr("minContains", n.minContains)
		n.maxContains = k.countOr("maxContains", n.maxContains)
	}
	if k.draft() >= version2019 {
		n.unevaluatedItems = k.subschema("unevaluatedItems")
	}
}

// resolveUnevaluated expresses unevaluatedProperties and unevaluatedItems as additional and rest, if the same subschemas apply to every
// value.
func (c *converter) resolveUnevaluated(n *node) {
	if n.unevaluatedProperties == nil && n.unevaluatedItems == nil {
		return
	}
	parts := flatten(nil, n)
	for _, p := range parts {
		c.steps += 1 + len(p.all) + len(p.properties) + len(p.patterns) + len(p.prefix)
	}
	has := func(f func(*node) bool) bool { return slices.ContainsFunc(parts, f) }
	if has(func(p *node) bool {
		return p.alternatives != nil || p.condition != nil || p.dependencies != nil || p.contains != nil
	}) {
		return
	}
	if n.unevaluatedProperties != nil && !has(func(p *node) bool { return p.additional != nil }) {
		n.additional = n.unevaluatedProperties
		for _, p := range parts[1:] {
			for name, property := range p.properties {
				n.properties[name] = cmp.Or(n.properties[name], property)
			}
			n.patterns = append(n.patterns, p.patterns...)
		}
	}
	if n.unevaluatedItems != nil && !has(func(p *node) bool { return p.rest != nil }) {
		n.rest = n.unevaluatedItems
		for _, p := range parts[1:] {
			n.prefix = append(n.prefix, p.prefix[min(len(n.prefix), len(p.prefix)):]...)
		}
	}
	n.unevaluatedProperties, n.unevaluatedItems = nil, nil
}
