package jsonschema

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"

	library "github.com/santhosh-tekuri/jsonschema/v6"
)

// converter turns the library's schemas into nodes.
type converter struct {
	base    string
	nodes   map[*library.Schema]*node
	created []*node
	steps   int
}

func (c *converter) convertRoot(s *library.Schema) (*node, error) {
	root, finished := c.convert(s), map[*node]bool{}
	for _, n := range c.created {
		if err := c.finish(n, finished); err != nil {
			return nil, err
		}
	}
	return root, nil
}

// finish completes a node after those that apply to the same value. It refuses a cycle among them: validation would not end, and the
// checker's induction needs every cycle to pass through a property or an item.
func (c *converter) finish(n *node, finished map[*node]bool) error {
	if done, started := finished[n]; n == nil || done {
		return nil
	} else if started {
		return fmt.Errorf("%s refers to itself without a property or an item in between", n.path)
	}
	finished[n] = false
	for _, sub := range n.inPlace() {
		if err := c.finish(sub, finished); err != nil {
			return err
		}
	}
	if c.resolveUnevaluated(n); c.steps > maxSteps/10 {
		return errors.New("unevaluatedProperties and unevaluatedItems apply to too many subschemas")
	}
	n.sign()
	finished[n] = true
	return nil
}

func (c *converter) add(path string, n *node) *node {
	n.path, c.created = path, append(c.created, n)
	return n
}

func (c *converter) convert(s *library.Schema) *node {
	if s == nil || c.nodes[s] != nil {
		return c.nodes[s]
	}
	path := strings.TrimPrefix(strings.TrimPrefix(s.Location, c.base), rootName)
	if unescaped, err := url.PathUnescape(path); err == nil {
		path = unescaped
	}
	n := c.add(abbreviate(path), &node{types: anyType, hasDefault: s.Default != nil})
	c.nodes[s] = n
	if s.Ref != nil {
		target := c.convert(s.Ref)
		n.all, n.hasDefault = []*node{target}, n.hasDefault || target.hasDefault
		if s.DraftVersion <= 7 { // these drafts ignore the siblings of $ref
			s.Const = nil // the library would validate it
			return n
		}
	}
	convertScalars(n, s)
	c.convertCombinators(n, s)
	c.convertObject(n, s)
	c.convertArray(n, s)
	return n
}

func (c *converter) convertAll(schemas ...*library.Schema) (nodes []*node) {
	for _, s := range schemas {
		if s != nil {
			nodes = append(nodes, c.convert(s))
		}
	}
	return nodes
}

// convertVariant converts a keyword's value that is a schema, a boolean or a list of required properties.
func (c *converter) convertVariant(path string, value any) *node {
	switch value := value.(type) {
	case *library.Schema:
		return c.convert(value)
	case []string:
		return c.add(path, &node{types: anyType, required: slices.Sorted(slices.Values(value))})
	case bool:
		if value {
			return c.add(path, &node{types: anyType})
		}
		return c.add(path, &node{})
	default:
		return nil
	}
}

func convertScalars(n *node, s *library.Schema) {
	if s.Bool != nil && !*s.Bool {
		n.types = 0
	} else if s.Types != nil {
		n.types = 0
		for _, name := range s.Types.ToStrings() {
			n.types |= typesByName[name]
		}
	}
	n.bounds = [...]bound{
		stricter(bound{s.Minimum, false}, bound{s.ExclusiveMinimum, true}, minimum),
		stricter(bound{s.Maximum, false}, bound{s.ExclusiveMaximum, true}, maximum),
		countBound(s.MinLength), countBound(s.MaxLength), countBound(s.MinItems), countBound(s.MaxItems),
		countBound(s.MinProperties), countBound(s.MaxProperties),
	}
	if s.MultipleOf != nil && s.MultipleOf.Sign() == 0 { // in a stored schema; the library would divide by it
		s.MultipleOf = nil
	}
	n.multipleOf = s.MultipleOf
	n.pattern, _ = s.Pattern.(*pattern)
}

