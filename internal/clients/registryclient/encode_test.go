package registryclient

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
	"github.com/whippetmq/whippet/internal/testkit/avrotest"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

func encode(t *testing.T, r *Client, text string) ([]byte, error) {
	encoder, err := r.Encoder(t.Context(), "s", Latest, "")
	if err != nil {
		return nil, err
	}
	return encoder.Encode([]byte(text))
}

func TestEncodingOfVectors(t *testing.T) {
	file := readVectors(t)
	// The serializers did not sort the keys of maps.
	sortMaps := strings.NewReplacer("\x02y\x04\x02x\x01", "\x02x\x01\x02y\x04", "y\x10\x02", "x\x10\x01", "x\x10\x01", "y\x10\x02")
	for _, v := range file.Vectors {
		if v.Name == "protobuf-nested" { // not the first message type
			continue
		}
		id := binary.BigEndian.Uint32(v.Data[1:])
		root := file.Responses[fmt.Sprint("/schemas/ids/", id)]
		file.Responses["/subjects/s/versions/latest"] = json.RawMessage(fmt.Sprintf(`{"id":%d,%s`, id, root[1:]))
		r := newRegistry(t, "http://registry.test", func(q *http.Request) (int, string) { return 200, string(file.Responses[q.URL.Path]) })
		if got, err := encode(t, r, v.JSON); err != nil || string(got) != sortMaps.Replace(string(v.Data)) {
			t.Errorf("%s: got %q, want %q, error %v", v.Name, got, v.Data, err)
		}
	}
}

func TestEncodingInvertsAvroDecoding(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	for range 500 {
		text, _ := avrotest.Pair(random)
		schema, err := format.ParseStored(format.Avro, []format.Source{{Text: text}})
		if err != nil {
			t.Fatal(err)
		}
		data, ok := avrotest.Value(random, schema.Avro)
		if !ok {
			continue
		}
		r := withSchema(t, Version{ID: 1, Schema: text})
		want := decode(t.Context(), r, framed(1, string(data)))
		encoded, err := encode(t, r, string(want.Text))
		if got := decode(t.Context(), r, encoded); errors.Join(want.Err, err, got.Err) != nil || !sameJSON(got.Text, want.Text) {
			t.Errorf("%s\n%s became %s: %v", text, want.Text, got.Text, errors.Join(want.Err, err, got.Err))
		}
	}
}

// sameJSON ignores the spelling of numbers, which depends on the branch of a union.
func sameJSON(a, b []byte) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}

