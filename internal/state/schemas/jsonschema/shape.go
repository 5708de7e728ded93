package jsonschema

import (
	"encoding/binary"
	"slices"
)

// shape is a set of values that a writer may produce: those of its types that all its parts accept. Ignoring a constraint of a shape can
// only make a verdict stricter.
type shape struct {
	types   typeSet
	parts   []*node
	choices []choice
}

// choice restricts a part to one of its alternatives or values.
type choice struct {
	part  *node
	index int
}

// flatten returns parts with further nodes, and with everything in their field all.
func flatten(parts []*node, nodes ...*node) []*node {
	seen := map[*node]bool{nil: true}
	for _, p := range parts {
		seen[p] = true
	}
	parts, nodes = slices.Clip(parts), slices.Clip(nodes)
	for i := 0; i < len(nodes); i++ {
		if n := nodes[i]; !seen[n] {
			seen[n], parts, nodes = true, append(parts, n), append(nodes, n.all...)
		}
	}
	return parts
}

func (c *checker) shapeOf(nodes ...*node) shape { return c.narrow(shape{types: anyType}, nodes...) }

// narrow returns the values of w that the nodes accept.
func (c *checker) narrow(w shape, nodes ...*node) shape {
	if c.exhausted() {
		return shape{}
	}
	w.parts = flatten(w.parts, nodes...)
	for _, p := range w.parts {
		c.steps += 1 + len(p.all)
		w.types &= p.types
	}
	return w
}

func (w shape) only(types typeSet) shape {
	w.types &= types
	return w
}

// keyOf identifies a comparison.
func (c *checker) keyOf(r *node, w shape) comparison {
	key := binary.AppendUvarint([]byte{byte(w.types)}, uint64(len(w.parts)))
	for _, p := range w.parts {
		if c.ids[p] == 0 {
			c.ids[p] = uint64(len(c.ids) + 1)
		}
		key = binary.AppendUvarint(key, c.ids[p])
	}
	for _, chosen := range w.choices {
		key = binary.AppendUvarint(binary.AppendUvarint(key, c.ids[chosen.part]), uint64(chosen.index))
	}
	return comparison{r, string(key)}
}

// anyPart reports whether a part of w satisfies f.
func (c *checker) anyPart(w shape, f func(*node) bool) bool {
	return c.spend(len(w.parts)) && slices.ContainsFunc(w.parts, f)
}

// collect returns one subschema of each part.
func (c *checker) collect(w shape, subschema func(*node) *node) (nodes []*node) {
	if c.spend(len(w.parts)) {
		for _, p := range w.parts {
			nodes = append(nodes, subschema(p))
		}
	}
	return nodes
}

// undecided returns a part with alternatives or values of which none is chosen, and their number. Choices follow the order of the parts.
func (w shape) undecided() (part *node, cases int) {
	first := 0
	if len(w.choices) > 0 {
		first = slices.Index(w.parts, w.choices[len(w.choices)-1].part) + 1
	}
	for _, p := range w.parts[first:] {
		if p.values != nil {
			return p, len(p.values.keys)
		} else if p.alternatives != nil {
			return p, len(p.alternatives)
		}
	}
	return nil, 0
}

func (c *checker) choose(w shape, chosen choice) shape {
	w.choices = append(slices.Clip(w.choices), chosen)
	values := chosen.part.values
	if values == nil {
		return c.narrow(w, chosen.part.alternatives[chosen.index])
	}
	if key := values.keys[chosen.index]; c.literals[chosen] == nil && c.spend(50+10*len(key)) {
		c.literals[chosen] = newLiteral(values.byKey[key])
	}
	return c.narrow(w, c.literals[chosen])
}

var nullAndBooleans = newEnum(nil, false, true).values

// valuesOf lists the values that w may have. It returns nil if they are not enumerated.
func (c *checker) valuesOf(w shape) *valueSet {
	var sets []*valueSet
	for _, p := range w.parts {
		if p.values != nil {
			sets = append(sets, p.values)
		}
	}
	if w.types&^(nullType|booleanType) == 0 {
		sets = append(sets, nullAndBooleans)
	}
	if len(sets) == 0 {
		return nil
	}
	candidates := *sets[0]
	for _, chosen := range w.choices {
		if values := chosen.part.values; values != nil {
			candidates = valueSet{values.keys[chosen.index:][:1], values.byKey}
		}
	}
	common := &valueSet{byKey: candidates.byKey}
	for _, key := range candidates.keys {
		if !c.spend(len(sets) * textCost(key)) {
			break
		}
		if typeOf(common.byKey[key])&w.types != 0 && !slices.ContainsFunc(sets, func(s *valueSet) bool { return !s.has(key) }) {
			common.keys = append(common.keys, key)
		}
	}
	return common
}

func (s *valueSet) has(key string) bool {
	_, found := slices.BinarySearch(s.keys, key)
	return found
}

// boundOf returns the strictest bound of a kind.
func (c *checker) boundOf(w shape, kind int) (b bound) {
	for _, p := range w.parts {
		if own := p.bounds[kind]; own.value != nil && c.spend(numberCost(own.value)) {
			b = stricter(b, own, kind)
		}
		if kind == maxItems && p.rest != nil && p.rest.types == 0 {
			b = stricter(b, countBound(new(len(p.prefix))), kind)
		}
	}
	if kind <= maximum && w.types&fractionType == 0 {
		return b.forIntegers(kind)
	}
	return b
}

// isEmpty reports whether w certainly has no value. It follows required properties, such as a discriminator, so many levels deep.
func (c *checker) isEmpty(w shape, levels int) bool {
	for kind := 0; kind < len(boundKinds); kind += 2 {
		if types := boundKinds[kind].types; w.types&types != 0 && isEmptyRange(c.boundOf(w, kind), c.boundOf(w, kind+1)) {
			w.types &^= types
		}
	}
	if w.types == 0 {
		return true
	} else if values := c.valuesOf(w); values != nil && len(values.keys) == 0 {
		return true
	}
	return levels > 0 && c.anyPart(w, func(p *node) bool {
		possible := func(alternative *node) bool { return !c.isEmpty(c.narrow(w, alternative), 0) }
		impossible := func(name string) bool { return c.isEmpty(c.propertyOf(w, name), levels-1) }
		chosen := c.spend(len(w.choices)) && slices.ContainsFunc(w.choices, func(chosen choice) bool { return chosen.part == p })
		return p.alternatives != nil && !chosen && !slices.ContainsFunc(p.alternatives, possible) ||
			w.types == objectType && slices.ContainsFunc(p.required, impossible)
	})
}

// disjoint reports whether n certainly accepts no value of w.
func (c *checker) disjoint(n *node, w shape) bool { return c.isEmpty(c.narrow(w, n), 2) }
