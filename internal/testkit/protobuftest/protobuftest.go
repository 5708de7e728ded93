// Package protobuftest generates Protobuf files that protocompile accepts, and their descriptors.
//
// The files use few names, so that these often shadow each other. The generator knows few of the language's rules: it deletes the
// statements that the compiler refuses.
package protobuftest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// Schema is a file with its imports.
type Schema struct {
	// Sources has the file itself last.
	Sources []format.Source
	// Files has the library's descriptor of each source.
	Files linker.Files
}

// Root returns the library's descriptor of the last source.
func (s Schema) Root() linker.File { return s.Files[len(s.Files)-1] }

func (s Schema) String() (text string) {
	for _, source := range s.Sources {
		text += fmt.Sprintf("// %s\n%s\n", source.Name, source.Text)
	}
	return text
}

// Compile compiles a text that may import the schema's references. With an error, it returns the numbers of the refused lines.
func (s Schema) Compile(name, text string) (_ linker.File, refused []int, first error) {
	resolve := func(path string) (protocompile.SearchResult, error) {
		imported := s.Files.FindFileByPath(path)
		switch {
		case path == name:
			return protocompile.SearchResult{Source: strings.NewReader(text)}, nil
		case imported != nil:
			return protocompile.SearchResult{Desc: imported}, nil
		}
		return protocompile.SearchResult{}, fmt.Errorf("%s not found", path)
	}
	collect := func(err reporter.ErrorWithPos) error {
		refused = append(refused, err.GetPosition().Line)
		if first == nil {
			first = err
		}
		return nil
	}
	compiler := protocompile.Compiler{
		Resolver: protocompile.WithStandardImports(protocompile.ResolverFunc(resolve)), Reporter: reporter.NewReporter(collect, nil),
	}
	files, err := compiler.Compile(context.Background(), name)
	if err != nil {
		return nil, refused, fmt.Errorf("%w: %v", err, first)
	}
	return files[0], nil, nil
}

// rules has the type of the options that are messages.
const rules = `syntax = "proto2"; package o; enum Level { LOW = 0; HIGH = 1; } extend Rule { optional sint64 more = 9; }
message Rule { optional float f = 1; repeated Rule r = 2; map<string, Level> m = 3; optional group G = 4 { repeated bytes b = 1; }
extensions 9; }`

// Generate returns a file with up to two generated imports.
func Generate(t testing.TB, random *rand.Rand) (s Schema) {
	g := generator{random: random, declared: map[protoreflect.FullName]bool{}, names: map[string][]protoreflect.FullName{}}
	g.types = map[protoreflect.FullName]string{}
	s.add(t, "rules", []string{rules})
	for i := range 1 + random.IntN(3) {
		s.add(t, fmt.Sprint("file", i), g.file(i))
	}
	return s
}

// add deletes the refused lines, with the blocks that they open, until the rest compiles.
func (s *Schema) add(t testing.TB, name string, lines []string) {
	indent := func(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }
	for {
		text := strings.Join(lines, "\n")
		file, refused, err := s.Compile(name, text)
		if err == nil {
			s.Sources = append(s.Sources, format.Source{Name: name, Text: text})
			s.Files = append(s.Files, file)
			return
		}
		slices.Sort(refused)
		if len(refused) == 0 || refused[0] < 2 {
			t.Fatalf("%v\n%v\n%s", err, s, text)
		}
		for _, number := range slices.Backward(slices.Compact(refused)) {
			end := number
			if strings.HasSuffix(lines[number-1], "{") {
				end += 1 + slices.IndexFunc(lines[number:], func(line string) bool { return indent(line) == indent(lines[number-1]) })
			}
			lines = slices.Delete(lines, number-1, end)
		}
	}
}

// literals has values of each type, separated by spaces.
var literals = map[string]string{
	"int32": "0 -1 010 0x7fffffff", "sint64": "-9223372036854775808 7", "uint64": "18446744073709551615 1", "fixed32": "4294967295",
	"double": "0.1 -0.0 1e+30 1e18 9223372036854775808 5e-324 inf -inf nan", "float": "0.1 -3 16777217 3.4e38 -inf", "bool": "true false",
	"string": `"" "é%d" 'a"\\' "\t\n\0011" "a""b" "\U0001F600"`, "bytes": `"\xff\0" "\?'"`, ".o.Level": "LOW HIGH",
	".o.Rule": `{} {f:1.5,r{},r<f:-inf>} {m{key:"b",value:HIGH},m{key:"a"}} {[o.more]:-1} {G{b:["\xff",""]}}`,
}

