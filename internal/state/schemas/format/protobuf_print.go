package format

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// maxPrinted limits the work of printing, since a few bytes of a file can stand for a long name.
const maxPrinted = 64 * MaxBytes

// protobufStyle selects how a file is printed. By default, the result is text that Java can parse, with the file's message indexes.
type protobufStyle struct {
	// isMap selects the fields that are spelled as maps.
	isMap fieldPredicate
	// indexes makes the text canonical, for comparisons only: names are absolute, enum values are sorted, and messages have their index.
	indexes indexCounting
	// omits may be nil.
	omits omission
}

// omission selects the options of a declaration by their printed name, and its other parts by their keyword.
type omission func(d protoreflect.Descriptor, part string) bool

type indexCounting int

const (
	noIndexes indexCounting = iota
	descriptorIndexes
	javaIndexes
)

func (f *ProtobufFile) identityStyle() protobufStyle {
	return protobufStyle{isMap: f.keepsMap, indexes: descriptorIndexes}
}

func printAlike(a *ProtobufFile, aStyle protobufStyle, b *ProtobufFile, bStyle protobufStyle) bool {
	aText, aErr := a.print(aStyle)
	bText, bErr := b.print(bStyle)
	return aErr == nil && bErr == nil && aText == bText
}

type protobufPrinter struct {
	protobufStyle

	file         *ProtobufFile
	out          strings.Builder
	depth, spent int
}

func (f *ProtobufFile) print(style protobufStyle) (_ string, err error) {
	defer recoverMalformed(&err)
	p := protobufPrinter{protobufStyle: style, file: f}
	p.printFile()
	if p.spent > maxPrinted {
		return "", ErrTooLarge
	}
	return p.out.String(), nil
}

func (p *protobufPrinter) canonical() bool { return p.indexes != noIndexes }

func (p *protobufPrinter) includes(d protoreflect.Descriptor, part string) bool {
	return p.omits == nil || !p.omits(d, part)
}

func (p *protobufPrinter) linef(format string, args ...any) {
	if p.spent <= maxPrinted {
		n, _ := fmt.Fprintf(&p.out, strings.Repeat("  ", p.depth)+format+"\n", args...)
		p.spent += n
	}
}

func (p *protobufPrinter) block(head string, body func()) {
	p.linef("%s {", head)
	p.depth++
	body()
	p.depth--
	p.linef("}")
}

func (p *protobufPrinter) printFile() {
	file := p.file.FileDescriptor
	switch {
	case file.Syntax() == protoreflect.Proto3:
		p.linef(`syntax = "proto3";`)
	case p.canonical(): // Java prints neither of the others
	case file.Syntax() == protoreflect.Editions:
		p.linef(editionComment)
	default:
		p.linef(`syntax = "proto2";`)
	}
	if file.Package() != "" {
		p.linef("package %s;", file.Package())
	}
	for _, imported := range p.file.imports {
		if imported.public && p.includes(file, "public") {
			p.linef("import public %s;", quoteProtobuf(imported.path))
		} else {
			p.linef("import %s;", quoteProtobuf(imported.path))
		}
	}
	p.printOptions(file)
	p.printMembers(file, nil)
	for service := range all(file.Services()) {
		if p.includes(file, "service") {
			p.printService(service)
		}
	}
}

