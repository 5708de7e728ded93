package format

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// An option that cannot be interpreted, for whatever reason, stays in this field of the options, with its value as canonical text.
const uninterpretedOption = "uninterpreted_option"

// optionSet is the options of any declaration.
type optionSet interface {
	proto.Message
	GetUninterpretedOption() []*descriptorpb.UninterpretedOption
	GetFeatures() *descriptorpb.FeatureSet
}

// allOptions iterates over the options in a file, each with the scope of their names.
func allOptions(file *descriptorpb.FileDescriptorProto) iter.Seq2[protoreflect.FullName, optionSet] {
	return func(yield func(protoreflect.FullName, optionSet) bool) {
		more := true
		visit := func(scope protoreflect.FullName, declaration proto.Message) {
			m := declaration.ProtoReflect()
			field := m.Descriptor().Fields().ByName("options")
			if more && m.Has(field) {
				more = yield(scope, m.Get(field).Message().Interface().(optionSet))
			}
		}
		visit(protoreflect.FullName(file.GetPackage()), file)
		_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, declaration proto.Message) error {
			visit(name.Parent(), declaration)
			m, ok := declaration.(*descriptorpb.DescriptorProto)
			if ok {
				for _, r := range m.ExtensionRange {
					visit(name, r)
				}
			}
			return nil
		})
	}
}

// qualifyOptions gives the custom options that are declared their full names.
func (s *protobufScope) qualifyOptions(file *descriptorpb.FileDescriptorProto) {
	for within, set := range allOptions(file) {
		for _, option := range set.GetUninterpretedOption() {
			for _, part := range option.Name {
				if !part.GetIsExtension() {
					continue
				}
				full := s.resolve(within, part.GetNamePart(), isExtension)
				if full != "" {
					part.NamePart = new("." + string(full))
				}
			}
		}
	}
}

func (f *ProtobufFile) interpretOptions(linked linker.Result) {
	_, _ = options.InterpretOptionsLenient(linked) // after an error, the remaining custom options stay text
	extensions := extensionResolver{own: symbolIndex{}, scope: f.scope}
	if slices.Contains(slices.Collect(maps.Values(f.scope.own)), extensionSymbol) {
		extensions.own.add(f)
	}
	for _, set := range allOptions(linked.FileDescriptorProto()) {
		for _, option := range set.GetUninterpretedOption() {
			option.AggregateValue = new(canonicalValue(linked.OptionNode(option).GetValue()))
		}
		extensions.decode(set)
	}
	_ = walk.DescriptorProtos(linked.FileDescriptorProto(), func(_ protoreflect.FullName, declaration proto.Message) error {
		switch d := declaration.(type) {
		case *descriptorpb.FieldDescriptorProto:
			if linked.Syntax() == protoreflect.Proto3 {
				d.DefaultValue = nil // writers omit zero, not the default
			}
		case *descriptorpb.EnumDescriptorProto:
			allowAliases(d)
		}
		return nil
	})
}

// allowAliases sets the option that an enum needs if two values have one number. Karapace omits it.
func allowAliases(enum *descriptorpb.EnumDescriptorProto) {
	numbers := map[int32]bool{}
	for _, value := range enum.Value {
		numbers[value.GetNumber()] = true
	}
	if len(numbers) < len(enum.Value) {
		proto.Merge(enum, &descriptorpb.EnumDescriptorProto{Options: &descriptorpb.EnumOptions{AllowAlias: new(true)}})
	}
}

// canonicalValue spells the value of an option independently of white space, quotes, the order of fields, and the form of lists.
func canonicalValue(node ast.ValueNode) string {
	switch value := node.Value().(type) {
	case string:
		return quoteProtobuf(value)
	case float64:
		return formatProtobufFloat(value, 64)
	case []*ast.MessageFieldNode:
		values := map[string][]string{}
		for _, field := range value {
			items, isList := field.Val.Value().([]ast.ValueNode)
			if !isList {
				items = []ast.ValueNode{field.Val}
			}
			for _, item := range items {
				values[field.Name.Value()] = append(values[field.Name.Value()], canonicalValue(item))
			}
		}
		var fields []string
		for _, name := range slices.Sorted(maps.Keys(values)) {
			fields = append(fields, literalField(name, values[name]))
		}
		return "{" + strings.Join(fields, ", ") + "}"
	default:
		return fmt.Sprint(value)
	}
}

func literalField(name string, values []string) string {
	if len(values) == 1 {
		return name + ": " + values[0]
	}
	return name + ": [" + strings.Join(values, ", ") + "]"
}

// extensionResolver finds the extensions that are visible in a file.
type extensionResolver struct {
	own   symbolIndex
	scope *protobufScope
}

// decode converts the custom options that are still encoded. Those without a declaration stay so, and are not printed.
func (r extensionResolver) decode(set optionSet) {
	b, err := proto.MarshalOptions{AllowPartial: true}.Marshal(set)
	decoded := set.ProtoReflect().New().Interface()
	if err == nil && (proto.UnmarshalOptions{AllowPartial: true, Resolver: r, RecursionLimit: MaxDepth}).Unmarshal(b, decoded) == nil {
		proto.Reset(set)
		proto.Merge(set, decoded)
	}
}

func (r extensionResolver) FindExtensionByName(name protoreflect.FullName) (protoreflect.ExtensionType, error) {
	found := r.scope.imported(name)
	own := r.own[name]
	if own != nil {
		found = own[0].descriptor
	}
	extension, ok := found.(protoreflect.ExtensionDescriptor)
	if ok {
		return dynamicpb.NewExtensionType(extension), nil
	}
	return nil, protoregistry.NotFound
}

func (r extensionResolver) FindExtensionByNumber(m protoreflect.FullName, n protoreflect.FieldNumber) (protoreflect.ExtensionType, error) {
	return r.FindExtensionByName(extensionKey(m, n))
}