const (
	scalars    = "int32 sint64 uint64 fixed32 double float bool string bytes"
	typeNames  = "A B C D a p"
	fieldNames = "a b_c d_1 e f_ g x y A B p q"
)

// builtInOptions has the standard options of each kind of declaration.
var builtInOptions = map[string]string{
	"File": `java_package="j" optimize_for=CODE_SIZE features.field_presence=IMPLICIT features.enum_type=CLOSED`, "Message": "deprecated=true",
	"Field": `json_name="j" deprecated=false features.message_encoding=DELIMITED features.field_presence=EXPLICIT`,
	"Enum":  "deprecated=true", "EnumValue": "deprecated=true", "Method": "idempotency_level=IDEMPOTENT",
}

type generator struct {
	random   *rand.Rand
	declared map[protoreflect.FullName]bool
	names    map[string][]protoreflect.FullName // by kind: type, message, or the kind of declaration that an option is for
	types    map[protoreflect.FullName]string   // of the options

	syntax       string
	lines        []string
	depth, count int
}

func (g *generator) pick(words string) string {
	list := strings.Fields(words)
	return strings.TrimPrefix(list[g.random.IntN(len(list))], "~") // which stands for nothing
}

func (g *generator) linef(format string, args ...any) {
	g.lines = append(g.lines, strings.Repeat(" ", g.depth)+fmt.Sprintf(format, args...))
}

func (g *generator) block(head string, body func()) {
	g.linef("%s {", head)
	g.depth++
	body()
	g.depth--
	g.linef("}")
}

// declare returns a name that is new in a scope, preferably one of some words.
func (g *generator) declare(scope protoreflect.FullName, words string, kinds ...string) protoreflect.FullName {
	name := scope.Append(protoreflect.Name(g.pick(words)))
	if g.declared[name] {
		name += protoreflect.FullName(fmt.Sprint(len(g.declared)))
	}
	g.declared[name] = true
	for _, kind := range kinds {
		g.names[kind] = append(g.names[kind], name)
	}
	return name
}

// A placeholder such as «type:p.A» stands for a name that is used in a scope. It is replaced last, so that it can refer forward.
var placeholder = regexp.MustCompile(`«(\w+):([\w.]*)»`)

var withoutEmptyOptions = strings.NewReplacer("option ;", "// no option", "[]", "")

func (g *generator) file(number int) []string {
	g.lines = nil
	g.syntax = g.pick("proto2 proto2 proto3 proto3 2023")
	g.linef("%s", strings.Replace(`syntax = "`+g.syntax+`";`, `syntax = "2023"`, `edition = "2023"`, 1))
	scope := protoreflect.FullName(g.pick("~ p p p.q q q.p p.p"))
	if scope != "" {
		g.linef("package %s;", scope)
	}
	g.linef(`import "rules"; import "google/protobuf/descriptor.proto";`)
	for i := range number {
		if i == number-1 || g.random.IntN(2) == 0 {
			g.linef(`import %s "file%d";`, g.pick("~ public"), i)
		}
	}
	g.option("File", scope)
	g.message(scope, "message %s", typeNames)
	for range 2 + g.random.IntN(6) {
		g.declaration(scope)
	}
	if g.random.IntN(3) == 0 {
		service := g.declare(scope, "S")
		g.block("service "+string(service.Name()), func() {
			method := g.declare(service, typeNames).Name()
			head := fmt.Sprintf("rpc %s(%s «message:%s») returns («message:%[3]s»)", method, g.pick("~ stream"), service)
			g.block(head, func() { g.option("Method", service) })
		})
	}
	for i, line := range g.lines {
		g.lines[i] = withoutEmptyOptions.Replace(placeholder.ReplaceAllStringFunc(line, g.fill))
	}
	return g.lines
}

func (g *generator) fill(text string) string {
	match := placeholder.FindStringSubmatch(text)
	kind := match[1]
	names := g.names[kind]
	if builtInOptions[kind] != "" && (len(names) == 0 || g.random.IntN(4) == 0) {
		return g.pick(builtInOptions[kind])
	}
	if len(names) == 0 {
		return ""
	}
	target := names[g.random.IntN(len(names))]
	spellings := "." + string(target) + " " + string(target)
	for scope := protoreflect.FullName(match[2]); scope != ""; scope = scope.Parent() {
		relative, within := strings.CutPrefix(string(target), string(scope)+".")
		if within {
			spellings += " " + relative
		}
	}
	if g.types[target] == "" {
		return g.pick(spellings)
	}
	return fmt.Sprintf("(%s) = %s", g.pick(spellings), g.pick(literals[g.types[target]]))
}

