package jsonschema

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"slices"
)

// Violation is a reason why a reader may reject a writer's data. Path is a JSON pointer into the reader's schema, which begins with the
// name of a reference if it points into one.
type Violation struct{ Path, Rule, Reason string }

// Check returns nothing if the reader can read the writer's data, and otherwise the first violations.
func Check(reader, writer *Schema) []Violation {
	if reader.identity == writer.identity && maps.Equal(reader.references, writer.references) {
		return nil
	}
	if err := cmp.Or(reader.unusable, writer.unusable); err != nil {
		return []Violation{{"#", "UNSUPPORTED_CHANGE", "the schemas cannot be compared: " + err.Error()}}
	}
	c := &checker{ids: map[*node]uint64{}, literals: map[choice]*node{}, twins: map[[2]*node]int{}}
	found := c.compare(reader.root, c.shapeOf(writer.root))
	if c.exhausted() {
		return []Violation{{"#", "TOO_COMPLEX", "the schemas are too complex to compare"}}
	}
	return found
}

// checker is the state of one check. In its methods, r is a subschema of the reader, and w what the writer may put in its place. Once it
// is exhausted, they return early with meaningless results.
type checker struct {
	steps, depth int
	comparisons  memo[comparison]
	equalities   memo[[2]*node]
	ids          map[*node]uint64
	literals     map[choice]*node
	twins        map[[2]*node]int
}

type comparison struct {
	reader *node
	writer string
}

func (c *checker) exhausted() bool { return c.steps > maxSteps }

func (c *checker) spend(steps int) bool {
	c.steps += steps
	return !c.exhausted()
}

func textCost(text string) int { return 1 + len(text)/32 }

func numberCost(n *big.Rat) int { return 2 + (n.Num().BitLen()+n.Denom().BitLen())/8 }

// recurse runs f unless that exceeds a limit.
func (c *checker) recurse(f func() []Violation) []Violation {
	if c.depth == maxRecursion {
		c.spend(maxSteps)
	}
	if !c.spend(10) {
		return nil
	}
	c.depth++
	defer func() { c.depth-- }()
	return f()
}

func (c *checker) violation(path, rule, format string, args ...any) []Violation {
	if !c.spend(10) {
		return nil
	}
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			args[i] = abbreviate(text)
		}
	}
	return []Violation{{path, rule, fmt.Sprintf(format, args...)}}
}

// merge returns the first distinct violations. It modifies no argument, since those may be cached.
func merge(found []Violation, more ...[]Violation) []Violation {
	found = slices.Clip(found)
	for _, list := range more {
		for _, v := range list {
			if len(found) < maxViolations && !slices.Contains(found, v) {
				found = append(found, v)
			}
		}
	}
	return found
}

// equal reports whether two subschemas differ only in annotations. The nodes of literals have no signature, and equal nothing.
func (c *checker) equal(a, b *node) bool {
	if a == nil || b == nil || a == b {
		return a == b
	}
	if !c.spend(1) || a.signature != b.signature || !a.isSigned() {
		return false
	}
	if a.hasDigest() || b.hasDigest() {
		return a.digest == b.digest
	}
	return nil == c.equalities.get([2]*node{a, b}, func() []Violation {
		return c.recurse(func() []Violation {
			if slices.EqualFunc(a.children, b.children, c.equal) {
				return nil
			}
			return []Violation{{}}
		})
	})
}

func (c *checker) accepts(r *node, w shape) bool { return len(c.compare(r, w)) == 0 }

func (c *checker) compare(r *node, w shape) []Violation {
	if r == nil || w.types == 0 || c.anyPart(w, func(p *node) bool { return c.equal(r, p) }) || c.exhausted() {
		return nil
	}
	return c.comparisons.get(c.keyOf(r, w), func() []Violation {
		found := c.compareCases(r, w)
		for _, sub := range r.all {
			found = merge(found, c.recurse(func() []Violation { return c.compare(sub, w) }))
		}
		return found
	})
}

// compareCases splits the writer's unions and enums only as far as needed, because their combinations are exponential.
func (c *checker) compareCases(r *node, w shape) []Violation {
	return c.recurse(func() []Violation {
		if w.types == 0 {
			return nil
		}
		found := c.compareKeywords(r, w)
		if len(found) == 0 || c.isEmpty(w, 0) {
			return nil
		}
		part, cases := w.undecided()
		for i := range cases {
			if found = c.compareCases(r, c.choose(w, choice{part, i})); len(found) > 0 || c.exhausted() {
				break
			}
		}
		return found
	})
}

// compareKeywords checks all constraints of r but those in r.all.
func (c *checker) compareKeywords(r *node, w shape) []Violation {
	switch {
	case !c.spend(len(w.parts) + len(r.children)):
		return nil
	case r.metaschema != "":
		return c.violation(r.path, "UNSUPPORTED_CHANGE", "the reader requires the metaschema %s, but the writer does not", r.metaschema)
	case r.values != nil:
		return c.compareEnum(r, w)
	case r.alternatives != nil:
		return c.compareUnion(r, w)
	case w.types&r.types == 0 && r.types != 0:
		return c.violation(r.path, "TYPE_CHANGED", "the reader expects %v, but the writer has %v", r.types, w.types)
	case w.types&^r.types != 0:
		return c.violation(r.path, "TYPE_NARROWED", "the writer allows %v, which the reader does not", w.types&^r.types)
	}
	return merge(c.compareBounds(r, w), c.compareMultiple(r, w.only(numberType)), c.compareString(r, w.only(stringType)),
		c.compareObject(r, w.only(objectType)), c.compareArray(r, w.only(arrayType)), c.compareNot(r, w), c.compareConditional(r, w),
		c.compareUnevaluated(r, w))
}
