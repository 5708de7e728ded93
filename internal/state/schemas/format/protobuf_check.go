package format

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// scalarGroups has the same value for the scalar types that can read each other.
var scalarGroups = map[protoreflect.Kind]string{
	protoreflect.Int32Kind: "varint", protoreflect.Int64Kind: "varint", protoreflect.Uint32Kind: "varint", protoreflect.Uint64Kind: "varint",
	protoreflect.BoolKind: "varint", protoreflect.EnumKind: "varint",
	protoreflect.Sint32Kind: "zigzag", protoreflect.Sint64Kind: "zigzag",
	protoreflect.Fixed32Kind: "fixed32", protoreflect.Sfixed32Kind: "fixed32",
	protoreflect.Fixed64Kind: "fixed64", protoreflect.Sfixed64Kind: "fixed64",
	protoreflect.StringKind: "bytes", protoreflect.BytesKind: "bytes",
	protoreflect.FloatKind: "float", protoreflect.DoubleKind: "double",
}

type messagePair struct {
	reader, writer protoreflect.MessageDescriptor
}

// protobufChecker pairs messages by name, and fields by number. It visits each message once, so its work is linear.
type protobufChecker struct {
	queue  []messagePair
	queued map[messagePair]bool
	found  violations
}

// checkProtobuf compares all messages of two files, and the imported messages that their fields use.
func checkProtobuf(readerFile, writerFile protoreflect.FileDescriptor) []Violation {
	reader := readerFile.(*ProtobufFile).unwrap()
	writer := writerFile.(*ProtobufFile).unwrap()
	c := protobufChecker{queued: map[messagePair]bool{}}
	if reader.Package() != writer.Package() {
		c.found.addf(rootPath, "PACKAGE_CHANGED", "the reader's package is %q, and the writer's is %q", reader.Package(), writer.Package())
		return c.found
	}
	messages := map[protoreflect.FullName]protoreflect.MessageDescriptor{}
	for _, m := range allMessages(reader.Messages()) {
		messages[m.FullName()] = m
	}
	entries, _ := mapEntries(writer)
	for _, m := range allMessages(writer.Messages()) {
		switch {
		case m.IsMapEntry(), writer.implicit[m.FullName()], entries[m.FullName()] && messages[m.FullName()] == nil: // it is part of its field
		case messages[m.FullName()] == nil:
			c.report(m, "MESSAGE_REMOVED", "the reader lacks the writer's message")
		default:
			c.enqueue(messages[m.FullName()], m)
		}
	}
	for i := 0; i < len(c.queue); i++ {
		c.checkMessage(c.queue[i].reader, c.queue[i].writer)
	}
	return c.found
}

func (c *protobufChecker) report(at protoreflect.Descriptor, rule, reason string, args ...any) {
	c.found.addf(string(at.FullName()), rule, reason, args...)
}

// enqueue skips a type from a shared import.
func (c *protobufChecker) enqueue(reader, writer protoreflect.MessageDescriptor) {
	pair := messagePair{reader, writer}
	if reader != writer && !c.queued[pair] {
		c.queued[pair] = true
		c.queue = append(c.queue, pair)
	}
}

// fieldIndex replaces the linear search of the compiler's descriptors.
type fieldIndex map[protoreflect.FieldNumber]protoreflect.FieldDescriptor

func indexFields(m protoreflect.MessageDescriptor) fieldIndex {
	fields := fieldIndex{}
	for f := range all(m.Fields()) {
		fields[f.Number()] = f
	}
	return fields
}

func (c *protobufChecker) checkMessage(reader, writer protoreflect.MessageDescriptor) {
	read, written := indexFields(reader), indexFields(writer)
	for f := range all(writer.Fields()) {
		if read[f.Number()] != nil {
			c.checkField(read[f.Number()], f)
		} else if isRequired(f) {
			c.report(f, "REQUIRED_FIELD_REMOVED", "the reader lacks the writer's required field %d", f.Number())
		}
	}
	for f := range all(reader.Fields()) {
		if isRequired(f) && !isRequired(written[f.Number()]) {
			c.report(f, "REQUIRED_FIELD_ADDED", "the reader requires field %d, which the writer can omit", f.Number())
		}
	}
	oneofs := map[protoreflect.Name]protoreflect.OneofDescriptor{}
	for oneof := range all(reader.Oneofs()) {
		oneofs[oneof.Name()] = oneof
		c.checkExclusive(oneof, written)
	}
	for oneof := range all(writer.Oneofs()) {
		if !oneof.IsSynthetic() && oneofs[oneof.Name()] != nil {
			c.checkOneofFields(oneofs[oneof.Name()], oneof, read)
		}
	}
}

