package format

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"github.com/jhump/protoreflect/v2/protoprint"
	"github.com/jhump/protoreflect/v2/sourceloc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// identifyProtobuf compiles a schema. Its identity is its printed form and the order of its messages, which records address by index.
func identifyProtobuf(sources []Source) (s *Schema, err error) {
	defer func() {
		if recover() != nil { // the libraries assume that a compiler wrote the descriptor
			s, err = nil, errors.New("its descriptor is malformed")
		}
	}()
	file, err := linkProtobuf(context.Background(), sources)
	if err != nil {
		return nil, err
	}
	setPrintOrder(file)
	var identity strings.Builder
	for _, m := range allMessages(file.Messages()) {
		fmt.Fprintln(&identity, m.FullName())
	}
	if err := (&protoprint.Printer{Compact: true, ForceFullyQualifiedNames: true}).PrintProtoFile(file, &identity); err != nil {
		return nil, err
	}
	return &Schema{Protobuf: file, text: rootText(sources), identity: identity.String()}, nil
}

// reprintProtobuf prints a schema, and compiles the text to verify that it is the same schema.
func reprintProtobuf(s *Schema, sources []Source) (printed *Schema, err error) {
	for _, qualified := range []bool{false, true} { // a relative name is easier to read, but can resolve to another type
		var text string
		text, err = (&protoprint.Printer{Compact: true, ForceFullyQualifiedNames: qualified}).PrintProtoToString(s.Protobuf)
		sources = withRoot(sources, text)
		if err := cmp.Or(err, checkSize(sources)); err != nil {
			return nil, err
		}
		if printed, err = identifyProtobuf(sources); err == nil && printed.identity == s.identity {
			return printed, nil
		}
	}
	return nil, cmp.Or(err, errors.New("converting its descriptor to text would change it; register the .proto file instead"))
}

// setPrintOrder assigns source lines, by which the printer sorts: imports by path, and the members of messages as in [printOrder].
func setPrintOrder(file linker.Result) {
	const importsField = 3 // of a file descriptor
	info := new(descriptorpb.SourceCodeInfo)
	place := func(path []int32) {
		span := []int32{int32(len(info.Location) + 1), 0, 1}
		info.Location = append(info.Location, &descriptorpb.SourceCodeInfo_Location{Path: path, Span: span})
	}
	imports := file.FileDescriptorProto().Dependency
	for _, name := range slices.Compact(slices.Sorted(slices.Values(imports))) {
		place([]int32{importsField, int32(slices.Index(imports, name))})
	}
	for _, m := range allMessages(file.Messages()) {
		for _, member := range printOrder(m) {
			place(sourceloc.PathFor(member))
		}
	}
	file.FileDescriptorProto().SourceCodeInfo = info
	file.PopulateSourceCodeInfo()
}

// printOrder sorts fields by number, but keeps the order of nested messages. That includes those that a map or group field declares.
func printOrder(m protoreflect.MessageDescriptor) (members []protoreflect.Descriptor) {
	declaresMessage := func(f protoreflect.FieldDescriptor) bool {
		return (f.IsMap() || f.Kind() == protoreflect.GroupKind && f.Syntax() == protoreflect.Proto2) && f.Message().Parent() == m
	}
	var nested []protoreflect.Descriptor // the declaration of each nested message
	for message := range all(m.Messages()) {
		nested = append(nested, message)
	}
	fields := slices.SortedFunc(all(m.Fields()), func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	for _, f := range fields {
		if declaresMessage(f) {
			nested[f.Message().Index()] = f
		}
	}
	placed := 0
	for _, f := range fields {
		if !declaresMessage(f) {
			members = append(members, f)
		} else if end := f.Message().Index() + 1; end > placed {
			members, placed = append(members, nested[placed:end]...), end
		}
	}
	return append(members, nested[placed:]...)
}
