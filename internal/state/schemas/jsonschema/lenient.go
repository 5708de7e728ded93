package jsonschema

import (
	"fmt"
	"slices"
	"strings"
)

// The keywords whose values are subschemas or lists of them, and those whose members are.
var (
	subschemaKeywords = []string{
		"allOf", "anyOf", "oneOf", "not", "if", "then", "else", "items", "prefixItems", "additionalItems", "unevaluatedItems", "contains",
		"additionalProperties", "unevaluatedProperties", "propertyNames", "contentSchema",
	}
	namedSubschemaKeywords = []string{"properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas"}
)

// relaxer changes what the library refuses in a document, although other registries accept it and its meaning is clear.
type relaxer struct {
	uses map[string]int // of each id, as an absolute URL
}

// relax requires a schema that is within the limits. base is the URL against which its id resolves.
func (r *relaxer) relax(schema any, base string) {
	if list, ok := schema.([]any); ok {
		for _, item := range list {
			r.relax(item, base)
		}
	}
	object, ok := schema.(map[string]any)
	if !ok {
		return
	}
	if draft, ok := object["$schema"].(string); ok && !knownDraft.MatchString(draft) { // an organization's own metaschema
		delete(object, "$schema")
	}
	base = r.separateID(object, base)
	for _, key := range sortedKeys(object) {
		if slices.Contains(subschemaKeywords, key) {
			r.relax(object[key], base)
		}
		if members, ok := object[key].(map[string]any); ok && slices.Contains(namedSubschemaKeywords, key) {
			for _, name := range sortedKeys(members) {
				r.relax(members[name], base)
			}
		}
	}
}

// separateID gives a fragment that is inlined repeatedly an id of its own, and returns the base of its subschemas. The id differs only in
// its query, so relative references keep their targets, and the original id names the first copy.
func (r *relaxer) separateID(object map[string]any, base string) string {
	id := idOf(object)
	if _, isReference := object["$ref"]; id == "" || isReference { // up to draft 7, the siblings of $ref are ignored
		return base
	}
	key := "id"
	if _, ok := object["$id"].(string); ok {
		key = "$id"
	}
	absolute := resolve(base, id)
	r.uses[absolute]++
	isAnchor, copies := strings.HasPrefix(id, "#"), r.uses[absolute]
	switch {
	case isAnchor && copies > 1:
		delete(object, key)
		return base
	case isAnchor:
		return base
	case copies > 1:
		path, _, _ := strings.Cut(id, "#")
		object[key] = fmt.Sprintf("%s?copy=%d", path, copies)
	}
	return resolve(base, idOf(object))
}
