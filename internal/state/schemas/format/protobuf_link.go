package format

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// fileLinker resolves and checks the names of a file itself, and hides from the library's linker what only protoc would refuse.
type fileLinker struct {
	parsed     parser.Result
	file       *ProtobufFile
	extensions map[protoreflect.FullName]bool // by extensionKey
	restore    []func()                       // undoes the hiding
}

func (f *ProtobufFile) link(parsed parser.Result) error {
	l := fileLinker{parsed: parsed, file: f, extensions: map[protoreflect.FullName]bool{}}
	f.scope.own = map[protoreflect.FullName]symbolKind{}
	f.implicit = map[protoreflect.FullName]bool{}
	descriptor := parsed.FileDescriptorProto()
	for _, pass := range []func(protoreflect.FullName, proto.Message) error{l.declare, l.hideConflicts, l.resolveTypes} {
		if err := walk.DescriptorProtos(descriptor, pass); err != nil {
			return err
		}
	}
	f.scope.qualifyOptions(descriptor)
	linked, err := l.createDescriptors()
	if err != nil {
		return err
	}
	f.FileDescriptor = linked
	f.interpretOptions(linked)
	linked.RemoveAST()
	f.classifyNestedMessages()
	return walk.Descriptors(linked, checkLinked)
}

func (l *fileLinker) errorf(at proto.Message, format string, args ...any) error {
	return reporter.Errorf(l.parsed.FileNode().NodeInfo(l.parsed.Node(at)), format, args...)
}

func (l *fileLinker) declare(name protoreflect.FullName, declaration proto.Message) error {
	own := declaration.(interface{ GetName() string }).GetName()
	if !protoreflect.Name(own).IsValid() {
		return l.errorf(declaration, "invalid name %.200q", own)
	}
	kind := memberSymbol
	switch d := declaration.(type) {
	case *descriptorpb.EnumValueDescriptorProto, *descriptorpb.OneofDescriptorProto:
		return nil
	case *descriptorpb.DescriptorProto:
		kind = messageSymbol
	case *descriptorpb.EnumDescriptorProto:
		kind = enumSymbol
	case *descriptorpb.FieldDescriptorProto:
		if d.Extendee != nil {
			kind = extensionSymbol
		}
	}
	_, taken := l.file.scope.own[name]
	if taken {
		return l.errorf(declaration, "%s is already defined", name)
	}
	l.file.scope.own[name] = kind
	return nil
}

// hideConflicts hides what Java allows: enum values and oneofs that share a name with their neighbors, and map entries with any name.
func (l *fileLinker) hideConflicts(name protoreflect.FullName, declaration proto.Message) error {
	var ownName *string
	switch d := declaration.(type) {
	case *descriptorpb.EnumValueDescriptorProto:
		ownName = d.Name
	case *descriptorpb.OneofDescriptorProto:
		ownName = d.Name
	case *descriptorpb.DescriptorProto:
		if d.GetOptions().GetMapEntry() { // in text, an explicit option is not yet interpreted
			l.file.implicit[name] = !l.file.fromDescriptor
			d.Options.MapEntry = nil
			l.restore = append(l.restore, func() { d.Options.MapEntry = new(true) })
		}
	}
	if ownName == nil {
		return nil
	}
	_, taken := l.file.scope.own[name]
	if !taken {
		l.file.scope.own[name] = memberSymbol
		return nil
	}
	original := *ownName
	*ownName = fmt.Sprintf("%s#%d", original, len(l.restore))
	l.restore = append(l.restore, func() { *ownName = original })
	return nil
}

func (l *fileLinker) resolveTypes(name protoreflect.FullName, declaration proto.Message) error {
	qualify := func(typeName *string, wanted func(symbolKind) bool) error {
		return l.qualify(name, declaration, typeName, wanted)
	}
	switch d := declaration.(type) {
	case *descriptorpb.MethodDescriptorProto:
		return cmp.Or(qualify(d.InputType, isMessage), qualify(d.OutputType, isMessage))
	case *descriptorpb.FieldDescriptorProto:
		if err := cmp.Or(qualify(d.TypeName, isType), qualify(d.Extendee, isMessage)); err != nil || d.Extendee == nil {
			return err
		}
		key := extensionKey(protoreflect.FullName(d.GetExtendee()), protoreflect.FieldNumber(d.GetNumber()))
		if l.extensions[key] {
			return l.errorf(d, "%s: another extension has the same tag %d", name, d.GetNumber())
		}
		l.extensions[key] = true
	}
	return nil
}

