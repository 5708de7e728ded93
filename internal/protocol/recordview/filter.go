package recordview

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// Limits of a filter, which bound the work per record.
const (
	maxConditions = 16
	maxPathDepth  = 16
)

// Filter selects the records that meet all its conditions. The zero value selects all.
type Filter struct {
	// AlsoHex lets keys and header values also match their hexadecimal digits; see [ParseHex].
	AlsoHex bool

	conditions []func(*Record) bool
}

// Empty reports whether the filter has no condition.
func (f *Filter) Empty() bool { return len(f.conditions) == 0 }

// Match reports whether a record meets all conditions.
func (f *Filter) Match(r *Record) bool {
	for _, meets := range f.conditions {
		if !meets(r) {
			return false
		}
	}
	return true
}

func (f *Filter) add(condition func(*Record) bool) error {
	if len(f.conditions) == maxConditions {
		return fmt.Errorf("a search can have at most %d filters", maxConditions)
	}
	f.conditions = append(f.conditions, condition)
	return nil
}

// AddKey requires the key's bytes or its decoded text to equal want. A key that decodes to a JSON string also equals its content.
func (f *Filter) AddKey(want string) error {
	equals := f.comparison(want)
	return f.add(func(r *Record) bool {
		return equals(&r.KeyField) || r.KeyField.HasSchema() && r.KeyField.Format != Bytes && jsonEquals(r.KeyField.Text, want)
	})
}

// AddHeader requires a header, given as NAME or NAME=VALUE.
func (f *Filter) AddHeader(spec string) error {
	name, want, compare := strings.Cut(spec, "=")
	if name == "" {
		return fmt.Errorf("expected NAME or NAME=VALUE, got %q", spec)
	}
	equals := f.comparison(want)
	return f.add(func(r *Record) bool {
		for h := range r.Headers {
			if string(h.Name) == name {
				if value := HeaderField(h); !compare || equals(&value) {
					return true
				}
			}
		}
		return false
	})
}

// AddField requires a field of the value's JSON, given as PATH or PATH=VALUE. A path looks like items[0].sku; a name that contains
// a dot, bracket or equals sign is written as ["a.b"].
func (f *Filter) AddField(spec string) error {
	path, rest, err := parsePath(spec)
	if err != nil {
		return fmt.Errorf("expected PATH or PATH=VALUE, such as items[0].sku=tea, got %q: %w", spec, err)
	}
	want, compare := strings.CutPrefix(rest, "=")
	return f.add(func(r *Record) bool {
		value := r.ValueField.at(path)
		return value != nil && (!compare || jsonEquals(value, want))
	})
}

// comparison returns the test of a key or header value for equality with want.
func (f *Filter) comparison(want string) func(*Field) bool {
	data, explicit := ParseHex(want)
	return func(field *Field) bool {
		return field.equals(want) || f.AlsoHex && data != nil && (explicit || field.Format == Bytes) && bytes.Equal(field.Data, data)
	}
}

var hexDigits = regexp.MustCompile(`^(?i)\s*(0x|hex:)?\s*((?:[0-9a-f]{2}\s*)+)$`)

// ParseHex returns the bytes that a text such as "0a 0b" spells, or nil. Without the explicit prefix "hex:" or "0x", the digits stand only
// for data that is not text.
func ParseHex(text string) (data []byte, explicit bool) {
	m := hexDigits.FindStringSubmatch(text)
	if m == nil {
		return nil, false
	}
	data, _ = hex.DecodeString(strings.Join(strings.Fields(m[2]), "")) // the pattern has checked it
	return data, m[1] != ""
}

func (f *Field) equals(want string) bool {
	return f.Data != nil && (string(f.Data) == want || f.Format != Bytes && string(f.Text) == want)
}

var pathStep = regexp.MustCompile(`^(?:\.?([^.\[\]=]+)|\.?\[(\d+)\]|\.?\["([^"]*)"\])`)

// parsePath returns the names and indexes of a path, and what follows it: nothing, or an equals sign and a value.
func parsePath(spec string) (path []string, rest string, err error) {
	if rest = spec; strings.HasPrefix(rest, "$.") || strings.HasPrefix(rest, "$[") {
		rest = rest[1:]
	}
	for len(path) == 0 || rest != "" && rest[0] != '=' {
		m := pathStep.FindStringSubmatch(rest)
		switch {
		case m == nil:
			return nil, "", errors.New("a name or an index is missing")
		case len(path) == maxPathDepth:
			return nil, "", fmt.Errorf("a path can have at most %d parts", maxPathDepth)
		}
		path, rest = append(path, strings.TrimSpace(m[1])+m[2]+m[3]), rest[len(m[0]):]
	}
	return path, rest, nil
}

// at returns the value at a path of the field's JSON, or nil.
func (f *Field) at(path []string) []byte {
	if f.Format == Bytes || f.Format == Text {
		return nil
	}
	return lookUp(f.Text, path)
}

// lookUp returns the value at a path of valid JSON, or nil. It holds one child in memory at a time.
func lookUp(document []byte, path []string) []byte {
	for _, step := range path {
		d := json.NewDecoder(bytes.NewReader(document))
		start, _ := d.Token()
		if start != json.Delim('{') && start != json.Delim('[') {
			return nil
		}
		var child json.RawMessage
		for i, found := 0, false; !found; i++ {
			if !d.More() {
				return nil
			}
			var name json.Token = strconv.Itoa(i)
			if start == json.Delim('{') {
				name, _ = d.Token()
			}
			if d.Decode(&child) != nil {
				return nil
			}
			found = name == step
		}
		document = child
	}
	return document
}

// jsonEquals compares a JSON value with its text, or a string with its content. 12.50 equals 12.5, but long integers are not rounded.
func jsonEquals(value []byte, want string) bool {
	if string(value) == want {
		return true
	}
	if bytes.HasPrefix(value, []byte(`"`)) {
		var content string
		return json.Unmarshal(value, &content) == nil && content == want
	}
	a, errA := strconv.ParseFloat(string(value), 64)
	b, errB := strconv.ParseFloat(want, 64)
	return errA == nil && errB == nil && a == b && math.Abs(a) < 1<<53
}
