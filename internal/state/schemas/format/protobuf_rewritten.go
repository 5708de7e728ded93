package format

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Karapace rewrites a schema before it stores it. It moves maps before nested messages. Of a descriptor, it also drops services, extensions
// and most options, including the one that distinguishes a map from a list of entries. None of that changes the encoding of a message.

// encodesMap reports whether a field is a map, or the list of entries that a map stands for.
func encodesMap(f protoreflect.FieldDescriptor) bool {
	if !f.IsList() || f.Kind() != protoreflect.MessageKind {
		return f.IsMap()
	}
	entry, fields := f.Message(), f.Message().Fields()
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
				entries[f.Message().FullName()], expanded = true, expanded || !f.IsMap()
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

// RewrittenAs reports whether Karapace could have stored a Protobuf schema as another.
func (s *Schema) RewrittenAs(stored *Schema) bool {
	return rewrittenAs(s.Protobuf, stored.Protobuf, s.fromDescriptor)
}

// RewrittenWithImportsAs is like [Schema.RewrittenAs] for a descriptor and all files that it imports, directly or not.
func (s *Schema) RewrittenWithImportsAs(stored *Schema) bool {
	given, found := map[string]protoreflect.FileDescriptor{}, map[string]protoreflect.FileDescriptor{}
	collectImports(s.Protobuf, given)
	collectImports(stored.Protobuf, found)
	return s.fromDescriptor && s.RewrittenAs(stored) &&
		maps.EqualFunc(given, found, func(a, b protoreflect.FileDescriptor) bool { return rewrittenAs(a, b, true) })
}

func collectImports(file protoreflect.FileDescriptor, byPath map[string]protoreflect.FileDescriptor) {
	for i := range file.Imports().Len() {
		if imported := file.Imports().Get(i).FileDescriptor; byPath[imported.Path()] == nil {
			byPath[imported.Path()] = imported
			collectImports(imported, byPath)
		}
	}
}

func rewrittenAs(file, stored protoreflect.FileDescriptor, fromDescriptor bool) bool {
	given, found := outline(file), outline(stored)
	if proto.Equal(given, found) {
		return true
	}
	if !fromDescriptor || file.Syntax() == protoreflect.Editions { // where options select the encoding
		return false
	}
	dropAnnotations(given)
	given.Options, found.Options = nil, nil // it keeps some of the file's
	return proto.Equal(given, found)
}

// outline returns a descriptor that does not depend on the order of imports and fields, nor on the spelling and position of maps.
func outline(file protoreflect.FileDescriptor) *descriptorpb.FileDescriptorProto {
	entries, _ := mapEntries(file)
	d := protodesc.ToFileDescriptorProto(file)
	d.SourceCodeInfo, d.PublicDependency = nil, nil
	slices.Sort(d.Dependency)
	_ = walk.DescriptorProtos(d, func(name protoreflect.FullName, declaration proto.Message) error {
		m, ok := declaration.(*descriptorpb.DescriptorProto)
		if !ok {
			return nil
		}
		if entries[name] {
			m.Options = nil
		}
		sortKey := func(nested *descriptorpb.DescriptorProto) string {
			if entries[name.Append(protoreflect.Name(nested.GetName()))] {
				return nested.GetName()
			}
			return "" // other messages keep their order
		}
		slices.SortStableFunc(m.NestedType, func(a, b *descriptorpb.DescriptorProto) int { return cmp.Compare(sortKey(a), sortKey(b)) })
		slices.SortFunc(m.Field, func(a, b *descriptorpb.FieldDescriptorProto) int { return cmp.Compare(a.GetNumber(), b.GetNumber()) })
		sortOneofs(m)
		return nil
	})
	return d
}

// sortOneofs puts the oneofs of a message into the order of its fields.
func sortOneofs(m *descriptorpb.DescriptorProto) {
	declared, moved := m.OneofDecl, map[int32]*int32{}
	m.OneofDecl = nil
	for _, f := range m.Field {
		if f.OneofIndex == nil {
			continue
		}
		if old := *f.OneofIndex; moved[old] == nil {
			moved[old] = new(int32(len(m.OneofDecl)))
			m.OneofDecl = append(m.OneofDecl, declared[old])
		}
		f.OneofIndex = moved[*f.OneofIndex]
	}
}

// dropAnnotations removes what Karapace omits from a descriptor.
func dropAnnotations(file *descriptorpb.FileDescriptorProto) {
	file.Service, file.Extension = nil, nil
	_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, declaration proto.Message) error {
		switch d := declaration.(type) {
		case *descriptorpb.DescriptorProto:
			d.Options, d.Extension, d.ExtensionRange = nil, nil, nil
		case *descriptorpb.FieldDescriptorProto:
			d.Options, d.DefaultValue, d.JsonName = nil, nil, nil
		case *descriptorpb.OneofDescriptorProto:
			d.Options = nil
		case *descriptorpb.EnumDescriptorProto:
			aliased := d.Options.GetAllowAlias() // which repairProtobuf restores
			if d.Options, d.ReservedRange, d.ReservedName = nil, nil, nil; aliased {
				d.Options = &descriptorpb.EnumOptions{AllowAlias: &aliased}
			}
		case *descriptorpb.EnumValueDescriptorProto:
			deprecated := d.Options.GetDeprecated()
			if d.Options = nil; deprecated {
				d.Options = &descriptorpb.EnumValueOptions{Deprecated: &deprecated}
			}
		}
		return setJSONName(name, declaration)
	})
}