func (g *generator) option(kind string, scope protoreflect.FullName) {
	if g.random.IntN(3) == 0 {
		g.linef("option «%s:%s»;", kind, scope)
	}
}

func (g *generator) bracket(kind string, scope protoreflect.FullName) string {
	return g.pick(fmt.Sprintf("~ ~ [«%s:%s»]", kind, scope))
}

// declaration writes what both a file and a message can contain.
func (g *generator) declaration(scope protoreflect.FullName) {
	g.count++
	number := 1000 + g.count
	switch g.pick("message message message enum option option extension") {
	case "message":
		if g.depth < 3 {
			g.message(scope, "message %s", typeNames)
		}
	case "enum":
		g.block("enum "+string(g.declare(scope, typeNames, "type").Name()), func() {
			g.option("Enum", scope)
			g.linef("%s = 0 %s;", g.declare(scope, "V W A").Name(), g.bracket("EnumValue", scope))
			g.linef("%s = %s;", g.declare(scope, "V W").Name(), g.pick("1 -1 2147483647"))
			g.linef("reserved %s;", strings.ReplaceAll(g.pick(`5 -9_to_-7,3 9_to_max "R"`), "_", " "))
		})
	case "option":
		kind := g.pick("File Message Message Field Field Field Oneof Enum EnumValue ExtensionRange Method")
		name := g.declare(scope, "x y", kind)
		g.types[name] = g.pick(scalars + " .o.Level .o.Rule .o.Rule .o.Rule")
		g.block("extend google.protobuf."+kind+"Options", func() { g.linef("%s %s %s = %d;", g.label(), g.types[name], name.Name(), number) })
	case "extension":
		if g.syntax != "proto3" {
			g.block(fmt.Sprintf("extend «message:%s»", scope), func() { g.field(scope, g.label(), number) })
		}
	}
}

func (g *generator) label() string {
	return g.pick(map[string]string{"proto2": "optional optional repeated", "proto3": "~ optional repeated", "2023": "~ ~ repeated"}[g.syntax])
}

// message writes a message or a group, whose head has a verb for its name.
func (g *generator) message(scope protoreflect.FullName, head, names string) {
	name := g.declare(scope, names, "type", "message")
	numbers := g.random.Perm(20)
	next := func() int {
		numbers = numbers[1:]
		return 1 + numbers[0]
	}
	g.block(fmt.Sprintf(head, name.Name()), func() {
		g.option("Message", scope)
		for range g.random.IntN(7 - min(g.depth, 5)) {
			switch g.pick("field field field required map oneof reserved nested nested nested") {
			case "field":
				g.field(name, g.label(), next())
			case "required":
				g.field(name, strings.Replace(g.label(), "optional", "required", 1), next())
			case "map":
				g.linef("map<%s, %s> %s = %d;", g.pick("string bool sint64"), g.fieldType(name), g.declare(name, fieldNames).Name(), next())
			case "oneof":
				g.block("oneof "+string(g.declare(name, fieldNames).Name()), func() {
					g.option("Oneof", name)
					g.field(name, "", next())
					g.field(name, "", next())
				})
			case "reserved":
				g.linef("reserved %s;", strings.ReplaceAll(g.pick(`90 70_to_80,60 "r","n"`), "_", " "))
			case "nested":
				g.declaration(name)
			}
		}
		if g.syntax != "proto3" {
			g.linef("extensions 1000 to %s %s;", g.pick("max 2000"), g.bracket("ExtensionRange", name))
		}
	})
}

func (g *generator) fieldType(scope protoreflect.FullName) string {
	if g.random.IntN(2) == 0 {
		return g.pick(scalars + " .o.Level")
	}
	return fmt.Sprintf("«type:%s»", scope)
}

func (g *generator) field(scope protoreflect.FullName, label string, number int) {
	if g.syntax == "proto2" && g.depth < 4 && g.random.IntN(6) == 0 {
		g.message(scope, strings.TrimSpace(fmt.Sprintf("%s group %%s = %d", label, number)), "G H C")
		return
	}
	kind := g.fieldType(scope)
	options := g.bracket("Field", scope)
	if literals[kind] != "" && g.syntax != "proto3" && label != "repeated" && g.random.IntN(2) == 0 {
		options = "[default = " + g.pick(literals[kind]) + "]"
	}
	if label == "repeated" && g.random.IntN(3) == 0 { // the compiler panics if a field without a label has this option
		options = g.pick("[packed=true] [packed=false]")
	}
	g.linef("%s %d %s;", strings.TrimSpace(fmt.Sprintf("%s %s %s =", label, kind, g.declare(scope, fieldNames).Name())), number, options)
}
