package format

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Other registries rewrite a schema before they store it. They move maps before nested messages. Of a descriptor, Confluent's drops custom
// options. Karapace drops services, extensions and most options, including the one that distinguishes a map from a list of entries.

// encodesMap reports whether a field is a map, or the list of entries that a map stands for.
func encodesMap(f protoreflect.FieldDescriptor) bool {
	if !f.IsList() || f.Kind() != protoreflect.MessageKind {
		return f.IsMap()
	}
	entry := f.Message()
	fields := entry.Fields()
	return entry.FullName().Parent() == f.FullName().Parent() && fields.Len() == 2 &&
		strings.EqualFold(string(entry.Name()), strings.ReplaceAll(string(f.Name()), "_", "")+"Entry") &&
		fields.Get(0).Name() == "key" && fields.Get(0).Number() == 1 && fields.Get(1).Name() == "value" && fields.Get(1).Number() == 2
}

// mapEntries returns the messages of the fields for which [encodesMap] holds, and whether any of them is not declared as a map.
func mapEntries(file protoreflect.FileDescriptor) (entries map[protoreflect.FullName]bool, expanded bool) {
	entries = map[protoreflect.FullName]bool{}
	for _, m := range allMessages(file.Messages()) {
		for f := range all(m.Fields()) {
			if encodesMap(f) {
				entries[f.Message().FullName()] = true
				expanded = expanded || !f.IsMap()
			}
		}
	}
	return entries, expanded
}

// ExpandsMaps reports whether a Protobuf schema spells a map as a list of entries.
func (s *Schema) ExpandsMaps() bool {
	_, expanded := mapEntries(s.Protobuf)
	return expanded
}

// RewrittenAs reports whether another registry could have stored a Protobuf schema as another, with the same message indexes for Java.
func (s *Schema) RewrittenAs(stored *Schema) bool {
	return s.SameInConfluentAs(stored) || rewrittenAs(s.file, stored.file, s.fromDescriptor)
}

// SameInConfluentAs reports whether Confluent's registry would take a Protobuf schema for a stored one with another identity.
func (s *Schema) SameInConfluentAs(stored *Schema) bool {
	given, found := s.file.identityStyle(), stored.file.identityStyle()
	switch {
	case s.fromDescriptor:
		given.omits = confluentOmits
	case len(s.file.implicit) > 0:
		given.indexes, found.indexes = javaIndexes, javaIndexes
	default:
		return false
	}
	return printAlike(s.file, given, stored.file, found)
}

// RaisesIndexOf reports whether a message has a higher index in a Protobuf schema's descriptor than in a stored one's. With the stored
// schema, [ProtobufFile.MessageAt] could take such a message for another.
func (s *Schema) RaisesIndexOf(stored *Schema) bool {
	indexes := map[protoreflect.FullName]int{}
	for _, m := range allMessages(stored.file.Messages()) {
		indexes[m.FullName()] = m.Index()
	}
	return slices.ContainsFunc(allMessages(s.file.Messages()), func(m protoreflect.MessageDescriptor) bool {
		index, found := indexes[m.FullName()]
		return found && !m.IsMapEntry() && m.Index() > index
	})
}

// RewrittenWithImportsAs is like [Schema.RewrittenAs] for a descriptor and all files that it imports, directly or not.
func (s *Schema) RewrittenWithImportsAs(stored *Schema) bool {
	given, found := map[string]*ProtobufFile{}, map[string]*ProtobufFile{}
	collectImports(s.file, given)
	collectImports(stored.file, found)
	return s.fromDescriptor && s.RewrittenAs(stored) &&
		maps.EqualFunc(given, found, func(a, b *ProtobufFile) bool { return rewrittenAs(a, b, true) })
}

func collectImports(file *ProtobufFile, byPath map[string]*ProtobufFile) {
	for _, imported := range file.imports {
		if imported.file != nil && byPath[imported.path] == nil {
			byPath[imported.path] = imported.file
			collectImports(imported.file, byPath)
		}
	}
}

func rewrittenAs(file, stored *ProtobufFile, fromDescriptor bool) bool {
	alike := func(fileOmits, storedOmits omission) bool {
		return printAlike(file, protobufStyle{encodesMap, javaIndexes, fileOmits}, stored, protobufStyle{encodesMap, javaIndexes, storedOmits})
	}
	omitsPublic := func(_ protoreflect.Descriptor, part string) bool { return part == "public" }
	switch {
	case alike(omitsPublic, omitsPublic):
		return true
	case !fromDescriptor:
		return false
	case alike(confluentOmits, nil):
		return true
	}
	// In editions, options select the encoding.
	return file.Syntax() != protoreflect.Editions && alike(karapaceOmits, karapaceMayOmit)
}

func confluentOmits(d protoreflect.Descriptor, part string) bool {
	_, isOneof := d.(protoreflect.OneofDescriptor)
	if isOneof {
		return part != "features"
	}
	isCustom := strings.HasPrefix(part, "(") && !strings.HasPrefix(part, "(confluent.")
	return isCustom || slices.Contains([]string{"lazy", "unverified_lazy", "weak"}, part)
}

func karapaceOmits(d protoreflect.Descriptor, part string) bool {
	switch d.(type) {
	case protoreflect.MessageDescriptor:
		return part != "reserved"
	case protoreflect.EnumDescriptor:
		return part != "allow_alias" // which allowAliases restores
	case protoreflect.EnumValueDescriptor:
		return part != "deprecated"
	}
	return true
}

// karapaceMayOmit selects the options of a file, of which it keeps some.
func karapaceMayOmit(d protoreflect.Descriptor, part string) bool {
	_, isFile := d.(protoreflect.FileDescriptor)
	return isFile && part != "service" && part != "extend"
}
