package jsonschema

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// printer writes nodes as one document of draft 2020-12, which has none of the defects and older spellings that the library refuses.
type printer struct {
	definitions map[string]any
	names       map[*node]string // in definitions
	patterns    map[string]*pattern
	subschemas  int

	oldContains      []map[string]any // the subschemas whose contains evaluates no items
	needsOldContains bool             // an unevaluatedItems depends on that
}

// print returns the subschema for a node. One that contains others is a reference to its definition.
func (p *printer) print(n *node) any {
	p.subschemas++
	switch {
	case n == nil:
		return true
	case n.types == 0:
		return false
	case n.values == nil && !slices.ContainsFunc(n.children, func(child *node) bool { return child != nil }):
		return p.keywords(n)
	case p.names[n] == "":
		p.subschemas++
		p.names[n] = strconv.Itoa(len(p.names))
		p.definitions[p.names[n]] = p.keywords(n)
	}
	return map[string]any{"$ref": "#/$defs/" + p.names[n]}
}

func (p *printer) keywords(n *node) map[string]any {
	schema := p.constraints(n)
	for key, sub := range map[string]*node{
		"not": n.not, "if": n.condition, "then": n.then, "else": n.otherwise, "items": n.rest, "contains": n.contains,
		"additionalProperties": n.additional, "propertyNames": n.propertyNames,
		"unevaluatedProperties": n.unevaluatedProperties, "unevaluatedItems": n.unevaluatedItems,
	} {
		if sub != nil {
			schema[key] = p.print(sub)
		}
	}
	union := "anyOf"
	if n.exclusive {
		union = "oneOf"
	}
	for key, nodes := range map[string][]*node{"allOf": n.all, union: n.alternatives, "prefixItems": n.prefix} {
		for _, sub := range nodes {
			list, _ := schema[key].([]any)
			schema[key] = append(list, p.print(sub))
		}
	}
	patterns := map[string]*node{}
	for _, property := range slices.Backward(n.patterns) { // a later one with the same pattern repeats a subschema that applies anyway
		patterns[p.pattern(property.pattern)] = property.schema
	}
	for key, nodes := range map[string]map[string]*node{
		"properties": n.properties, "patternProperties": patterns, "dependentSchemas": n.dependencies,
	} {
		members := map[string]any{}
		for name, sub := range nodes {
			members[name] = p.print(sub)
		}
		schema[key] = members
	}
	if n.oldContains {
		p.oldContains = append(p.oldContains, schema)
	}
	p.needsOldContains = p.needsOldContains || n.unevaluatedItems != nil && n.usesOldContains
	return schema
}

// hideOldContains negates contains twice, so that its matches stay unevaluated. That obscures its error, so it is done only if needed.
func (p *printer) hideOldContains() {
	if !p.needsOldContains {
		return
	}
	for _, schema := range p.oldContains {
		hidden := map[string]any{}
		for _, key := range []string{"contains", "minContains", "maxContains"} {
			if schema[key] != nil {
				hidden[key] = schema[key]
				delete(schema, key)
			}
		}
		all, _ := schema["allOf"].([]any)
		schema["allOf"] = append(all, map[string]any{"not": map[string]any{"not": hidden}})
		p.subschemas += 3
	}
}

// constraints returns the keywords that have no subschemas.
func (p *printer) constraints(n *node) map[string]any {
	number := func(b bound) json.Number { return json.Number(bound{value: b.value}.String()) }
	schema := map[string]any{"uniqueItems": n.unique, "required": asList(n.required)}
	if n.values != nil {
		schema["enum"] = slices.Collect(maps.Values(n.values.byKey))
	} else {
		schema["type"] = asList(strings.Split(n.types.String(), ", "))
	}
	for kind, b := range n.bounds {
		switch key := boundKinds[kind].keyword; {
		case b.value == nil:
		case b.exclusive:
			schema["exclusiveM"+key[1:]] = number(b)
		default:
			schema[key] = number(b)
		}
	}
	if n.multipleOf != nil {
		schema["multipleOf"] = number(bound{value: n.multipleOf})
	}
	if n.pattern != nil {
		schema["pattern"] = p.pattern(n.pattern)
	}
	if n.format != "" && n.format != "regex" {
		schema["format"] = n.format
	}
	if n.metaschema != "" {
		schema["$ref"] = n.metaschema
	}
	if n.contains != nil {
		schema["minContains"] = number(countBound(&n.minContains))
	}
	if n.contains != nil && n.maxContains < math.MaxInt {
		schema["maxContains"] = number(countBound(&n.maxContains))
	}
	return schema
}

func (p *printer) pattern(pattern *pattern) string {
	p.patterns[pattern.text] = pattern
	return pattern.text
}

func asList(texts []string) (list []any) {
	for _, text := range texts {
		list = append(list, text)
	}
	return list
}