// qualify replaces the name of a type, if there is one, with its full name.
func (l *fileLinker) qualify(user protoreflect.FullName, at proto.Message, typeName *string, wanted func(symbolKind) bool) error {
	if typeName == nil {
		return nil
	}
	scope := l.file.scope
	full := scope.resolve(user.Parent(), *typeName, wanted)
	if full == "" {
		return l.errorf(at, "%s: unknown type %s%s", user, *typeName, l.file.describeMissingImports())
	}
	_, count := scope.lookUp(full)
	if count > 1 && !isType(scope.own[full]) {
		return l.errorf(at, "%s: %d imports define the type %s", user, count, full)
	}
	*typeName = "." + string(full)
	return nil
}

func (f *ProtobufFile) describeMissingImports() string {
	var missing []string
	for _, imported := range f.imports {
		if imported.file == nil {
			missing = append(missing, imported.path)
		}
	}
	if missing == nil {
		return ""
	}
	return "; these imports are not among its references: " + strings.Join(missing, ", ")
}

// createDescriptors ignores the linker's errors: they concern options or extension ranges, or [checkLinked] finds their effect.
func (l *fileLinker) createDescriptors() (linker.Result, error) {
	empty, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{Name: new("<imports>")}, nil)
	if err != nil {
		return nil, err
	}
	descriptor := l.parsed.FileDescriptorProto()
	descriptor.Dependency = []string{empty.Path()}
	descriptor.PublicDependency = nil
	descriptor.WeakDependency = nil
	ignore := reporter.NewReporter(func(reporter.ErrorWithPos) error { return nil }, nil)
	linked, err := linker.Link(l.parsed, linker.Files{mergedImports{empty, l.file.scope}}, nil, reporter.NewHandler(ignore))
	if linked == nil {
		return nil, err
	}
	for _, restore := range l.restore {
		restore()
	}
	return linked, nil
}

// mergedImports presents all imports as one file, since the linker's search is quadratic in imports, and exponential in public ones.
type mergedImports struct {
	protoreflect.FileDescriptor

	scope *protobufScope
}

func (m mergedImports) FindDescriptorByName(name protoreflect.FullName) protoreflect.Descriptor {
	return m.scope.imported(protoreflect.FullName(strings.TrimPrefix(string(name), ".")))
}

func (mergedImports) FindImportByPath(string) linker.File { return nil }

func (mergedImports) FindExtensionByNumber(protoreflect.FullName, protoreflect.FieldNumber) protoreflect.ExtensionTypeDescriptor {
	return nil
}

// checkLinked requires what decoding relies on.
func checkLinked(d protoreflect.Descriptor) error {
	var err error
	switch d := d.(type) {
	case protoreflect.FieldDescriptor:
		_, isScalar := scalarGroups[d.Kind()]
		if d.Message() == nil && d.Enum() == nil && (!isScalar || d.Kind() == protoreflect.EnumKind) {
			err = errors.New("invalid type")
		}
	case protoreflect.MessageDescriptor:
		if d.IsMapEntry() && !isValidMapEntry(d.Fields()) {
			err = errors.New("a map entry must have exactly a key 1 and a value 2")
		}
		if !hasValidNumbers(d.Fields()) {
			err = fmt.Errorf("its fields must have distinct tag numbers from 1 to %d", protowire.MaxValidNumber)
		}
	case protoreflect.EnumDescriptor:
		names := map[protoreflect.Name]bool{}
		for value := range all(d.Values()) {
			names[value.Name()] = true
		}
		if len(names) == 0 || len(names) < d.Values().Len() {
			err = errors.New("an enum must have values with distinct names")
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %s: %w", d.ParentFile().Path(), d.FullName(), err)
	}
	return nil
}

func hasValidNumbers(fields protoreflect.FieldDescriptors) bool {
	seen := map[protoreflect.FieldNumber]bool{}
	for f := range all(fields) {
		if seen[f.Number()] || f.Number() < protowire.MinValidNumber || f.Number() > protowire.MaxValidNumber {
			return false
		}
		seen[f.Number()] = true
	}
	return true
}

func isValidMapEntry(fields protoreflect.FieldDescriptors) bool {
	isSingular := func(f protoreflect.FieldDescriptor) bool { return f != nil && f.Cardinality() != protoreflect.Repeated }
	if fields.Len() != 2 || !isSingular(fields.ByNumber(1)) || !isSingular(fields.ByNumber(2)) {
		return false
	}
	switch fields.ByNumber(1).Kind() {
	case protoreflect.FloatKind, protoreflect.DoubleKind, protoreflect.BytesKind, protoreflect.EnumKind, protoreflect.MessageKind,
		protoreflect.GroupKind:
		return false
	default:
		return true
	}
}
