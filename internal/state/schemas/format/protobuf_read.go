package format

import (
	"encoding/base64"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Printed text has comments in place of the statements that some clients cannot parse. Stored schemas depend on their wording.
const (
	// Java cannot parse an edition line. Such a file has the syntax of proto2, as Java prints it.
	editionComment = `// edition = "2023";`
	// Go's deserializer and protoc refuse the option. Without it, they see a list of entries, which has the same encoding.
	mapEntryOption  = "map_entry = true"
	mapEntryComment = "// This is the entry of a map. It is spelled out to keep the indexes of the messages after it."
)

// readProtobuf parses one file, and checks the limits before it is linked.
func readProtobuf(source Source) (parsed parser.Result, err error) {
	descriptor := decodeDescriptor(source.Text)
	if descriptor != nil {
		parsed, err = readDescriptor(source.Name, descriptor)
	} else {
		parsed, err = parseProtobufText(source)
	}
	if err != nil {
		return nil, err
	}
	file := parsed.FileDescriptorProto()
	if file.Syntax == nil && (strings.HasPrefix(source.Text, editionComment) || usesFeatures(file)) && !requiresProto2(parsed) {
		file.Syntax = new("editions")
		file.Edition = descriptorpb.Edition_EDITION_2023.Enum()
	}
	if file.GetSyntax() == "editions" && file.GetEdition() != descriptorpb.Edition_EDITION_2023 {
		return nil, errors.New("only edition 2023 is supported")
	}
	return parsed, nil
}

func readDescriptor(name string, file *descriptorpb.FileDescriptorProto) (parser.Result, error) {
	if err := checkDeclarations(file); err != nil {
		return nil, err
	}
	file.Name = &name
	file.SourceCodeInfo = nil
	if err := checkDescriptor(file.ProtoReflect()); err != nil {
		return nil, err
	}
	return parser.ResultWithoutAST(file), walk.DescriptorProtos(file, setJSONName)
}

// requiresProto2 reports whether a file has what no edition has: a syntax statement, a group or a required label.
func requiresProto2(parsed parser.Result) bool {
	found := parsed.AST() != nil && parsed.AST().Syntax != nil
	_ = walk.DescriptorProtos(parsed.FileDescriptorProto(), func(_ protoreflect.FullName, declaration proto.Message) error {
		f, _ := declaration.(*descriptorpb.FieldDescriptorProto)
		found = found || f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP ||
			f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED
		return nil
	})
	return found
}

// decodeDescriptor returns nil for source text.
func decodeDescriptor(text string) *descriptorpb.FileDescriptorProto {
	file := new(descriptorpb.FileDescriptorProto)
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil || proto.Unmarshal(b, file) != nil {
		return nil
	}
	return file
}

// setJSONName fills in a field's default JSON name, which the linker requires and generated descriptors omit.
func setJSONName(_ protoreflect.FullName, declaration proto.Message) error {
	f, ok := declaration.(*descriptorpb.FieldDescriptorProto)
	if ok && f.JsonName == nil {
		f.JsonName = new(defaultJSONName(f.GetName()))
	}
	return nil
}

func defaultJSONName(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

func usesFeatures(file *descriptorpb.FileDescriptorProto) bool {
	isFeatures := func(o *descriptorpb.UninterpretedOption) bool {
		return o.Name[0].GetNamePart() == "features" && !o.Name[0].GetIsExtension()
	}
	for _, set := range allOptions(file) {
		if set.GetFeatures() != nil || slices.ContainsFunc(set.GetUninterpretedOption(), isFeatures) {
			return true
		}
	}
	return false
}

// harmlessError matches the parser's complaints about what Java accepts and what does not affect the encoding. Each has several words, so
// that no name in another complaint can match.
var harmlessError = regexp.MustCompile(strings.Join([]string{
	"was already imported", "is already reserved", "using a reserved name", ": reserved name ", "in (disallowed )?(reserved|extension) range",
	"ranges overlap", "overlaps reserved range", "^range(,| start| end) ", "allow_alias (option|is true)", "first value of enum",
	"'features' may only", "map_entry option", "(extension ranges|default values) are not allowed", "defined more than once",
	"oneof must contain", "extend sections must",
}, "|"))

// maxRepetitions limits the errors about repeated imports and about reserved names, since the parser scans a line or a list for each.
const maxRepetitions = 100

var mapEntryLine = regexp.MustCompile(`(?m)^[ \t]*` + regexp.QuoteMeta(mapEntryComment) + `\r?$`)

func parseProtobufText(source Source) (parser.Result, error) {
	text := numericOptimize.ReplaceAllStringFunc(source.Text, nameOptimizeMode)
	text = mapEntryLine.ReplaceAllLiteralString(text, "option "+mapEntryOption+";")
	if err := checkProtobufText(text); err != nil {
		return nil, err
	}
	tree, err := parser.Parse(source.Name, strings.NewReader(text), reporter.NewHandler(nil))
	respelled := err != nil
	if respelled {
		tree, err = parser.Parse(source.Name, strings.NewReader(respell(text)), reporter.NewHandler(nil))
	}
	if err != nil {
		return nil, err
	}
	if err := checkRangeOptions(tree); err != nil {
		return nil, err
	}
	// Validation is quadratic without the limits on declarations.
	unvalidated, err := convertTree(tree, false)
	if err != nil {
		return nil, err
	}
	if err := checkDeclarations(unvalidated.FileDescriptorProto()); err != nil {
		return nil, err
	}
	parsed, err := convertTree(tree, true)
	if err != nil {
		return nil, err
	}
	if respelled {
		unescapeNames(parsed.FileDescriptorProto())
	}
	return parsed, nil
}

// convertTree builds the descriptor of a syntax tree, and tolerates harmless errors.
func convertTree(tree *ast.FileNode, validate bool) (parser.Result, error) {
	repetitions := 0
	tolerate := func(err reporter.ErrorWithPos) error {
		message := err.Unwrap().Error()
		if strings.Contains(message, " already ") || strings.Contains(message, "reserved name") {
			repetitions++
		}
		if repetitions > maxRepetitions || !harmlessError.MatchString(message) {
			return err
		}
		return nil
	}
	parsed, err := parser.ResultFromAST(tree, validate, reporter.NewHandler(reporter.NewReporter(tolerate, nil)))
	if err != nil && !errors.Is(err, reporter.ErrInvalidSource) { // which stands for the tolerated errors
		return nil, err
	}
	return parsed, nil
}

// Wire's grammar is wider than protoc's. Connect's converter takes the package from a name such as my-db.2024.orders, and Karapace mixes
// numbers and names in one reserved statement, and prints optimize_for as a number.
var (
	numericOptimize = regexp.MustCompile(`option optimize_for = [123];`)
	mixedReserved   = regexp.MustCompile(`(\breserved \d+(?:(?:,| to) \d+)*), "`)
	wireToken       = regexp.MustCompile(commentOrString + `|[=:-]\s*Infinity\b|\w[\w.-]*`)
	wireEscape      = regexp.MustCompile(`(\\[0-7abfnrtvxXuU\\'"?])|\\(.)`)
	leadingDigit    = regexp.MustCompile(`(^|\.)(\d)`)
)

const commentOrString = `(?s)//[^\n]*|/\*.*?(?:\*/|\z)|"(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?`

// These stand for the characters of a name that protoc refuses.
const (
	escapedHyphen = "_0x2D_"
	beforeDigit   = "_0x00_"
)

func nameOptimizeMode(option string) string {
	digit := len(option) - len("1;")
	return option[:digit] + descriptorpb.FileOptions_OptimizeMode(option[digit]-'0').String() + ";"
}

// respell converts text from Wire's grammar to protoc's.
func respell(text string) string {
	return wireToken.ReplaceAllStringFunc(mixedReserved.ReplaceAllString(text, `$1; reserved "`), func(token string) string {
		_, notFloat := strconv.ParseFloat(token, 64)
		_, notInteger := strconv.ParseUint(token, 0, 64)
		switch {
		case token[0] == '"', token[0] == '\'':
			return strings.ReplaceAll(wireEscape.ReplaceAllString(token, "$1$2"), "\x00", `\000`)
		case token[0] == '=', token[0] == ':', token[0] == '-':
			return strings.TrimSuffix(token, "Infinity") + "inf"
		case token[0] == '/', notFloat == nil, notInteger == nil:
			return token
		}
		return leadingDigit.ReplaceAllString(strings.ReplaceAll(token, "-", escapedHyphen), "${1}"+beforeDigit+"$2")
	})
}

func unescapeNames(file *descriptorpb.FileDescriptorProto) {
	replacer := strings.NewReplacer(escapedHyphen, "-", beforeDigit, "")
	unescape := func(_ protoreflect.FullName, declaration proto.Message) error {
		m := declaration.ProtoReflect()
		for _, name := range []protoreflect.Name{"package", "name", "type_name", "extendee", "input_type", "output_type"} {
			field := m.Descriptor().Fields().ByName(name)
			if field != nil && m.Has(field) {
				m.Set(field, protoreflect.ValueOfString(replacer.Replace(m.Get(field).String())))
			}
		}
		return nil
	}
	_ = unescape("", file)
	_ = walk.DescriptorProtos(file, unescape)
}

// unreadableInJava reports whether a text has syntax that Wire refuses, or an octal number, which it takes for decimal.
func unreadableInJava(file *ast.FileNode) (found bool) {
	if file == nil {
		return false
	}
	_ = ast.Walk(file, &ast.SimpleVisitor{}, ast.WithBefore(func(node ast.Node) error {
		switch n := node.(type) {
		case *ast.EditionNode:
			found = true
		case *ast.OptionNameNode:
			found = found || slices.ContainsFunc(n.Parts[1:], (*ast.FieldReferenceNode).IsExtension)
		case *ast.MessageLiteralNode:
			found = found || n.Open.Rune == '<'
		case *ast.FloatLiteralNode:
			found = found || strings.Contains(file.NodeInfo(n).RawText(), "+")
		case *ast.UintLiteralNode:
			text := file.NodeInfo(n).RawText()
			found = found || n.Val > 7 && text[0] == '0' && text[1] <= '9'
		}
		return nil
	}))
	return found
}
