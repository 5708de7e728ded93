package format

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// avroName allows the letters and digits of all scripts, as Java's parser does.
var avroName = regexp.MustCompile(`^[\pL_][\pL\p{Nd}_]*$`)

// validate checks a new schema, but not its references, which are stored schemas. It may keep the defects of the previous types.
func (s *avroSource) validate(previous []*AvroType) error {
	inherited := map[string]bool{}
	for _, defect := range checkNamesAndDefaults(previous) {
		inherited[defect.Error()] = !errors.Is(defect, errComplexDefaults)
	}
	for _, defect := range checkNamesAndDefaults(s.defined) {
		if !inherited[defect.Error()] {
			return defect
		}
	}
	return s.flaw
}

var errComplexDefaults = errors.New("its defaults are too complex to check")

// checkNamesAndDefaults returns the defects that do not affect the encoding.
func checkNamesAndDefaults(types []*AvroType) (defects []error) {
	report := func(format string, args ...any) { defects = append(defects, fmt.Errorf(format, args...)) }
	var defaults defaultChecker
	for _, t := range types {
		names := slices.Concat(strings.Split(t.Name, "."), slices.Sorted(maps.Keys(t.Symbols)))
		for _, f := range t.Fields {
			names = append(names, f.Name)
			if f.order != nil && f.order != "descending" && f.order != "ignore" {
				report("%s: invalid order %.100s", f.path, quoteJSON(f.order))
			}
			if !f.HasDefault || defaults.isValid(f.Type, f.Default) {
				continue
			}
			if defaults.steps > maxAvroSteps {
				return append(defects, errComplexDefaults)
			}
			report("%s: the default %.100s is not a value of its type, %v", f.path, quoteJSON(f.Default), f.Type)
		}
		for _, name := range names {
			if !avroName.MatchString(name) {
				report("%v: invalid name %.200q: use letters, digits and underscores, and no digit first", t, name)
			}
		}
		if t.defaultSymbol != nil && !t.hasSymbol(t.defaultSymbol) {
			report("%v: the default is not one of its symbols", t)
		}
	}
	return defects
}

func (t *AvroType) hasSymbol(value any) bool {
	symbol, isString := value.(string)
	_, found := t.Symbols[symbol]
	return isString && found
}

// defaultChecker counts its steps, because nested unions of records take exponential time.
type defaultChecker struct{ steps int }

func (c *defaultChecker) isValid(t *AvroType, value any) bool {
	if c.steps += 1 + len(t.Fields); c.steps > maxAvroSteps {
		return false
	}
	if t.Kind == "union" {
		return slices.ContainsFunc(t.Branches, func(branch *AvroType) bool { return c.isValid(branch, value) })
	}
	isFloat := t.Kind == "float" || t.Kind == "double"
	isInvalidElement := func(element any) bool { return !c.isValid(t.Element, element) }
	switch value := value.(type) {
	case bool:
		return t.Kind == "boolean"
	case json.Number:
		c.steps += len(value)
		n, err := strconv.ParseInt(value.String(), 10, 64)
		return isFloat || err == nil && (t.Kind == "long" || t.Kind == "int" && n == int64(int32(n)))
	case string:
		if c.steps += len(value); isFloat { // as in "NaN"
			_, err := strconv.ParseFloat(value, 64)
			return err == nil
		}
		return t.Kind == "string" || t.Kind == "bytes" || t.Kind == "fixed" || t.Kind == "enum" // Java does not check the content
	case []any:
		return t.Kind == "array" && !slices.ContainsFunc(value, isInvalidElement)
	case map[string]any:
		if t.Kind == "map" {
			c.steps += costlyStep * len(value)
			return !slices.ContainsFunc(slices.Sorted(maps.Keys(value)), func(key string) bool { return isInvalidElement(value[key]) })
		}
		return t.Kind == "record" && !slices.ContainsFunc(t.Fields, func(f *AvroField) bool {
			c.steps += len(f.Name)
			if member, present := value[f.Name]; present {
				return !c.isValid(f.Type, member)
			}
			return !f.HasDefault
		})
	}
	return t.Kind == "null"
}
