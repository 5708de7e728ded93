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
	if file := decodeDescriptor(source.Text); file != nil {
		file.Name = &source.Name
		file.SourceCodeInfo = nil
		parsed = parser.ResultWithoutAST(file)
		err = errors.Join(checkDescriptor(file.ProtoReflect()), walk.DescriptorProtos(file, setJSONName))
	} else {
		parsed, err = parseProtobufText(source)
	}
	if err != nil {
		return nil, err
	}
	file := parsed.FileDescriptorProto()
	if file.Syntax == nil && (strings.HasPrefix(source.Text, editionComment) || usesFeatures(file)) {
		file.Syntax, file.Edition = new("editions"), descriptorpb.Edition_EDITION_2023.Enum()
	}
	if file.GetSyntax() == "editions" && file.GetEdition() != descriptorpb.Edition_EDITION_2023 {
		return nil, errors.New("only edition 2023 is supported")
	}
	return parsed, checkDeclarations(file)
}

// decodeDescriptor returns nil for source text.
func decodeDescriptor(text string) *descriptorpb.FileDescriptorProto {
	file := new(descriptorpb.FileDescriptorProto)
	if b, err := base64.StdEncoding.DecodeString(text); err != nil || proto.Unmarshal(b, file) != nil {
		return nil
	}
	return file
}

// setJSONName fills in a field's default JSON name, which the linker requires and generated descriptors omit.
func setJSONName(_ protoreflect.FullName, declaration proto.Message) error {
	if f, ok := declaration.(*descriptorpb.FieldDescriptorProto); ok && f.JsonName == nil {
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

// maxRepetitions limits the repeated imports and reserved names, since the parser scans a line for each.
const maxRepetitions = 100

func parseProtobufText(source Source) (parser.Result, error) {
	if err := checkProtobufNesting(source.Text); err != nil {
		return nil, err
	}
	text := numericOptimize.ReplaceAllStringFunc(source.Text, nameOptimizeMode)
	text = strings.ReplaceAll(text, mapEntryComment, "option "+mapEntryOption+";")
	tree, err := parser.Parse(source.Name, strings.NewReader(text), reporter.NewHandler(nil))
	respelled := err != nil
	if respelled {
		tree, err = parser.Parse(source.Name, strings.NewReader(respell(text)), reporter.NewHandler(nil))
	}
	if err != nil {
		return nil, err
	}
	repetitions := 0
	tolerate := func(err reporter.ErrorWithPos) error {
		message := err.Unwrap().Error()
		if strings.Contains(message, " already ") {
			repetitions++
		}
		if repetitions > maxRepetitions || !harmlessError.MatchString(message) {
			return err
		}
		return nil
	}
	parsed, err := parser.ResultFromAST(tree, true, reporter.NewHandler(reporter.NewReporter(tolerate, nil)))
	if err != nil && !errors.Is(err, reporter.ErrInvalidSource) { // which stands for the tolerated errors
		return nil, err
	}
	if respelled {
		unescapeNames(parsed.FileDescriptorProto())
	}
	return parsed, nil
}

// Wire's grammar is wider than protoc's. Connect's converter takes the package from a name such as my-db.2024.orders, and Karapace mixes
// numbers and names in one reserved statement, and prints optimize_for as a number.
var (
	numericOptimize = regexp.MustCompile(`option optimize_for = [123];`)
	mixedReserved   = regexp.MustCompile(`(\breserved \d+(?:(?:,| to) \d+)*), "`)
	wireToken       = regexp.MustCompile(commentOrString + `|\w[\w.-]*`)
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
		case token == "Infinity":
			return "inf"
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
			if field := m.Descriptor().Fields().ByName(name); field != nil && m.Has(field) {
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
