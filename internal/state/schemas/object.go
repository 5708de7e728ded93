package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// Object is a JSON object with sorted keys. The empty string stands for an absent object, which differs from an empty one.
type Object string

// MarshalJSON implements [json.Marshaler].
func (o Object) MarshalJSON() ([]byte, error) { return []byte(cmp.Or(o, "null")), nil }

// UnmarshalJSON implements [json.Unmarshaler].
func (o *Object) UnmarshalJSON(text []byte) error {
	value, err := format.DecodeJSON(string(text))
	switch members, isObject := value.(map[string]any); {
	case isObject:
		*o = Object(encode(members))
	case err == nil && value == nil:
		*o = ""
	default:
		return errors.New("metadata and ruleSet must be objects")
	}
	return nil
}

// emptied returns an empty object, unless this one is absent.
func (o Object) emptied() Object {
	if o == "" {
		return ""
	}
	return "{}"
}

// members returns a new map, which is nil for an absent object.
func (o Object) members() map[string]any {
	if o == "" {
		return nil
	}
	value, _ := format.DecodeJSON(string(o)) // it is valid
	return objectIn(value)
}

// pruned returns an object without the null and empty members in which clients differ. It is absent if no member remains.
func pruned(members map[string]any) Object {
	if prune(members) {
		return ""
	}
	return Object(encode(members))
}

// prune removes the empty members of all objects in a value, and reports whether the value is empty.
func prune(value any) (empty bool) {
	switch v := value.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, member any) bool { return prune(member) })
		return len(v) == 0
	case []any:
		for _, item := range v {
			prune(item)
		}
		return len(v) == 0
	}
	return value == nil
}

// merge combines objects of metadata or rules. A later object replaces the tags, properties and rules that have the same name.
func merge(layers ...Object) map[string]any {
	merged := map[string]any{}
	for _, layer := range layers {
		members := layer.members()
		prune(members)
		for name, value := range members {
			merged[name] = overlay(merged[name], value)
		}
	}
	return merged
}

func overlay(below, above any) any {
	if members := objectIn(below); members != nil && objectIn(above) != nil {
		maps.Copy(members, objectIn(above))
		return members
	}
	if listIn(below) == nil || listIn(above) == nil {
		return above
	}
	nameOf := func(item any) string { return fmt.Sprint(objectIn(item)["name"]) + textIn(item) }
	replaced := map[string]bool{}
	for _, item := range listIn(above) {
		replaced[nameOf(item)] = true
	}
	kept := slices.DeleteFunc(listIn(below), func(item any) bool { return replaced[nameOf(item)] })
	return append(kept, listIn(above)...)
}

// objectIn, listIn and textIn return a zero value for a value of another type.

func objectIn(value any) map[string]any {
	members, _ := value.(map[string]any)
	return members
}

func listIn(value any) []any {
	items, _ := value.([]any)
	return items
}

func textIn(value any) string {
	text, _ := value.(string)
	return text
}

// isText, isTextList and isObjectOf also accept null.

func isText(value any) bool {
	_, ok := value.(string)
	return ok || value == nil
}

func isTextList(value any) bool {
	items, ok := value.([]any)
	return value == nil || ok && !slices.ContainsFunc(items, func(item any) bool { return !isText(item) })
}

func isObjectOf(value any, valid func(any) bool) bool {
	members, ok := value.(map[string]any)
	for _, member := range members {
		ok = ok && valid(member)
	}
	return ok || value == nil
}
