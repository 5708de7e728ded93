package schemaregistry

import (
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

func TestProtobufRecordIsDecodedWithItsTypeOrNotAtAll(t *testing.T) {
	const nested = `message M { map<bool, bool> m = 1; message A { int32 a = 1; } message B { int32 b = 1; } }`
	for _, c := range []struct{ schema, data, want string }{
		{nested, "\x04\x00\x00\x08\x05", `{"a":5}`},
		{nested, "\x04\x00\x02\x08\x05", "can select M.A or M.B"},
		{nested, "\x04\x00\x04\x08\x05", `{"b":5}`},
		{`import "rules.proto"; message M { int32 a = 1 [(rules).min = 1, default = 7]; }`, "\x00", `{"a":0}`},
		{`package my-db.t; message M { E e = 1; F f = 2; enum E { X = 1; } enum F { X = 2; } }`, "\x00\x08\x01\x10\x02", `{"e":"X","f":"X"}`},
		{`message M { E e = 1; enum E { X = 1; } }`, "\x00", `{"e":"X"}`}, // Java omits the first value
		{`message M { F f = 1; repeated F r = 2; enum F { A = 1; B = 0; } }`, "\x00", `{"f":"B","r":[]}`},
	} {
		decode, err := compileProtobuf(t.Context(), []format.Source{{Text: `syntax = "proto3"; ` + c.schema}})
		if err != nil {
			t.Fatal(err)
		}
		var w jsonWriter
		err = decode(&w, []byte(c.data))
		if got := fmt.Sprint(string(w.out), err); !strings.Contains(got, c.want) {
			t.Errorf("%s, %q: got %s, want %s", c.schema, c.data, got, c.want)
		}
	}
}
