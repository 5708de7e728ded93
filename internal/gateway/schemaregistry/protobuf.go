package schemaregistry

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// rootFile is the name of the schema that the data was written with.
const rootFile = "<schema>"

// compileProtobuf compiles the last source, which may import the others.
func compileProtobuf(ctx context.Context, sources []source) (func(*jsonWriter, []byte) error, error) {
	sources[len(sources)-1].name = rootFile
	find := func(name string) (protocompile.SearchResult, error) {
		i := slices.IndexFunc(sources, func(s source) bool { return s.name == name })
		text, builtIn := builtInImports[name]
		if i >= 0 {
			text = sources[i].text
		} else if !builtIn {
			return protocompile.SearchResult{}, fmt.Errorf("the import %s is not among its references", name)
		}
		// Some serializers register a file descriptor in base64, and some registries return it unchanged.
		var file descriptorpb.FileDescriptorProto
		if b, err := base64.StdEncoding.DecodeString(text); err == nil && proto.Unmarshal(b, &file) == nil {
			file.Name = &name
			setJSONNames(file.MessageType)
			return protocompile.SearchResult{Proto: &file}, checkDescriptor(file.ProtoReflect())
		}
		return protocompile.SearchResult{Source: strings.NewReader(text)}, checkProtobufNesting(text)
	}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(protocompile.ResolverFunc(find)), MaxParallelism: 1}
	files, err := compiler.Compile(ctx, rootFile)
	if err != nil {
		return nil, err
	}
	return func(w *jsonWriter, data []byte) error {
		descriptor, data, err := cutMessageType(files[0], data)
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

// setJSONNames fills in what the compiler requires and generated descriptors omit. The names are not used.
func setJSONNames(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		for _, f := range m.Field {
			if f.JsonName == nil {
				f.JsonName = f.Name
			}
		}
		setJSONNames(m.NestedType)
	}
}

// cutMessageType reads the indexes that select a possibly nested message type of a file. An empty list selects the first type.
func cutMessageType(file protoreflect.FileDescriptor, data []byte) (message protoreflect.MessageDescriptor, rest []byte, err error) {
	next := func() int64 {
		v, n := binary.Varint(data)
		if n <= 0 {
			return -1
		}
		data = data[n:]
		return v
	}
	count, types := next(), file.Messages()
	for i := range max(count, 1) {
		index := min(count, 0)
		if count > 0 {
			index = next()
		}
		if index < 0 || index >= int64(types.Len()) || i == maxDepth {
			return nil, nil, errors.New("its message indexes select no message type of the schema")
		}
		message = types.Get(int(index))
		types = message.Messages()
	}
	return message, data, nil
}

// writeMessage differs from protojson in that its output is bounded, 64-bit integers are numbers, and an Any stays encoded. Fields have
// their names from the schema, and appear with their default value unless they track presence.
func writeMessage(w *jsonWriter, m protoreflect.Message) {
	if text, ok := wellKnownJSON(w, m); ok {
		w.raw(text)
		return
	}
	w.container("{", "}", func() {
		fields := m.Descriptor().Fields()
		for i := 0; i < fields.Len() && w.err == nil; i++ {
			if f := fields.Get(i); m.Has(f) || !f.HasPresence() {
				w.member(string(f.Name()))
				writeField(w, f, m.Get(f))
			} else {
				w.skip()
			}
		}
		if unknown := m.GetUnknown(); len(unknown) > 0 {
			w.member("@unknown")
			w.scalar([]byte(unknown))
		}
	})
}

// wellKnownJSON returns the special form of a timestamp, duration, wrapper or struct.
func wellKnownJSON(w *jsonWriter, m protoreflect.Message) (text string, ok bool) {
	file := m.Descriptor().ParentFile()
	if w.err != nil || !slices.Contains(wellKnownFiles, file.Path()) || !isStandard(file) {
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
