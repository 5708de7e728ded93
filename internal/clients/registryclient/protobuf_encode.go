package registryclient

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// findMessage returns a top-level message type by its short or full name, or the first one for "". It also returns the names of all.
func findMessage(file protoreflect.FileDescriptor, name string) (found protoreflect.MessageDescriptor, names []string, _ error) {
	for i := range file.Messages().Len() {
		m := file.Messages().Get(i)
		names = append(names, string(m.Name()))
		if name == "" && i == 0 || name == string(m.Name()) || name == string(m.FullName()) {
			found = m
		}
	}
	switch {
	case len(names) == 0:
		return nil, nil, errors.New("it has no message type")
	case found == nil:
		return nil, nil, fmt.Errorf("it has no top-level message type %q, only %s", name, strings.Join(names, ", "))
	}
	return found, names, nil
}

// appendProtobuf encodes a top-level message type after its list of indexes, which is empty for the first type.
func appendProtobuf(out []byte, descriptor protoreflect.MessageDescriptor, value any) ([]byte, error) {
	message := dynamicpb.NewMessage(descriptor)
	if err := fillMessage(message, value, 1); err != nil {
		return nil, err
	}
	if index := int64(descriptor.Index()); index > 0 {
		out = binary.AppendVarint(binary.AppendVarint(out, 1), index)
	} else {
		out = append(out, 0)
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(out, message)
}

// fillMessage is the inverse of [writeMessage]. Like protojson, it also accepts JSON names, quoted integers, and null for an absent field.
func fillMessage(m protoreflect.Message, value any, depth int) error {
	members, isObject := value.(map[string]any)
	switch {
	case depth > maxDepth:
		return errTooDeep
	case isWellKnown(m.Descriptor()):
		if text, err := json.Marshal(value); err != nil || protojson.Unmarshal(text, m.Interface()) != nil {
			return mismatch(m.Descriptor().FullName(), value)
		}
		return nil
	case !isObject:
		return mismatch(m.Descriptor().FullName(), value)
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if err := setMember(m, name, members[name], depth+1); err != nil {
			return within(name, err)
		}
	}
	return nil
}

func setMember(m protoreflect.Message, name string, value any, depth int) error {
	f := m.Descriptor().Fields().ByName(protoreflect.Name(name))
	if f == nil {
		f = m.Descriptor().Fields().ByJSONName(name)
	}
	switch {
	case name == unknownMember:
		b, err := parseBytes(value)
		if err != nil {
			return err
		}
		return proto.UnmarshalOptions{Merge: true, AllowPartial: true, RecursionLimit: maxDepth}.Unmarshal(b, m.Interface())
	case f == nil:
		return errUnknownField
	case value == nil && (f.IsList() || f.Message() == nil || f.Message().FullName() != "google.protobuf.Value"):
		return nil
	case m.Has(f):
		return fmt.Errorf("field %d is set twice", f.Number())
	case f.ContainingOneof() != nil && m.WhichOneof(f.ContainingOneof()) != nil:
		return fmt.Errorf("another field of the oneof %s is set", f.ContainingOneof().Name())
	case f.IsList():
		return fillList(m.Mutable(f).List(), f, value, depth)
	case f.IsMap():
		return fillMap(m.Mutable(f).Map(), f, value, depth)
	}
	v, err := parseSingular(f, m.NewField(f), value, depth)
	if err == nil {
		m.Set(f, v)
	}
	return err
}

func fillList(list protoreflect.List, f protoreflect.FieldDescriptor, value any, depth int) error {
	items, ok := value.([]any)
	if !ok {
		return mismatch("an array", value)
	}
	for i, item := range items {
		v, err := parseSingular(f, list.NewElement(), item, depth)
		if err != nil {
			return within(i, err)
		}
		list.Append(v)
	}
	return nil
}

func fillMap(entries protoreflect.Map, f protoreflect.FieldDescriptor, value any, depth int) error {
	members, ok := value.(map[string]any)
	if !ok {
		return mismatch("an object", value)
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		key, err := parseSingular(f.MapKey(), f.MapKey().Default(), name, depth)
		if err != nil {
			return within(name, err)
		}
		v, err := parseSingular(f.MapValue(), entries.NewValue(), members[name], depth)
		if err != nil {
			return within(name, err)
		}
		entries.Set(key.MapKey(), v)
	}
	return nil
}

// parseSingular converts JSON to a value of the same type as empty.
func parseSingular(f protoreflect.FieldDescriptor, empty protoreflect.Value, value any, depth int) (protoreflect.Value, error) {
	if f.Message() != nil {
		return empty, fillMessage(empty.Message(), value, depth)
	}
	text := integerText(value)
	signed, signedErr := strconv.ParseInt(text, 10, 64)
	unsigned, unsignedErr := strconv.ParseUint(text, 10, 64)
	var parsed any
	var ok bool
	switch empty.Interface().(type) {
	case []byte:
		b, err := parseBytes(value)
		return protoreflect.ValueOfBytes(b), err
	case protoreflect.EnumNumber:
		if symbol := f.Enum().Values().ByName(protoreflect.Name(text)); symbol != nil {
			return protoreflect.ValueOfEnum(symbol.Number()), nil
		}
		parsed, ok = protoreflect.EnumNumber(signed), signedErr == nil && signed == int64(int32(signed))
	case string:
		parsed, ok = value.(string)
	case bool:
		parsed, ok = text == "true", text == "true" || text == "false"
	case int32:
		parsed, ok = int32(signed), signedErr == nil && signed == int64(int32(signed))
	case int64:
		parsed, ok = signed, signedErr == nil
	case uint32:
		parsed, ok = uint32(unsigned), unsignedErr == nil && unsigned == uint64(uint32(unsigned))
	case uint64:
		parsed, ok = unsigned, unsignedErr == nil
	case float32:
		wide, valid := parseFloat(value, 32)
		parsed, ok = float32(wide), valid
	case float64:
		parsed, ok = parseFloat(value, 64)
	}
	if !ok {
		return empty, mismatch(f.Kind(), value)
	}
	return protoreflect.ValueOf(parsed), nil
}