func isRequired(f protoreflect.FieldDescriptor) bool {
	return f != nil && f.Cardinality() == protoreflect.Required
}

// fieldKind returns scalar, map, message or group. An enum is a scalar.
func fieldKind(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return "map"
	case f.Message() != nil:
		return f.Kind().String()
	}
	return "scalar"
}

func (c *protobufChecker) checkField(reader, writer protoreflect.FieldDescriptor) {
	changed := func(rule string, read, written any) {
		c.report(reader, rule, "field %d is %v for the reader, but %v for the writer", reader.Number(), read, written)
	}
	switch group := scalarGroups[reader.Kind()]; {
	case encodesMap(reader) && encodesMap(writer):
		c.enqueue(reader.Message(), writer.Message())
	case fieldKind(reader) != fieldKind(writer):
		changed("FIELD_KIND_CHANGED", "a "+fieldKind(reader), "a "+fieldKind(writer))
	case reader.Message() != nil && nameInPackage(reader.Message()) != nameInPackage(writer.Message()):
		changed("FIELD_NAMED_TYPE_CHANGED", reader.Message().FullName(), writer.Message().FullName())
	case reader.Message() != nil:
		c.enqueue(reader.Message(), writer.Message())
	case group != scalarGroups[writer.Kind()]:
		changed("FIELD_SCALAR_KIND_CHANGED", reader.Kind(), writer.Kind())
	case group != "bytes" && writer.IsList() && !reader.IsList(): // only a repeated field reads packed numbers
		changed("FIELD_NUMERIC_LABEL_CHANGED", reader.Cardinality(), writer.Cardinality())
	}
}

// nameInPackage lets an imported type move to another package, provided that its fields stay compatible.
func nameInPackage(m protoreflect.MessageDescriptor) string {
	return strings.TrimPrefix(string(m.FullName()), string(m.ParentFile().Package())+".")
}

// declaredOneof returns nil for an absent field, and for one whose oneof only stands for the keyword "optional".
func declaredOneof(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if f == nil || f.ContainingOneof() == nil || f.ContainingOneof().IsSynthetic() {
		return nil
	}
	return f.ContainingOneof()
}

// checkExclusive requires that the writer sets at most one field of a reader's oneof.
func (c *protobufChecker) checkExclusive(reader protoreflect.OneofDescriptor, written fieldIndex) {
	const reason = "the writer can set both %.200s and %.200s, but the reader's oneof keeps only one"
	var first protoreflect.FieldDescriptor
	for f := range all(reader.Fields()) {
		switch other := written[f.Number()]; {
		case other == nil:
		case first == nil:
			first = other
		case declaredOneof(first) != declaredOneof(other):
			c.report(reader, "FIELD_MOVED_TO_EXISTING_ONEOF", reason, first.Name(), other.Name())
		case declaredOneof(first) == nil:
			c.report(reader, "MULTIPLE_FIELDS_MOVED_TO_ONEOF", reason, first.Name(), other.Name())
		}
	}
}

// checkOneofFields requires that a oneof keeps all its fields, unless it is removed or renamed. Otherwise the reader would see a oneof
// that is set as unset.
func (c *protobufChecker) checkOneofFields(reader, writer protoreflect.OneofDescriptor, read fieldIndex) {
	for f := range all(writer.Fields()) {
		if declaredOneof(read[f.Number()]) != reader {
			c.report(f, "ONEOF_FIELD_REMOVED", "the reader's oneof %.200s lacks the writer's field %d", reader.Name(), f.Number())
		}
	}
}
