package registryclient

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
	"github.com/whippetmq/whippet/internal/testkit/protobuftest"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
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

var scalarValues = []any{
	true, false, int32(0), int32(math.MinInt32), int64(1), int64(math.MinInt64), uint32(math.MaxUint32), uint64(math.MaxUint64),
	float32(0.1), float32(math.MaxFloat32), float32(math.Inf(-1)), 0.0, 1e21, 5e-324, math.NaN(),
	"", "é\"\\\n\x00", []byte{}, []byte{0xff, 0xfe},
}

// randomValue returns a value of the same type as empty.
func randomValue(random *rand.Rand, f protoreflect.FieldDescriptor, empty protoreflect.Value, depth int) protoreflect.Value {
	switch {
	case f.Message() != nil:
		fillRandomly(random, empty.Message(), depth+1)
		return empty
	case f.Enum() != nil:
		return protoreflect.ValueOfEnum(f.Enum().Values().Get(random.IntN(f.Enum().Values().Len())).Number())
	}
	for {
		value := scalarValues[random.IntN(len(scalarValues))]
		if fmt.Sprintf("%T", value) == fmt.Sprintf("%T", empty.Interface()) {
			return protoreflect.ValueOf(value)
		}
	}
}

func fillRandomly(random *rand.Rand, m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := 0; i < 2*fields.Len() && depth < 3; i++ {
		f := fields.Get(random.IntN(fields.Len()))
		switch {
		case f.IsList():
			list := m.Mutable(f).List()
			list.Append(randomValue(random, f, list.NewElement(), depth))
		case f.IsMap():
			entries := m.Mutable(f).Map()
			key := randomValue(random, f.MapKey(), f.MapKey().Default(), depth)
			entries.Set(key.MapKey(), randomValue(random, f.MapValue(), entries.NewValue(), depth))
		default:
			m.Set(f, randomValue(random, f, m.NewField(f), depth))
		}
	}
}

// The library must read our JSON of its record, and our record of its JSON, as the same message.
func TestGeneratedProtobufRecordsAgreeWithTheLibrary(t *testing.T) {
	const files = 50
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	compared := 0
	for range files {
		generated := protobuftest.Generate(t, random)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("%v\n%v", err, generated)
			}
		}
		file, err := format.CompileProtobuf(t.Context(), generated.Sources)
		must(err)
		decode, err := compileProtobuf(t.Context(), generated.Sources)
		must(err)
		for i := 0; i < 5 && file.Messages().Len() > 0; i++ {
			want := dynamicpb.NewMessage(generated.Root().Messages().Get(0))
			fillRandomly(random, want, 0)
			if proto.CheckInitialized(want) != nil || proto.Size(want) == 0 {
				continue
			}
			compared++
			record, err := proto.MarshalOptions{}.MarshalAppend([]byte{0}, want)
			must(err)
			var w jsonWriter
			must(decode(&w, record))
			decoded := want.New().Interface()
			must(protojson.Unmarshal(w.out, decoded))

			text, err := protojson.MarshalOptions{}.Marshal(want)
			must(err)
			value, err := format.DecodeJSON(string(text))
			must(err)
			record, err = appendProtobuf(nil, file.Messages().Get(0), value)
			must(err)
			encoded := want.New().Interface()
			must(proto.Unmarshal(record[1:], encoded))
			if !proto.Equal(decoded, want) || !proto.Equal(encoded, want) {
				t.Fatalf("%s\nis decoded as %s\nand encoded as %v\n%v", text, w.out, encoded, generated)
			}
		}
	}
	t.Logf("%d records", compared)
	if compared < files {
		t.Errorf("only %d records were compared", compared)
	}
}
