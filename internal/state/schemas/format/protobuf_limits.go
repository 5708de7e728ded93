package format

import (
	"errors"
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// checkProtobufNesting limits the depth of options, as in {a: {a: 1}} or (a).a.a, for which the time to compile is quadratic.
func checkProtobufNesting(text string) error {
	depth, dots := 0, 0
	for ; text != ""; text = skipToken(text) {
		switch text[0] {
		case '{', '<':
			depth, dots = depth+1, 0
		case '}', '>':
			depth = max(depth-1, 0)
		case '.':
			dots++
		case ';', '=', ',', ':':
			dots = 0
		}
		if depth > MaxDepth || dots > MaxDepth {
			return errTooDeep
		}
	}
	return nil
}

// skipToken removes the first comment, string or byte of a text.
func skipToken(text string) (rest string) {
	switch quote := text[0]; {
	case strings.HasPrefix(text, "//"):
		_, rest, _ = strings.Cut(text, "\n")
	case strings.HasPrefix(text, "/*"):
		_, rest, _ = strings.Cut(text[2:], "*/")
	case quote == '"' || quote == '\'':
		end := 1
		for ; end < len(text) && text[end] != quote && text[end] != '\n'; end++ {
			if text[end] == '\\' {
				end++
			}
		}
		rest = text[min(end+1, len(text)):]
	default:
		rest = text[1:]
	}
	return rest
}

var errOptionSource = errors.New("its descriptor has options that are not compiled")

// checkDescriptor refuses options that are still source text, which bypass [checkProtobufNesting]. Generated descriptors have none.
func checkDescriptor(m protoreflect.Message) error {
	for field, value := range m.Range {
		var err error
		switch {
		case field.Name() == uninterpretedOption:
			err = errOptionSource
		case field.Message() == nil || field.IsMap():
		case field.IsList():
			for i := 0; i < value.List().Len() && err == nil; i++ {
				err = checkDescriptor(value.List().Get(i).Message())
			}
		default:
			err = checkDescriptor(value.Message())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Limits of the lists in Protobuf for which the time to compile is quadratic.
const (
	maxMembers = 10_000            // the fields, values and ranges of a message or enum
	maxImports = 2 * MaxReferences // including those that are built in
)

// checkDeclarations limits the imports of a Protobuf file, and the name, the depth and the members of each type.
func checkDeclarations(file *descriptorpb.FileDescriptorProto) error {
	if len(file.Dependency) > maxImports {
		return fmt.Errorf("it has more than %d imports", maxImports)
	}
	if len(file.GetPackage()) > maxTypeName {
		return errLongName
	}
	return walk.DescriptorProtos(file, func(name protoreflect.FullName, declaration proto.Message) error {
		members := 0
		switch d := declaration.(type) {
		case *descriptorpb.DescriptorProto:
			members = len(d.Field) + len(d.OneofDecl) + len(d.ReservedRange) + len(d.ExtensionRange)
		case *descriptorpb.EnumDescriptorProto:
			members = len(d.Value) + len(d.ReservedRange)
		case *descriptorpb.ServiceDescriptorProto:
		default:
			return nil
		}
		switch {
		case len(name) > maxTypeName:
			return errLongName
		case strings.Count(string(name), ".") > MaxDepth:
			return errTooDeep
		case members > maxMembers:
			return fmt.Errorf("%s has more than %d members", name, maxMembers)
		}
		return nil
	})
}
