package jsonschema

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The limits of a schema with its references. Each subschema stores its path, and exponents are expanded.
const (
	maxDepth       = 100
	maxSubschemas  = 50_000
	maxValues      = 200_000
	maxIDBytes     = 2_000
	maxPathBytes   = 32 << 20
	maxDigits      = 400
	maxPatternSize = 500_000 // in instructions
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

// size adds up the documents of a schema.
type size struct{ values, pathBytes int }

func (s *size) add(pathBytes int) error {
	s.values++
	s.pathBytes += pathBytes
	switch {
	case s.values > maxValues:
		return fmt.Errorf("the schema has more than %d JSON values", maxValues)
	case s.pathBytes > maxPathBytes:
		return fmt.Errorf("the paths of the schema's values have more than %d bytes in total", maxPathBytes)
	}
	return nil
}
