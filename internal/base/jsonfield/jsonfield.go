// Package jsonfield decodes JSON with errors that name the field of a wrong value.
package jsonfield

import (
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"slices"
	"strings"
)

// Unmarshal is [json.Unmarshal], but also sets the field of a [json.UnmarshalTypeError] that an UnmarshalJSON method has returned.
func Unmarshal(text []byte, into any) error {
	err := json.Unmarshal(text, into)
	wrong, mistyped := errors.AsType[*json.UnmarshalTypeError](err)
	if !mistyped {
		return err
	}
	again := jsonv2.Unmarshal(text, into, json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false))
	located, found := errors.AsType[*jsonv2.SemanticError](again)
	if !found {
		return err
	}
	path := slices.Collect(located.JSONPointer.Tokens())
	inner, nested := errors.AsType[*json.UnmarshalTypeError](located.Err)
	if !nested {
		inner = wrong
	} else if inner.Field != "" {
		path = append(path, inner.Field)
	}
	inner.Field = strings.Join(path, ".")
	return inner
}