func (c *converter) convertCombinators(n *node, s *library.Schema) {
	n.all = slices.Concat(n.all, c.convertAll(s.RecursiveRef), c.convertAll(s.AllOf...))
	if s.DynamicRef != nil {
		n.all = append(n.all, c.convert(s.DynamicRef.Ref))
	}
	if s.Enum != nil {
		n.all = append(n.all, c.add(n.path, newEnum(s.Enum.Values...)))
	}
	if s.Const != nil {
		n.all = append(n.all, c.add(n.path, newEnum(*s.Const)))
	}
	if len(s.AnyOf) > 0 {
		n.all = append(n.all, c.add(n.path+"/anyOf", &node{types: anyType, alternatives: c.convertAll(s.AnyOf...)}))
	}
	if len(s.OneOf) > 0 {
		n.all = append(n.all, c.add(n.path+"/oneOf", &node{types: anyType, alternatives: c.convertAll(s.OneOf...), exclusive: true}))
	}
	if s.Not != nil && s.Not.Bool != nil && *s.Not.Bool { // zod's spelling of false
		n.types = 0
	}
	n.not, n.condition, n.then, n.otherwise = c.convert(s.Not), c.convert(s.If), c.convert(s.Then), c.convert(s.Else)
}

func (c *converter) convertObject(n *node, s *library.Schema) {
	n.properties, n.required = map[string]*node{}, slices.Sorted(slices.Values(s.Required))
	for _, name := range sortedKeys(s.Properties) {
		n.properties[name] = c.convert(s.Properties[name])
	}
	for re := range s.PatternProperties {
		n.patterns = append(n.patterns, patternProperty{pattern: re.(*pattern)})
	}
	slices.SortFunc(n.patterns, func(a, b patternProperty) int { return cmp.Compare(a.pattern.text, b.pattern.text) })
	for i, p := range n.patterns {
		n.patterns[i].schema = c.convert(s.PatternProperties[p.pattern])
	}
	n.additional = c.convertVariant(n.path+"/additionalProperties", s.AdditionalProperties)
	n.propertyNames, n.unevaluatedProperties = c.convert(s.PropertyNames), c.convert(s.UnevaluatedProperties)
	convertDependencies(c, n, "dependencies", s.Dependencies)
	convertDependencies(c, n, "dependentRequired", s.DependentRequired)
	convertDependencies(c, n, "dependentSchemas", s.DependentSchemas)
}

func convertDependencies[V any](c *converter, n *node, keyword string, values map[string]V) {
	if len(values) == 0 {
		return
	}
	dependencies := map[string]*node{}
	for _, name := range sortedKeys(values) {
		dependencies[name] = c.convertVariant(n.pathOf(keyword, name), values[name])
	}
	n.all = append(n.all, c.add(n.path, &node{types: anyType, dependencies: dependencies}))
}

// pathOf returns the path of an entry of one of the node's keywords.
func (n *node) pathOf(keyword, name string) string {
	return n.path + "/" + keyword + "/" + strings.ReplaceAll(strings.ReplaceAll(abbreviate(name), "~", "~0"), "/", "~1")
}

func (c *converter) convertArray(n *node, s *library.Schema) {
	switch items := s.Items.(type) {
	case *library.Schema:
		n.rest = c.convert(items)
	case []*library.Schema:
		n.prefix, n.rest = c.convertAll(items...), c.convertVariant(n.path+"/additionalItems", s.AdditionalItems)
	default:
		n.prefix, n.rest = c.convertAll(s.PrefixItems...), c.convert(s.Items2020)
	}
	n.unique, n.unevaluatedItems = s.UniqueItems, c.convert(s.UnevaluatedItems)
	if n.contains = c.convert(s.Contains); n.contains != nil {
		n.minContains, n.maxContains = *cmp.Or(s.MinContains, new(1)), *cmp.Or(s.MaxContains, new(math.MaxInt))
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
