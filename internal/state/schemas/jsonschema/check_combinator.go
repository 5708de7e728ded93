package jsonschema

import "slices"

// compareUnion requires an alternative for each of the writer's types.
func (c *checker) compareUnion(r *node, w shape) []Violation {
	for t := nullType; t <= objectType; t <<= 1 {
		if w.types&t == 0 || c.isEmpty(w.only(t), 0) {
			continue
		}
		match, found := c.findAlternative(r, w.only(t))
		if match != nil && r.exclusive {
			found = c.compareOverlap(r, match, w.only(t))
		}
		if len(found) > 0 {
			return found
		}
	}
	return nil
}

// findAlternative returns an alternative that accepts w, or else the violations of the closest one.
func (c *checker) findAlternative(r *node, w shape) (match *node, closest []Violation) {
	for _, chosen := range w.choices {
		if written := chosen.part.alternatives; written != nil {
			if i := c.twinOf(written[chosen.index], r); i >= 0 {
				return r.alternatives[i], nil
			}
		}
	}
	candidates := slices.DeleteFunc(slices.Clone(r.alternatives), func(a *node) bool { return c.narrow(w, a).types == 0 })
	if len(candidates) > 1 {
		candidates = slices.DeleteFunc(candidates, func(a *node) bool { return c.isEmpty(c.narrow(w, a), 1) && !c.hasChosen(w, r, a) })
	}
	for _, candidate := range candidates {
		found := c.compare(candidate, w)
		if len(found) == 0 {
			return candidate, nil
		} else if closest == nil || len(found) < len(closest) {
			closest = found
		}
	}
	if closest != nil {
		return nil, closest
	}
	written := w.types.String()
	for _, p := range w.parts {
		if p.path != "" {
			written = w.types.String() + " at " + p.path
		}
	}
	return nil, c.violation(r.path, "UNION_NARROWED", "no alternative of the reader accepts the writer's %s", written)
}

// hasChosen reports whether the writer has chosen the alternative at the same position, in a union of the same length.
func (c *checker) hasChosen(w shape, r, alternative *node) bool {
	return c.spend(len(w.choices)) && slices.ContainsFunc(w.choices, func(chosen choice) bool {
		return len(chosen.part.alternatives) == len(r.alternatives) && r.alternatives[chosen.index] == alternative
	})
}

// twinOf returns the index of a union's alternative that equals n, or -1.
func (c *checker) twinOf(n, union *node) int {
	i, known := c.twins[[2]*node{n, union}]
	if !c.spend(1) {
		return -1
	} else if !known {
		i = slices.IndexFunc(union.alternatives, func(a *node) bool { return c.equal(n, a) })
		c.twins[[2]*node{n, union}] = i
	}
	return i
}

// compareOverlap checks that no second alternative of a oneOf accepts a value of w. For objects, it must only not accept all of them.
func (c *checker) compareOverlap(r, match *node, w shape) []Violation {
	for _, other := range r.alternatives {
		excludesTwin := func(chosen choice) bool {
			i := c.twinOf(other, chosen.part)
			return chosen.part.exclusive && i >= 0 && i != chosen.index
		}
		if other == match || slices.ContainsFunc(w.choices, excludesTwin) || c.disjoint(other, w) {
			continue
		}
		if w.types != objectType || c.accepts(other, w) {
			return c.violation(other.path, "ONE_OF_OVERLAPS",
				"the writer's %v may match both this alternative and %s; use anyOf", w.types, match.path)
		}
	}
	return nil
}

func (c *checker) compareNot(r *node, w shape) []Violation {
	excludes := func(p *node) bool { return p.not != nil && c.accepts(p.not, c.shapeOf(r.not).only(w.types)) }
	if r.not == nil || c.anyPart(w, excludes) || c.disjoint(r.not, w) {
		return nil
	}
	return c.violation(r.not.path, "NOT_EXTENDED", "the reader excludes values that the writer may allow")
}

// compareConditional checks each branch with what the writer guarantees under the same condition.
func (c *checker) compareConditional(r *node, w shape) (found []Violation) {
	if r.condition == nil {
		return nil
	}
	then, otherwise := c.narrow(w, r.condition), w
	for _, p := range w.parts {
		if c.equal(r.condition, p.condition) {
			then, otherwise = c.narrow(then, p.then), c.narrow(otherwise, p.otherwise)
		}
	}
	if !c.disjoint(r.condition, w) {
		found = c.compare(r.then, then)
	}
	return merge(found, c.compare(r.otherwise, otherwise))
}

func (c *checker) compareUnevaluated(r *node, w shape) []Violation {
	unevaluated := r.unevaluatedProperties
	if w.types&objectType == 0 || c.accepts(unevaluated, c.shapeOf()) {
		if unevaluated = r.unevaluatedItems; w.types&arrayType == 0 || c.accepts(unevaluated, c.shapeOf()) {
			return nil
		}
	}
	if c.anyPart(w, func(p *node) bool { return c.equal(r, p) }) {
		return nil
	}
	return c.violation(unevaluated.path, "UNSUPPORTED_CHANGE",
		"a schema that combines this keyword with anyOf, oneOf, if, contains or dependencies can only be compared with an equal one")
}