// container is a file or a message.
type container interface {
	protoreflect.Descriptor
	Messages() protoreflect.MessageDescriptors
	Enums() protoreflect.EnumDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

// printMembers sorts fields by number. Text keeps the order of nested messages, which includes those that fields declare.
func (p *protobufPrinter) printMembers(c container, fields []protoreflect.FieldDescriptor) {
	slices.SortFunc(fields, compareFields)
	extensions := slices.SortedFunc(all(c.Extensions()), compareFields)
	nested := slices.Collect(all(c.Messages()))
	declarers := map[protoreflect.Descriptor]protoreflect.FieldDescriptor{}
	for _, f := range slices.Concat(fields, extensions) {
		if p.isMap(f) || p.isGroup(f) {
			declarers[f.Message()] = f
		}
	}
	printed := map[protoreflect.Descriptor]bool{}
	printExtension := func(f protoreflect.FieldDescriptor) {
		if p.includes(c, "extend") && !printed[f] {
			printed[f] = true
			p.block("extend "+p.messageName(f, f.ContainingMessage()), func() { p.printField(f) })
		}
	}
	extendsInPlace := !p.canonical() && !areLast(p.groupsOf(extensions), len(nested))
	var next, explicit int
	printNested := func(end int) {
		for ; next < min(end, len(nested)); next++ {
			m := nested[next]
			declarer := declarers[m]
			switch {
			case declarer == nil:
				p.printMessage(m, explicit)
			case !declarer.IsExtension():
				p.printFieldOrOneof(declarer, printed)
			case extendsInPlace:
				printExtension(declarer)
			}
			if !p.file.implicit[m.FullName()] {
				explicit++
			}
		}
	}
	for _, f := range fields {
		if declarers[f.Message()] == f && !p.canonical() {
			printNested(f.Message().Index())
		}
		if declaredOneof(f) != nil && !printed[f] && !p.canonical() {
			for _, group := range p.groupsOf(slices.Collect(all(f.ContainingOneof().Fields()))) {
				printNested(group.Message().Index())
			}
		}
		p.printFieldOrOneof(f, printed)
	}
	printNested(len(nested))
	for enum := range all(c.Enums()) {
		p.printEnum(enum)
	}
	for _, f := range extensions {
		printExtension(f)
	}
}

func (p *protobufPrinter) groupsOf(fields []protoreflect.FieldDescriptor) []protoreflect.FieldDescriptor {
	return slices.DeleteFunc(slices.Clone(fields), func(f protoreflect.FieldDescriptor) bool { return !p.isGroup(f) })
}

// areLast reports whether some groups declare the last of so many messages, in their order.
func areLast(groups []protoreflect.FieldDescriptor, messages int) bool {
	for i, group := range groups {
		if group.Message().Index() != messages-len(groups)+i {
			return false
		}
	}
	return true
}

// oneofMembers sorts fields by number, except that text keeps the order of the groups.
func (p *protobufPrinter) oneofMembers(oneof protoreflect.OneofDescriptor) []protoreflect.FieldDescriptor {
	members := slices.SortedFunc(all(oneof.Fields()), compareFields)
	groups := p.groupsOf(members)
	slices.SortFunc(groups, func(a, b protoreflect.FieldDescriptor) int {
		return cmp.Compare(a.Message().Index(), b.Message().Index())
	})
	for i, member := range members {
		if p.isGroup(member) && !p.canonical() {
			members[i] = groups[0]
			groups = groups[1:]
		}
	}
	return members
}

func (p *protobufPrinter) isGroup(f protoreflect.FieldDescriptor) bool {
	return declaresGroup(f) && f.Message().Parent() == f.Parent()
}

func compareFields(a, b protoreflect.FieldDescriptor) int {
	return cmp.Or(cmp.Compare(a.Number(), b.Number()), cmp.Compare(a.Name(), b.Name()))
}

func (p *protobufPrinter) printMessage(m protoreflect.MessageDescriptor, javaIndex int) {
	if p.indexes == javaIndexes {
		p.linef("// %d", javaIndex)
	}
	p.block("message "+string(m.Name()), func() { p.printMessageBody(m) })
}

func (p *protobufPrinter) printMessageBody(m protoreflect.MessageDescriptor) {
	if p.indexes == descriptorIndexes {
		p.linef("// %d", m.Index())
	}
	p.printOptions(m)
	var reserved, extensions []numberRange
	for r := range all(m.ReservedRanges()) {
		reserved = append(reserved, numberRange{first: int32(r[0]), last: int32(r[1]) - 1})
	}
	for i, r := range slices.Collect(all(m.ExtensionRanges())) {
		extensions = append(extensions, numberRange{int32(r[0]), int32(r[1]) - 1, bracket(p.options(m, m.ExtensionRangeOptions(i)))})
	}
	p.printRanges(m, "reserved", reserved, int32(protowire.MaxValidNumber))
	p.printReservedNames(m, m.ReservedNames())
	p.printRanges(m, "extensions", extensions, int32(protowire.MaxValidNumber))
	p.printMembers(m, slices.Collect(all(m.Fields())))
}

type numberRange struct {
	first, last int32
	options     string
}

func (p *protobufPrinter) printRanges(d protoreflect.Descriptor, keyword string, ranges []numberRange, highest int32) {
	slices.SortStableFunc(ranges, func(a, b numberRange) int { return cmp.Compare(a.first, b.first) })
	for _, r := range ranges {
		switch {
		case !p.includes(d, keyword):
		case r.first == r.last:
			p.linef("%s %d%s;", keyword, r.first, r.options)
		case r.last == highest:
			p.linef("%s %d to max%s;", keyword, r.first, r.options)
		default:
			p.linef("%s %d to %d%s;", keyword, r.first, r.last, r.options)
		}
	}
}

func (p *protobufPrinter) printReservedNames(d protoreflect.Descriptor, names protoreflect.Names) {
	for _, name := range slices.Sorted(all(names)) {
		if p.includes(d, "reserved") {
			p.linef("reserved %s;", quoteProtobuf(string(name)))
		}
	}
}

// printFieldOrOneof prints a field, or all fields of its oneof, unless that is among those printed.
func (p *protobufPrinter) printFieldOrOneof(f protoreflect.FieldDescriptor, printed map[protoreflect.Descriptor]bool) {
	switch oneof := declaredOneof(f); {
	case printed[f]:
	case oneof == nil:
		printed[f] = true
		p.printField(f)
	default:
		p.block("oneof "+string(oneof.Name()), func() {
			p.printOptions(oneof)
			for _, member := range p.oneofMembers(oneof) {
				printed[member] = true
				p.printField(member)
			}
		})
	}
}

func (p *protobufPrinter) printField(f protoreflect.FieldDescriptor) {
	options := bracket(append(p.pseudoOptions(f), p.options(f, f.Options())...))
	switch {
	case p.isMap(f):
		entry := f.Message().Fields()
		p.linef("map<%s, %s> %s = %d%s;", p.fieldType(entry.ByNumber(1)), p.fieldType(entry.ByNumber(2)), f.Name(), f.Number(), options)
	case p.isGroup(f):
		p.block(fmt.Sprintf("%sgroup %s = %d%s", label(f), f.Message().Name(), f.Number(), options), func() { p.printMessageBody(f.Message()) })
	default:
		p.linef("%s%s %s = %d%s;", label(f), p.fieldType(f), f.Name(), f.Number(), options)
	}
}

func label(f protoreflect.FieldDescriptor) string {
	switch {
	case f.Cardinality() == protoreflect.Repeated:
		return "repeated "
	case f.Cardinality() == protoreflect.Required && f.Syntax() != protoreflect.Editions: // where a feature says so
		return "required "
	case declaredOneof(f) != nil, f.Syntax() == protoreflect.Proto3 && f.ContainingOneof() == nil:
		return ""
	}
	return "optional "
}

func (p *protobufPrinter) fieldType(f protoreflect.FieldDescriptor) string {
	switch {
	case f.Message() != nil:
		return p.typeName(f, f.Message())
	case f.Enum() != nil:
		return p.typeName(f, f.Enum())
	}
	return f.Kind().String()
}

// typeName returns the short name of a type if it resolves to that type, and cannot be a keyword.
func (p *protobufPrinter) typeName(user, t protoreflect.Descriptor) string {
	short := string(t.Name())
	if !p.canonical() && short[0] <= 'Z' && p.file.scope.resolve(user.FullName().Parent(), short, isType) == t.FullName() {
		return short
	}
	return "." + string(t.FullName())
}

// messageName is like typeName for the message that a field extends or a method uses, which a field or a method can shadow.
func (p *protobufPrinter) messageName(user, m protoreflect.Descriptor) string {
	if !p.canonical() && p.file.scope.isShadowed(user.FullName().Parent(), string(m.Name()), m.FullName()) {
		return "." + string(m.FullName())
	}
	return p.typeName(user, m)
}

func (p *protobufPrinter) printEnum(enum protoreflect.EnumDescriptor) {
	values := slices.Collect(all(enum.Values()))
	if p.canonical() {
		p.linef("// %d", values[0].Number()) // the value of an absent field
		slices.SortFunc(values, func(a, b protoreflect.EnumValueDescriptor) int { return cmp.Compare(a.Name(), b.Name()) })
	}
	var reserved []numberRange
	for r := range all(enum.ReservedRanges()) {
		reserved = append(reserved, numberRange{first: int32(r[0]), last: int32(r[1])})
	}
	p.block("enum "+string(enum.Name()), func() {
		p.printOptions(enum)
		p.printRanges(enum, "reserved", reserved, math.MaxInt32)
		p.printReservedNames(enum, enum.ReservedNames())
		for _, value := range values {
			p.linef("%s = %d%s;", value.Name(), value.Number(), bracket(p.options(value, value.Options())))
		}
	})
}

func (p *protobufPrinter) printService(service protoreflect.ServiceDescriptor) {
	stream := map[bool]string{true: "stream "}
	p.block("service "+string(service.Name()), func() {
		p.printOptions(service)
		for m := range all(service.Methods()) {
			input := stream[m.IsStreamingClient()] + p.messageName(m, m.Input())
			output := stream[m.IsStreamingServer()] + p.messageName(m, m.Output())
			p.block(fmt.Sprintf("rpc %s(%s) returns (%s)", m.Name(), input, output), func() { p.printOptions(m) })
		}
	})
}
