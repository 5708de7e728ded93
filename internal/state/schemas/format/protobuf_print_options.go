package format

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

func (p *protobufPrinter) printOptions(d protoreflect.Descriptor) {
	for _, option := range p.options(d, d.Options()) {
		if option == mapEntryOption {
			p.linef(mapEntryComment)
		} else {
			p.linef("option %s;", option)
		}
	}
}

func bracket(options []string) string {
	if len(options) == 0 {
		return ""
	}
	return " [" + strings.Join(options, ", ") + "]"
}

// pseudoOptions returns the attributes of a field that are spelled as options.
func (p *protobufPrinter) pseudoOptions(f protoreflect.FieldDescriptor) (options []string) {
	if f.HasDefault() && f.Default().IsValid() && p.includes(f, "default") {
		options = append(options, "default = "+p.value(f, f.Default()))
	}
	if !f.IsExtension() && f.JSONName() != defaultJSONName(string(f.Name())) && p.includes(f, "json_name") {
		options = append(options, "json_name = "+quoteProtobuf(f.JSONName()))
	}
	return options
}

// options returns each option of a declaration as "name = value", sorted by name.
func (p *protobufPrinter) options(d protoreflect.Descriptor, set proto.Message) (options []string) {
	if set == nil || !set.ProtoReflect().IsValid() {
		return nil
	}
	type option struct{ name, value string }
	var found []option
	for f, v := range set.ProtoReflect().Range {
		name := string(f.Name())
		if f.IsExtension() {
			name = "(" + p.extensionName(d, f) + ")"
		}
		if name != uninterpretedOption {
			for _, value := range p.values(f, v) {
				found = append(found, option{name, value})
			}
		}
	}
	for _, o := range set.(optionSet).GetUninterpretedOption() {
		found = append(found, option{uninterpretedName(o), o.GetAggregateValue()})
	}
	slices.SortStableFunc(found, func(a, b option) int { return cmp.Compare(a.name, b.name) })
	for _, o := range found {
		p.spent += len(o.name)
		if p.includes(d, o.name) && p.spent <= maxPrinted {
			options = append(options, o.name+" = "+o.value)
		}
	}
	return options
}

// extensionName returns a full name, with a leading dot if a nearer scope has the name's first part.
func (p *protobufPrinter) extensionName(user protoreflect.Descriptor, extension protoreflect.FieldDescriptor) string {
	name := string(extension.FullName())
	first, _, _ := strings.Cut(name, ".")
	within := user.FullName()
	if extension.ContainingMessage().Name() == "MessageOptions" { // the message's own members do not count
		within = within.Parent()
	}
	if !p.canonical() && (strings.Contains(string(user.FullName())+".", "."+first+".") ||
		p.file.scope.isShadowed(within, name, extension.FullName()) ||
		p.file.scope.resolve(user.FullName(), name, isExtension) != extension.FullName()) {
		return "." + name
	}
	return name
}

func uninterpretedName(option *descriptorpb.UninterpretedOption) string {
	var parts []string
	for _, part := range option.Name {
		if part.GetIsExtension() {
			parts = append(parts, "("+strings.TrimPrefix(part.GetNamePart(), ".")+")")
		} else {
			parts = append(parts, part.GetNamePart())
		}
	}
	return strings.Join(parts, ".")
}

// values returns the elements of a list or map, or the only value of another field.
func (p *protobufPrinter) values(f protoreflect.FieldDescriptor, v protoreflect.Value) (values []string) {
	switch {
	case f.IsList():
		for item := range all(v.List()) {
			values = append(values, p.value(f, item))
		}
	case f.IsMap():
		for key, item := range v.Map().Range {
			values = append(values, fmt.Sprintf("{key: %s, value: %s}", p.value(f.MapKey(), key.Value()), p.value(f.MapValue(), item)))
		}
		slices.Sort(values)
	default:
		values = append(values, p.value(f, v))
	}
	return values
}

func (p *protobufPrinter) value(f protoreflect.FieldDescriptor, v protoreflect.Value) (text string) {
	if p.spent > maxPrinted {
		return ""
	}
	switch value := v.Interface().(type) {
	case protoreflect.Message:
		var fields []string
		for field, member := range value.Range {
			fields = append(fields, literalField(field.TextName(), p.values(field, member)))
		}
		slices.Sort(fields)
		text = "{" + strings.Join(fields, ", ") + "}"
	case protoreflect.EnumNumber:
		text = fmt.Sprint(value)
		symbol := f.Enum().Values().ByNumber(value)
		if symbol != nil {
			text = string(symbol.Name())
		}
	case string:
		text = quoteProtobuf(value)
	case []byte:
		text = quoteProtobuf(string(value))
	case float32:
		text = formatProtobufFloat(float64(value), 32)
	case float64:
		text = formatProtobufFloat(value, 64)
	default:
		text = fmt.Sprint(value)
	}
	p.spent += len(text)
	return text
}

// formatProtobufFloat omits plus signs, which Wire cannot parse.
func formatProtobufFloat(f float64, bits int) string {
	if f == 0 && math.Signbit(f) {
		return "-0.0" // -0 is an integer, which loses the sign
	}
	if f == float64(int64(f)) && f != 0 {
		return strconv.FormatInt(int64(f), 10)
	}
	return strings.ToLower(strings.ReplaceAll(strconv.FormatFloat(f, 'g', -1, bits), "+", ""))
}

// quoteProtobuf uses only the escapes that Wire knows.
func quoteProtobuf(s string) string {
	quoted := []byte{'"'}
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == '"', r == '\\':
			quoted = append(quoted, '\\', s[0])
		case r == '\n':
			quoted = append(quoted, `\n`...)
		case r < ' ', r == utf8.RuneError && size == 1:
			quoted = fmt.Appendf(quoted, `\%03o`, s[0])
		default:
			quoted = append(quoted, s[:size]...)
		}
		s = s[size:]
	}
	return string(quoted) + `"`
}
