package jsonschema

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The limits of a schema with its references. The library's time is quadratic in the subschemas and the URIs, it stores the path of each
// subschema, and it expands exponents.
const (
	maxDepth         = 100
	maxSubschemas    = 10_000
	maxValues        = 100_000
	maxComparedBytes = 2 << 20
	maxURIs          = 1_000
	maxURIBytes      = 2_000
	maxPathBytes     = 8 << 20
	maxDigits        = 400
	maxPatternSize   = 500_000 // in instructions
)

// The limits of one check.
const (
	maxSteps      = 5_000_000
	maxRecursion  = 2_000
	maxViolations = 20
)

// walk visits a JSON value and all values in it, each with its key and the length of its path. It enforces maxDepth and maxDigits.
func walk(value any, visit func(key string, value any, pathBytes int) error) error {
	var descend func(key string, value any, depth, pathBytes int) error
	descend = func(key string, value any, depth, pathBytes int) error {
		if depth > maxDepth {
			return fmt.Errorf("the JSON is nested more than %d levels deep", maxDepth)
		}
		switch value := value.(type) {
		case json.Number:
			_, exponent, _ := strings.Cut(strings.ToLower(string(value)), "e")
			if e, _ := strconv.Atoi(exponent); len(value) > maxDigits || e > maxDigits || e < -maxDigits { // an overflow saturates
				return fmt.Errorf("the number %s has more than %d digits", abbreviate(string(value)), maxDigits)
			}
		case []any:
			for _, item := range value {
				if err := descend(key, item, depth+1, pathBytes+2); err != nil {
					return err
				}
			}
		case map[string]any:
			for _, key := range sortedKeys(value) {
				if err := descend(key, value[key], depth+1, pathBytes+1+len(key)); err != nil {
					return err
				}
			}
		}
		return visit(key, value, pathBytes)
	}
	return descend("", value, 0, 0)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// size adds up the documents of a schema. A $ref can make a subschema of any value, so it does not distinguish keywords from data.
type size struct {
	values, subschemas, pathBytes, ids, comparedBytes int
	targets                                           map[string]bool
}

func (s *size) add(key string, value any, pathBytes int) error {
	s.values, s.pathBytes = s.values+1, s.pathBytes+pathBytes
	object, isObject := value.(map[string]any)
	if isObject {
		s.subschemas++
	}
	uri := ""
	switch key {
	case "$ref", "$dynamicRef", "$recursiveRef":
		uri, _ = value.(string)
		s.targets[uri] = true
	case "$id", "id":
		if uri, _ = value.(string); uri != "" && !strings.HasPrefix(uri, "#/") { // some generators label every subschema with its path
			s.ids++
		}
	case "enum", "required", "type":
		s.addSet(value)
	}
	if slices.Contains(subschemaKeywords, key) {
		s.addSubschema(value)
	}
	if key == "dependentRequired" || slices.Contains(namedSubschemaKeywords, key) {
		for _, entry := range object {
			s.addSubschema(entry)
			s.addSet(entry)
		}
	}
	switch {
	case len(uri) > maxURIBytes:
		return fmt.Errorf("a value of %s has more than %d bytes", key, maxURIBytes)
	case s.values > maxValues:
		return fmt.Errorf("the schema has more than %d JSON values", maxValues)
	case s.subschemas > maxSubschemas:
		return fmt.Errorf("the schema has more than %d objects and subschemas", maxSubschemas)
	case s.ids+len(s.targets) > maxURIs:
		return fmt.Errorf("the schema has more than %d ids and $ref targets", maxURIs)
	case s.pathBytes > maxPathBytes:
		return fmt.Errorf("the paths of the schema's values have more than %d bytes in total", maxPathBytes)
	case s.comparedBytes > maxComparedBytes:
		return fmt.Errorf("%s lists too many arrays or objects", key)
	}
	return nil
}

// addSubschema counts a value in the place of a subschema, which the library compiles whatever its type. Objects are counted already.
func (s *size) addSubschema(value any) {
	if _, isObject := value.(map[string]any); !isObject {
		s.subschemas++
	}
}

// addSet counts the search for duplicates in a list. The library's hashes of arrays and objects collide, so it may compare all pairs.
func (s *size) addSet(value any) {
	items, _ := value.([]any)
	count, bytes := 0, 0
	for _, item := range items {
		switch item.(type) {
		case []any, map[string]any:
			count, bytes = count+1, bytes+len(encode(item))
		}
	}
	s.comparedBytes += count * bytes
}
