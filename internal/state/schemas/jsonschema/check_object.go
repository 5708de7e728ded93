package jsonschema

import "slices"

func (c *checker) compareObject(r *node, w shape) (found []Violation) {
	if w.types == 0 {
		return nil
	}
	for _, name := range sortedKeys(r.properties) {
		found = merge(found, c.compareProperty(r.properties[name], w, name))
	}
	for _, name := range r.required {
		if property := r.properties[name]; !c.spend(textCost(name)) || property != nil && property.hasDefault {
			continue
		}
		if !c.anyPart(w, func(p *node) bool { return p.requires(name) }) {
			found = merge(found, c.violation(r.pathOf("properties", name), "REQUIRED_PROPERTY_ADDED",
				"the reader requires %q and has no default for it, but the writer may omit it", name))
		}
	}
	for _, p := range r.patterns {
		found = merge(found, c.comparePatternProperty(p, w))
	}
	for _, name := range sortedKeys(r.dependencies) {
		if c.propertyOf(w, name).types != 0 {
			present := c.narrow(w, c.collect(w, func(p *node) *node { return p.dependencies[name] })...)
			found = merge(found, c.compare(r.dependencies[name], present))
		}
	}
	names := c.shapeOf(c.collect(w, func(p *node) *node { return p.propertyNames })...).only(stringType)
	return merge(found, c.compareAdditional(r, w), c.compare(r.propertyNames, names))
}

// propertyOf returns the values that a property may have.
func (c *checker) propertyOf(w shape, name string) shape {
	var nodes []*node
	for _, part := range w.parts {
		if !c.spend(textCost(name)) {
			break
		}
		property, covered := part.properties[name]
		nodes = append(nodes, property)
		for _, p := range part.patterns {
			if c.mayMatch(p.pattern, name) {
				if covered = true; p.pattern.re != nil {
					nodes = append(nodes, p.schema)
				}
			}
		}
		if !covered {
			nodes = append(nodes, part.additional)
		}
	}
	return c.shapeOf(nodes...)
}

func (c *checker) declaredNames(w shape) (names []string) {
	for _, p := range w.parts {
		for name := range p.properties {
			if !c.spend(2 * textCost(name)) {
				return nil
			}
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (c *checker) compareProperty(r *node, w shape, name string) []Violation {
	written := c.propertyOf(w, name)
	found := c.compare(r, written)
	if len(found) == 0 || c.anyPart(w, func(p *node) bool { return p.properties[name] != nil }) {
		return found
	}
	if written.types == anyType && len(written.parts) <= 1 {
		return c.violation(r.path, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
			`the writer does not declare %q and lacks "additionalProperties": false, so its data may have any value there`, name)
	}
	return c.violation(r.path, "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
		"the writer allows %q as an additional or pattern property: %s", name, found[0].Reason)
}

// schemaOfPattern returns nil if a node does not have the pattern in its patternProperties.
func (c *checker) schemaOfPattern(n *node, wanted *pattern) *node {
	for _, p := range n.patterns {
		if c.samePattern(p.pattern, wanted) || c.exhausted() {
			return p.schema
		}
	}
	return nil
}

func (c *checker) comparePatternProperty(r patternProperty, w shape) (found []Violation) {
	written := c.shapeOf(c.collect(w, func(p *node) *node { return c.schemaOfPattern(p, r.pattern) })...)
	if len(written.parts) > 0 || c.exhausted() {
		return c.compare(r.schema, written)
	}
	for _, name := range c.declaredNames(w) {
		if c.mayMatch(r.pattern, name) {
			found = merge(found, c.compare(r.schema, c.propertyOf(w, name)))
		}
	}
	return merge(found, c.compareUndeclared(r.schema, w, r.pattern.mayOverlap))
}

func (c *checker) compareAdditional(r *node, w shape) (found []Violation) {
	if r.additional == nil {
		return nil
	}
	closed := r.additional.types == 0
	for _, name := range c.declaredNames(w) {
		matches := func(p patternProperty) bool { return c.mustMatch(p.pattern, name) || c.exhausted() }
		if r.properties[name] != nil || slices.ContainsFunc(r.patterns, matches) {
			continue
		}
		if rejected := c.compare(r.additional, c.propertyOf(w, name)); len(rejected) > 0 && closed {
			found = merge(found, c.violation(r.pathOf("properties", name), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
				"the writer has the property %q, but the reader lacks it and allows no additional properties", name))
		} else if len(rejected) > 0 {
			found = merge(found, c.violation(r.pathOf("properties", name), "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
				"the reader treats %q as an additional property: %s", name, rejected[0].Reason))
		}
	}
	rejected := c.compareUndeclared(r.additional, w, func(p *pattern) bool { return c.schemaOfPattern(r, p) == nil })
	if len(rejected) > 0 && closed {
		rejected = c.violation(r.additional.path, "ADDITIONAL_PROPERTIES_REMOVED",
			"the writer allows additional or pattern properties that the reader does not")
	}
	return merge(found, rejected)
}

// compareUndeclared checks the writer's additional properties, and those of its patterns that are relevant. Every part of the writer
// restricts them, so one compatible part is enough.
func (c *checker) compareUndeclared(r *node, w shape, relevant func(*pattern) bool) []Violation {
	found := c.compare(r, c.shapeOf())
	for _, part := range w.parts {
		if len(found) == 0 || part.additional == nil {
			continue
		}
		found = c.compare(r, c.shapeOf(part.additional))
		for _, p := range part.patterns {
			if relevant(p.pattern) {
				found = merge(found, c.compare(r, c.shapeOf(p.schema)))
			}
		}
	}
	return found
}
