package schemas

import (
	"testing"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

func TestRequestFindsAVersionWithItsMessageIndexes(t *testing.T) {
	const (
		file     = `syntax = "proto3"; message M { map<bool, bool> m = 1; message A {} }`
		expanded = `syntax = "proto3"; message M { repeated MEntry m = 1;
			message MEntry { option map_entry = true; bool key = 1; bool value = 2; } message A {} }`
	)
	protobuf := func(text string) Request {
		return Request{Subject: "s", Definition: Definition{Type: format.Protobuf, Text: text}}
	}
	parsed, err := format.Parse(format.Protobuf, []format.Source{{Text: file}})
	want(t, err, nil)
	descriptor, err := parsed.Serialized()
	want(t, err, nil)
	for _, tt := range []struct {
		stored, given    string
		normalize, found bool
	}{
		{file, expanded, false, false},
		{file, expanded, true, true},
		{file, descriptor, false, false},
		{file, descriptor, true, false},
		{descriptor, descriptor, true, true},
		{descriptor, expanded, false, true},
		{descriptor, expanded, true, false},
	} {
		r := replayed(t, "")
		want(t, codeOf(r.try(protobuf(tt.stored))), 0)
		q := protobuf(tt.given)
		q.Normalize = tt.normalize
		if _, err := r.Lookup(t.Context(), q, Live); (err == nil) != tt.found {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
