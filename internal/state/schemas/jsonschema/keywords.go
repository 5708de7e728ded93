package jsonschema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"
)

// keywords reads the constraints of a subschema. It reports a malformed one as a defect, and treats it as absent.
type keywords struct {
	element

	c *converter
}

func (k keywords) draft() int { return k.resource.draft }

func (k keywords) malformed(key, want string) {
	k.c.addDefect(k.element, "/"+key, want)
}

// keyword returns a value of the given type.
func keyword[T any](k keywords, key, want string) (value T, ok bool) {
	given, present := k.object()[key]
	value, ok = given.(T)
	if present && !ok {
		k.malformed(key, want)
	}
	return value, ok
}

func (k keywords) number(key string) *big.Rat {
	if number, ok := keyword[json.Number](k, key, "a number"); ok {
		return rational(number)
	}
	return nil
}

func (k keywords) count(key string) bound {
	n := k.number(key)
	if n != nil && !n.IsInt() {
		k.malformed(key, "an integer")
		return bound{}
	}
	return bound{value: n}
}

func (k keywords) countOr(key string, absent int) int {
	n := k.count(key).value
	if n == nil {
		return absent
	}
	value, _ := n.Float64()
	return int(max(-1, min(value, math.MaxInt32)))
}

// limit reads a minimum or a maximum. Its exclusive form is a flag in draft 4, and a number in later drafts.
func (k keywords) limit(key, exclusiveKey string, kind int) bound {
	if exclusive, isFlag := k.object()[exclusiveKey].(bool); isFlag {
		value := k.number(key)
		return bound{value, exclusive && value != nil}
	}
	return stricter(bound{k.number(key), false}, bound{k.number(exclusiveKey), true}, kind)
}

// names returns a set of strings in order.
func (k keywords) names(key string) (names []string) {
	items, _ := keyword[[]any](k, key, "an array of strings")
	for _, item := range items {
		if name, ok := item.(string); ok {
			names = append(names, name)
		} else {
			k.malformed(key, "an array of strings")
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (k keywords) types() (types typeSet) {
	names := []string{k.text("type")}
	if _, isName := k.object()["type"].(string); !isName {
		names = k.names("type")
	}
	for _, name := range names {
		if typesByName[name] == 0 {
			k.malformed("type", "one of "+strings.Join(sortedKeys(typesByName), ", "))
		}
		types |= typesByName[name]
	}
	return cmp.Or(types, anyType)
}

func (k keywords) pattern(text string) *pattern {
	p, err := k.c.patterns.compile(text)
	if err != nil {
		k.c.fail(fmt.Errorf("%s: %s", k.path(), abbreviate(err.Error())))
		return &pattern{text: text}
	}
	return p
}

func (k keywords) subschema(key string) *node {
	if p, present := k.child(key); present {
		return k.c.convert(p)
	}
	return nil
}

func (k keywords) subschemas(key string) (nodes []*node) {
	if _, ok := keyword[[]any](k, key, "an array of schemas"); ok {
		list, _ := k.child(key)
		for _, p := range list.children() {
			nodes = append(nodes, k.c.convert(p))
		}
	}
	return nodes
}

// members returns an object whose keys are names, in order.
func (k keywords) members(key string) (members keywords, names []string) {
	object, _ := keyword[map[string]any](k, key, "an object")
	p, _ := k.child(key)
	return keywords{p, k.c}, sortedKeys(object)
}

// target returns the subschema that a keyword such as $ref names.
func (k keywords) target(key string) *node {
	reference, ok := keyword[string](k, key, "a string")
	if !ok {
		return nil
	}
	p, err := k.c.resolver.target(k.element, reference)
	if location, fragment, _ := strings.Cut(reference, "#"); errors.Is(err, errNoReference) && metaschema.MatchString(location) {
		return k.c.add(k.path(), &node{types: anyType, metaschema: location + "#" + fragment})
	}
	if err != nil {
		k.c.fail(err)
		return nil
	}
	return k.c.convert(p)
}
