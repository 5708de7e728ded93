package format

import (
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Karapace stores a client's descriptor as text that is not always valid Protobuf. It mixes numbers and names in one reserved statement,
// prints optimize_for as a number, and omits allow_alias.

var (
	mixedReserved   = regexp.MustCompile(`(\breserved \d+(?:(?:,| to) \d+)*), "`)
	numericOptimize = regexp.MustCompile(`\boption optimize_for = [123];`)
)

// withRepairs compiles sources. If that fails, it repairs sources[:stored], and tries again.
func withRepairs[T any](sources []Source, stored int, compile func([]Source) (T, error)) (T, error) {
	result, err := compile(sources)
	if err == nil {
		return result, nil
	}
	repaired := slices.Clone(sources)
	for i := range stored {
		repaired[i].Text = repairProtobuf(sources[i].Text)
	}
	if slices.Equal(repaired, sources) {
		return result, err
	}
	return compile(repaired)
}

func repairProtobuf(text string) string {
	text = mixedReserved.ReplaceAllString(text, `$1; reserved "`)
	text = numericOptimize.ReplaceAllStringFunc(text, func(option string) string {
		digit := len(option) - len("1;")
		return option[:digit] + descriptorpb.FileOptions_OptimizeMode(option[digit]-'0').String() + ";"
	})
	var repaired strings.Builder
	copied := 0
	for _, offset := range aliasedEnumEnds(text) {
		repaired.WriteString(text[copied:offset] + "option allow_alias = true; ")
		copied = offset
	}
	return repaired.String() + text[copied:]
}

// aliasedEnumEnds returns the offsets of the closing braces of the enums that lack allow_alias, in ascending order.
func aliasedEnumEnds(text string) (offsets []int) {
	defer func() { _ = recover() }() // the compiler has reported a panic of the parser as an error
	if hasLongLine(text) || checkProtobufNesting(text) != nil {
		return nil
	}
	file, err := parser.Parse(rootFile, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil
	}
	var visit func(ast.Node)
	visit = func(node ast.Node) {
		switch n := node.(type) {
		case *ast.MessageNode:
			for _, member := range n.Decls {
				visit(member)
			}
		case *ast.EnumNode:
			if lacksAllowAlias(n) {
				offsets = append(offsets, file.NodeInfo(n.CloseBrace).Start().Offset)
			}
		}
	}
	for _, declaration := range file.Decls {
		visit(declaration)
	}
	return offsets
}

// lacksAllowAlias reports whether an enum has no options, and two values with one number.
func lacksAllowAlias(enum *ast.EnumNode) (aliased bool) {
	seen := map[int64]bool{}
	for _, member := range enum.Decls {
		switch m := member.(type) {
		case *ast.OptionNode:
			return false
		case *ast.EnumValueNode:
			number, _ := m.Number.AsInt64()
			aliased, seen[number] = aliased || seen[number], true
		}
	}
	return aliased
}
