package jsonschema

import "math"

func (c *checker) compareArray(r *node, w shape) (found []Violation) {
	if w.types == 0 {
		return nil
	}
	longest, declared := c.boundOf(w, maxItems), 0
	hasAtMost := func(items int) bool { return longest.implies(countBound(&items), maxItems) }
	for _, p := range w.parts {
		declared = max(declared, len(p.prefix))
	}
	// The last position stands for all that follow it.
	for i := 0; i <= max(declared, len(r.prefix)) && c.spend(2) && !hasAtMost(i); i++ {
		item, written := r.item(i), c.shapeOf(c.collect(w, func(p *node) *node { return p.item(i) })...)
		rejected := c.compare(item, written)
		switch {
		case len(rejected) == 0:
		case item.types == 0:
			rejected = c.violation(item.path, "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL", "the writer allows more items than the reader")
		case i < len(r.prefix) && len(written.parts) == 0:
			rejected = c.violation(item.path, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL", "the writer allows any value as item %d", i)
		}
		found = merge(found, rejected)
	}
	if r.unique && !hasAtMost(1) && !c.anyPart(w, func(p *node) bool { return p.unique }) {
		found = merge(found, c.violation(r.path, "UNIQUE_ITEMS_ADDED", "the reader requires unique items, but the writer does not"))
	}
	if r.contains != nil && !c.anyPart(w, func(p *node) bool { return c.impliesContains(r, p) }) {
		found = merge(found, c.violation(r.contains.path, "CONTAINS_CHANGED", "the writer does not guarantee the number of matching items"))
	}
	return found
}

func (c *checker) impliesContains(r, part *node) bool {
	if part.contains == nil || part.minContains < r.minContains || part.maxContains > r.maxContains {
		return false
	}
	return c.equal(r.contains, part.contains) || r.maxContains == math.MaxInt && c.accepts(r.contains, c.shapeOf(part.contains))
}