func TestEncoding(t *testing.T) {
	avro := func(text string) Version { return Version{ID: 1, Schema: text} }
	field := func(kind string) Version {
		return avro(`{"type":"record","name":"R","fields":[{"name":"a","type":` + kind + `}]}`)
	}
	message := func(body string) Version {
		return Version{ID: 1, Type: "PROTOBUF", Schema: `syntax = "proto3"; import "google/protobuf/any.proto";
			import "google/protobuf/struct.proto"; import "google/protobuf/duration.proto"; enum E { A = 0; } message M {` + body + `}`}
	}
	decimal := field(`{"type":"fixed","name":"F","size":3,"logicalType":"decimal","precision":4,"scale":2}`)
	object := Version{ID: 1, Type: "JSON", Schema: `{"type":"object","required":["total"]}`}
	twoWays := field(`["R",{"type":"record","name":"S","fields":[{"name":"a","type":["R","S"]}]}]`)
	for _, c := range []struct {
		schema           Version
		in, decoded, err string // by default, decoded equals in
	}{
		{schema: field(`"bytes","default":"\u00ff"`), in: `{}`, decoded: `{"a":"/w=="}`},
		{schema: field(`["null","int"],"default":null`), in: `{}`, decoded: `{"a":null}`},
		{schema: field(`{"type":"string","logicalType":"uuid"}`), in: `{"a":"01010101-0101-0101-0101-010101010101"}`},
		{schema: field(`{"type":"string","logicalType":"uuid"}`), in: `{"a":"order-1"}`, err: `a: expected a UUID, got "order-1"`},
		{schema: field(`{"type":"int","logicalType":"time-millis"}`), in: `{"a":86400000}`, err: "milliseconds after midnight"},
		{schema: field(`{"type":"long","logicalType":"time-micros"}`), in: `{"a":-1}`, err: "microseconds after midnight"},
		{schema: field(`"long"`), in: `{"a":9007199254740993.0}`, decoded: `{"a":9007199254740993}`},
		{schema: field(`["null","int"]`), in: `{"a":1e3}`, decoded: `{"a":1000}`},
		{schema: field(`"long"`), in: `{"a":12.5}`, err: "expected long"},
		{schema: field(`"long"`), in: `{"a":9007199254740993.5}`, err: "expected long"},
		{schema: field(`"long"`), in: `{"a":1e999999}`, err: "expected long"},
		{schema: field(`["null","string"]`), in: `{"a":{"string":"x"}}`, decoded: `{"a":"x"}`},
		{schema: field(`["null","R"]`), in: `{"a":{"R":{"a":null}}}`, decoded: `{"a":{"a":null}}`},
		{schema: field(`["string",{"type":"map","values":"string"}]`), in: `{"a":{"string":"x"}}`},
		{schema: field(`["null","int"]`), in: `{"a":{"int":"x"}}`, err: `expected int, got "x"`},
		{schema: field(`["null","bytes"]`), in: `{"a":{"bytes":"abcd"}}`, err: "expected bytes in base64"},
		{schema: field(`{"type":"bytes","logicalType":"decimal","precision":10,"scale":-2}`), in: `{"a":"Dw=="}`},
		{schema: field(`{"type":"bytes","logicalType":"decimal","precision":5,"scale":8}`), in: `{"a":"Dw=="}`},
		{schema: field(`{"type":"bytes","logicalType":"decimal","precision":"5"}`), in: `{"a":"Dw=="}`},
		{schema: field(`{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":3}`), in: `{"a":"Dw=="}`},
		{schema: field(`{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":2}`), in: `{"a":15}`},
		{schema: avro("/* a */ [\"int\", // \"long\",\n \"string\"]"), in: `"//"`},
		{schema: field(`{"type":"bytes","logicalType":"decimal","precision":5,"scale":"2"}`), in: `{"a":"Dw=="}`},
		{schema: field(`{"type":"string","logicalType":"uuid"},"default":""`), in: `{}`, decoded: `{"a":""}`},
		{schema: avro(`[{"type":"array","items":["null","string"]},{"type":"map","values":"int"}]`), in: `[{"string":"x"}]`, decoded: `["x"]`},
		{schema: avro(`["float","double"]`), in: `0.1234567890123`},
		{schema: avro(`["double","long"]`), in: `9007199254740993`},
		{schema: avro(`["int","float"]`), in: `0.1234567890123`, decoded: "0.12345679"},
		{schema: decimal, in: `{"a":-0.01}`},
		{schema: decimal, in: `{"a":0.001}`, err: "a: expected a decimal with precision 4 and scale 2, got 0.001"},
		{schema: decimal, in: `{"a":100}`, err: "expected a decimal"},
		{schema: decimal, in: `{"a":"1234"}`, err: "expected a decimal"},
		{schema: field(`"int"`), in: `{}`, err: "a: the field is missing"},
		{schema: field(`"int"`), in: `{"a":1,"b":2}`, err: "b: the schema has no such field"},
		{schema: field(`["null",{"type":"array","items":"int"}]`), in: `{"a":[1,2147483648]}`, err: "a.1: expected int, got 2147483648"},
		{schema: avro(`["int","string"]`), in: `true`, err: "expected one of [int string], got true"},
		{schema: avro(`{"type":"enum","name":"E","symbols":["A"]}`), in: `"B"`, err: `expected enum E, got "B"`},
		{schema: avro(`{"type":"fixed","name":"F","size":2}`), in: `"/w=="`, err: "expected 2 bytes, got 1"},
		{schema: avro(`"int"`), in: `1 2`, err: "invalid JSON"},
		{schema: avro(`"string"`), in: "\"\xff\"", err: "not UTF-8"},
		{schema: field(`"R","default":{}`), in: `{}`, err: "levels deep"},
		{schema: twoWays, in: strings.Repeat(`{"a":`, 40) + "1" + strings.Repeat("}", 40), err: "more than 524288 values"},

		{schema: message("uint64 a = 1; float b = 2; E e = 3;"), in: `{"a":18446744073709551615,"b":"NaN","e":7,"@unknown":"IAE="}`},
		{schema: message("int32 a = 1; uint64 b = 2;"), in: `{"a":-12.0,"b":1e19}`, decoded: `{"a":-12,"b":10000000000000000000}`},
		{schema: message("int32 a = 1;"), in: `{"a":12.5}`, err: "a: expected int32"},
		{schema: message("map<bool, M> a = 1;"), in: `{"a":{"true":{"a":{}}}}`},
		{schema: message("google.protobuf.Any a = 1;"), in: `{"a":{"type_url":"t","value":"/w=="}}`},
		{schema: message("google.protobuf.Value a = 1; google.protobuf.Struct b = 2;"), in: `{"a":null,"b":{"x":[1]}}`},
		{schema: message("int64 a_b = 1; M m = 2;"), in: `{"aB":"5","m":null}`, decoded: `{"a_b":5}`},
		{schema: message("int64 a_b = 1;"), in: `{"aB":1,"a_b":2}`, err: "set twice"},
		{schema: message("google.protobuf.Duration a = 1;"), in: `{"a":5}`, err: "a: expected google.protobuf.Duration, got 5"},
		{schema: message("repeated uint32 a = 1;"), in: `{"a":[-1]}`, err: "a.0: expected uint32, got -1"},
		{schema: message("E e = 1;"), in: `{"e":"B"}`, err: `e: expected enum, got "B"`},
		{schema: message("oneof o { bool a = 1; bool b = 2; }"), in: `{"a":false,"b":true}`, err: "b: another field of the oneof o"},
		{schema: message(""), in: `{"b":1}`, err: "b: the schema has no such field"},
		{schema: Version{Type: "PROTOBUF", Schema: "message M { required bool a = 1; }"}, in: `{}`, err: "required field M.a"},
		{schema: Version{Type: "PROTOBUF", Schema: "package p;"}, in: `{}`, err: "no message type"},

		{schema: object, in: `{"total":1}`},
		{schema: object, in: `{}`, err: "total"},
	} {
		r := withSchema(t, c.schema)
		data, err := encode(t, r, c.in)
		if c.err != "" {
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: got error %v, want %q", c.in, err, c.err)
			}
		} else if f := decode(t.Context(), r, data); err != nil || string(f.Text) != cmp.Or(c.decoded, c.in) {
			t.Errorf("%s became %s: %v", c.in, f.Text, errors.Join(err, f.Err))
		}
	}
}

