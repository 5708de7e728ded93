package format

import (
	"errors"
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// checkProtobufText applies the limits that must hold before a text is parsed.
func checkProtobufText(text string) error {
	if err := checkProtobufNesting(text); err != nil {
		return err
	}
	return checkProtobufColumns(text)
}

// maxColumns limits the sum of the columns of comments and reserved names. The parser scans the line up to each of them.
const maxColumns = 1 << 30

func checkProtobufColumns(text string) error {
	var column, sum int
	reserving := false
	for text != "" {
		rest := skipToken(text)
		token := text[:len(text)-len(rest)]
		switch {
		case token == ";":
			reserving = false
		case strings.HasPrefix(text, "reserved"):
			reserving = true
			sum += column
		case token[0] == '/', reserving && token == ",":
			sum += column
		}
		if sum > maxColumns {
			return errors.New("its lines are too long for so many comments or reserved names; add line breaks")
		}
		column += len(token)
		if strings.Contains(token, "\n") {
			column = len(token) - 1 - strings.LastIndexByte(token, '\n')
		}
		text = rest
	}
	return nil
}

// checkRangeOptions limits the options of statements with several extension ranges, since each range gets a copy.
func checkRangeOptions(file *ast.FileNode) error {
	copied := 0
	return ast.Walk(file, &ast.SimpleVisitor{DoVisitExtensionRangeNode: func(n *ast.ExtensionRangeNode) error {
		if n.Options != nil {
			copied += (len(n.Ranges) - 1) * len(file.NodeInfo(n.Options).RawText())
		}
		if copied > MaxBytes {
			return fmt.Errorf("the options of its extension ranges exceed %d bytes when repeated for each range", MaxBytes)
		}
		return nil
	}})
}

// checkProtobufNesting limits the depth of options, as in {a: {a: 1}} or (a).a.a, for which the time to compile is quadratic.
func checkProtobufNesting(text string) error {
	var depth, dots int
	for ; text != ""; text = skipToken(text) {
		switch text[0] {
		case '{', '<':
			depth++
			dots = 0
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
