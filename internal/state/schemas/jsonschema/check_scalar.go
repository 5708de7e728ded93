package jsonschema

import (
	"math/big"
	"slices"
)

func (c *checker) compareEnum(r *node, w shape) []Violation {
	values := c.valuesOf(w)
	if values == nil {
		return c.violation(r.path, "ENUM_ADDED", "the reader accepts only the values that it lists, but the writer allows others")
	}
	for _, key := range values.keys {
		if !r.values.has(key) && c.spend(len(key)) {
			return c.violation(r.path, "ENUM_NARROWED", "the reader lacks the writer's value %s", encode(values.byKey[key]))
		}
	}
	return nil
}

func (c *checker) compareBounds(r *node, w shape) (found []Violation) {
	for kind, k := range boundKinds {
		want := r.bounds[kind]
		if want.value == nil || w.types&k.types == 0 || !c.spend(numberCost(want.value)) {
			continue
		}
		trivial := kind != minimum && inward(kind) > 0 && want.value.Sign() == 0 // no size is negative
		if got := c.boundOf(w, kind); !trivial && !got.implies(want, kind) {
			found = merge(found, c.violation(r.path, k.rule, "the reader has the %s %v, but the writer has %v", k.keyword, want, got))
		}
	}
	return found
}

func (c *checker) compareMultiple(r *node, w shape) []Violation {
	if r.multipleOf == nil || w.types == 0 || !c.spend(numberCost(r.multipleOf)) {
		return nil
	}
	divides := func(n *big.Rat) bool {
		return n != nil && c.spend(numberCost(n)+numberCost(r.multipleOf)) && new(big.Rat).Quo(n, r.multipleOf).IsInt()
	}
	if w.types == integerType && divides(big.NewRat(1, 1)) || c.anyPart(w, func(p *node) bool { return divides(p.multipleOf) }) {
		return nil
	}
	return c.violation(r.path, "MULTIPLE_OF_CHANGED", "the writer allows numbers that are not multiples of %v", bound{value: r.multipleOf})
}

func (c *checker) compareString(r *node, w shape) []Violation {
	if w.types == 0 || r.pattern == nil || c.anyPart(w, func(p *node) bool { return c.samePattern(p.pattern, r.pattern) }) {
		return nil
	}
	if values := c.valuesOf(w); values != nil {
		if !slices.ContainsFunc(values.keys, func(key string) bool { return !c.mustMatch(r.pattern, values.byKey[key].(string)) }) {
			return nil
		}
	}
	return c.violation(r.path, "PATTERN_CHANGED", "the reader requires the pattern %q, but the writer does not", r.pattern.text)
}

func (c *checker) samePattern(a, b *pattern) bool {
	return a != nil && c.spend(textCost(a.text)) && a.text == b.text
}

func (c *checker) mayMatch(p *pattern, s string) bool {
	return c.spend(1+min(maxSteps, p.size*(1+len(s)/16))) && p.MatchString(s)
}

func (c *checker) mustMatch(p *pattern, s string) bool { return c.mayMatch(p, s) && p.re != nil }