func TestEncodingOfAChosenMessage(t *testing.T) {
	r := withSchema(t, Version{ID: 1, Type: "PROTOBUF", Schema: `syntax = "proto3"; package shop;
		message Item { string id = 1; } message Order { int64 total = 1; string id = 2; }`})
	for name, want := range map[string]string{
		"": "\x00\x0a\x01a", "Item": "\x00\x0a\x01a", "Order": "\x02\x02\x12\x01a", "shop.Order": "\x02\x02\x12\x01a",
	} {
		encoder, err := r.Encoder(t.Context(), "s", Latest, name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := encoder.Encode([]byte(`{"id":"a"}`)); err != nil || string(got) != string(framed(1, want)) {
			t.Errorf("%q: got %q, error %v", name, got, err)
		}
	}
	if _, err := r.Encoder(t.Context(), "s", Latest, "Cart"); err == nil || !strings.Contains(err.Error(), "only Item, Order") {
		t.Errorf("an unknown message: %v", err)
	}
}

func TestWholeNumberWithAFractionPrefersAFloat(t *testing.T) {
	r := withSchema(t, Version{ID: 1, Schema: `["int","float"]`})
	if got, err := encode(t, r, "2.0"); err != nil || string(got) != string(framed(1, "\x02\x00\x00\x00\x40")) {
		t.Errorf("got %q, error %v", got, err)
	}
}
