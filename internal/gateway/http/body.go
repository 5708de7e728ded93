package http

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/jsonfield"
)

// maxWarnings bounds the Warning headers of one response.
const maxWarnings = 8

var knownFieldsOnly = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsonv2.RejectUnknownMembers(true))

// decode reads a JSON body, and warns of the fields that into does not have. Only a body with a fault needs more than one pass.
func (c *call) decode(b []byte, into any) {
	if jsonv2.Unmarshal(b, into, knownFieldsOnly) == nil {
		return
	}
	err := jsonfield.Unmarshal(b, into)
	if err == nil {
		c.warnOfUnknown(b, reflect.TypeOf(into), "")
		return
	}
	status := http.StatusUnprocessableEntity
	if !json.Valid(b) {
		status = http.StatusBadRequest
	}
	c.refuse(&unreadable{status, "cannot read the request body: " + explain(err)})
}

// refuseUnknown refuses other query parameters than the given ones, and unknown fields of a body that is read afterwards. It is for
// changes that an ignored parameter, such as a mistyped dry_run or partition_id, would have prevented or limited.
func (c *call) refuseUnknown(parameters ...string) {
	c.exact = true
	for _, name := range slices.Sorted(maps.Keys(c.values)) {
		if !slices.Contains(parameters, name) {
			c.badRequest("unknown query parameter %.100q; the route takes %s", name, cmp.Or(strings.Join(parameters, ", "), "none"))
		} else if len(c.values[name]) > 1 {
			c.badRequest("the query parameter %s is given more than once", name)
		}
	}
}

// warn adds a Warning header (RFC 7234) unless the response has it already.
func (c *call) warn(text string) {
	value := "299 - " + strconv.Quote(strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, text))
	if sent := c.w.Header().Values("Warning"); len(sent) < maxWarnings && !slices.Contains(sent, value) {
		c.w.Header().Add("Warning", value)
	}
}

// warnOfUnknown compares the JSON value at path with the type that it was decoded into.
func (c *call) warnOfUnknown(value json.RawMessage, t reflect.Type, path string) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	var list []json.RawMessage
	var object map[string]json.RawMessage
	switch kind := t.Kind(); {
	case reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()):
	case kind == reflect.Slice && t.Elem().Kind() != reflect.Uint8 && json.Unmarshal(value, &list) == nil:
		for _, element := range list {
			c.warnOfUnknown(element, t.Elem(), path)
		}
	case (kind == reflect.Struct || kind == reflect.Map) && json.Unmarshal(value, &object) == nil:
		for _, name := range slices.Sorted(maps.Keys(object)) {
			if member := memberType(t, name); member != nil {
				c.warnOfUnknown(object[name], member, path+name+".")
			} else if c.exact {
				c.badRequest("unknown field `%.100s`", path+name)
			} else {
				c.warn(fmt.Sprintf("unknown field `%.100s` is ignored", path+name))
			}
		}
	}
}

// memberType is the type that a member of a JSON object has in a map or struct, or nil.
func memberType(t reflect.Type, name string) reflect.Type {
	if t.Kind() == reflect.Map {
		return t.Elem()
	}
	for _, f := range reflect.VisibleFields(t) {
		tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.IsExported() && (strings.EqualFold(tag, name) || tag == "" && strings.EqualFold(f.Name, name)) {
			return f.Type
		}
	}
	return nil
}

// explain words a decoding error in the terms of JSON instead of Go.
func explain(err error) string {
	if e, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return fmt.Sprintf("`payload`, `key` and `value` fields must be base64: %v", e)
	}
	e, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err.Error()
	}
	subject := "it"
	if e.Field != "" {
		subject = fmt.Sprintf("field `%.100s`", e.Field)
	}
	return fmt.Sprintf("%s must be %s (got %.60s)", subject, expected(e.Type), e.Value)
}

func expected(t reflect.Type) string {
	if d, ok := reflect.Zero(t).Interface().(interface{ expected() string }); ok && t.Kind() != reflect.Pointer {
		return d.expected()
	}
	switch zero, kind := reflect.Zero(t), t.Kind(); {
	case kind == reflect.Pointer:
		return expected(t.Elem())
	case zero.CanUint():
		return fmt.Sprintf("an integer from 0 to %d", uint64(math.MaxUint64)>>(64-t.Bits()))
	case zero.CanInt():
		return "an integer"
	case kind == reflect.Bool:
		return "true or false"
	case kind == reflect.String:
		return "a string"
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return "a base64 string"
	case kind == reflect.Slice:
		return "an array"
	}
	return "an object"
}

// refuseEmptyList refuses [] in a field whose absence selects everything: a filter that has matched nothing must not do that.
func refuseEmptyList[T any](c *call, field string, list []T) {
	if list != nil && len(list) == 0 {
		c.unprocessable(field, "must not be empty; omit it to select all "+field)
	}
}
