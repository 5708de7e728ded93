package jsonfield

import (
	"encoding/json"
	"errors"
	"testing"
)

type custom struct{ Count int }

func (c *custom) UnmarshalJSON(text []byte) error {
	type plain custom
	return json.Unmarshal(text, (*plain)(c))
}

func TestErrorNamesTheFieldOfItsValue(t *testing.T) {
	for text, want := range map[string]string{
		`[]`:                          ": array",
		`{"name":1}`:                  "name: number",
		`{"list":[{},true]}`:          "list.1: bool",
		`{"list":[{"count":"a"}]}`:    "list.0.count: string",
		`{"name":1,"list":[true]}`:    "name: number",
		`{"list":[true],"name":1}`:    "list.0: bool",
		`{"list":[],"list":[{},"a"]}`: "list.1: string",
	} {
		var into struct {
			Name string
			List []custom
		}
		err := Unmarshal([]byte(text), &into)
		wrong, found := errors.AsType[*json.UnmarshalTypeError](err)
		if !found || wrong.Field+": "+wrong.Value != want {
			t.Errorf("%s: got %#v, want %s", text, err, want)
		}
	}
}
