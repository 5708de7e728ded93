package registryclient

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// unknownMember holds the encoded fields that the schema lacks.
const unknownMember = "@unknown"

// compileProtobuf compiles the last source, which may import the others.
func compileProtobuf(ctx context.Context, sources []format.Source) (func(*jsonWriter, []byte) error, error) {
	file, err := format.CompileProtobuf(ctx, sources)
	if err != nil {
		return nil, err
	}
	return func(w *jsonWriter, data []byte) error {
		descriptor, data, err := cutMessageType(file, data)
		if err != nil {
			return err
		}
		message := dynamicpb.NewMessage(descriptor)
		if err := (proto.UnmarshalOptions{AllowPartial: true, RecursionLimit: maxDepth}).Unmarshal(data, message); err != nil {
			return err
		}
		writeMessage(w, message)
		return nil
	}, nil
}

// cutMessageType reads the indexes that select a possibly nested message type of a file.
func cutMessageType(file *format.ProtobufFile, data []byte) (message protoreflect.MessageDescriptor, rest []byte, err error) {
	next := func() int64 {
		v, n := binary.Varint(data)
		if n <= 0 {
			return -1
		}
		data = data[n:]
		return v
	}
	count := next()
	if count < 0 || count > maxDepth {
		return nil, nil, errors.New("its message indexes select no message type of the schema")
	}
	indexes := make([]int64, count)
	for i := range indexes {
		indexes[i] = next()
	}
	message, err = file.MessageAt(indexes)
	return message, data, err
}

// writeMessage differs from protojson in that its output is bounded, 64-bit integers are numbers, and an Any stays encoded. Fields have
// their names from the schema, and appear with their default value unless they track presence.
func writeMessage(w *jsonWriter, m protoreflect.Message) {
	text, ok := wellKnownJSON(w, m)
	if ok {
		w.raw(text)
		return
	}
	w.container("{", "}", func() {
		fields := m.Descriptor().Fields()
		for i := 0; i < fields.Len() && w.err == nil; i++ {
			f := fields.Get(i)
			if m.Has(f) || !f.HasPresence() {
				w.member(string(f.Name()))
				writeField(w, f, fieldValue(m, f))
			} else {
				w.skip()
			}
		}
		unknown := m.GetUnknown()
		if len(unknown) > 0 {
			w.member(unknownMember)
			w.scalar([]byte(unknown))
		}
	})
}

// fieldValue returns zero for an absent enum, even if that is not its first value. An enum without a zero defaults to its first value.
func fieldValue(m protoreflect.Message, f protoreflect.FieldDescriptor) protoreflect.Value {
	if !m.Has(f) && !f.IsList() && f.Enum() != nil && f.Enum().Values().ByNumber(0) != nil {
		return protoreflect.ValueOfEnum(0)
	}
	return m.Get(f)
}

// wellKnownFiles define the types that have a special JSON form.
var wellKnownFiles = []string{
	"google/protobuf/timestamp.proto", "google/protobuf/duration.proto", "google/protobuf/wrappers.proto", "google/protobuf/struct.proto",
}

// isWellKnown reports whether a type has a special JSON form. Its file must be the one that is linked into the program, because protojson
// panics on an imitation with other fields.
func isWellKnown(message protoreflect.MessageDescriptor) bool {
	file := message.ParentFile()
	if !slices.Contains(wellKnownFiles, file.Path()) {
		return false
	}
	linked, err := protoregistry.GlobalFiles.FindFileByPath(file.Path())
	return err == nil && linked == file
}

// wellKnownJSON returns the special form of a timestamp, duration, wrapper or struct.
func wellKnownJSON(w *jsonWriter, m protoreflect.Message) (text string, ok bool) {
	if w.err != nil || !isWellKnown(m.Descriptor()) {
		return "", false
	}
	var compact bytes.Buffer // protojson varies its spacing
	b, err := protojson.Marshal(m.Interface())
	if err != nil || json.Compact(&compact, b) != nil {
		return "", false
	}
	return compact.String(), true
}

func writeField(w *jsonWriter, f protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch {
	case f.IsList():
		w.container("[", "]", func() {
			for i := range v.List().Len() {
				w.element()
				writeSingular(w, f, v.List().Get(i))
			}
		})
	case f.IsMap():
		w.container("{", "}", func() {
			var keys []protoreflect.MapKey
			for key := range v.Map().Range {
				keys = append(keys, key)
			}
			slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return strings.Compare(a.String(), b.String()) })
			for _, key := range keys {
				w.member(key.String())
				writeSingular(w, f.MapValue(), v.Map().Get(key))
			}
		})
	default:
		writeSingular(w, f, v)
	}
}

func writeSingular(w *jsonWriter, f protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch {
	case f.Message() != nil:
		writeMessage(w, v.Message())
	case f.Enum() != nil && f.Enum().Values().ByNumber(v.Enum()) != nil:
		w.string(string(f.Enum().Values().ByNumber(v.Enum()).Name()))
	case f.Enum() != nil:
		w.scalar(int32(v.Enum()))
	default:
		w.scalar(v.Interface())
	}
}
