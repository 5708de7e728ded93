package cli

import (
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// newParserFor builds a parser for p.Args. Building all commands takes longer than most of them take to run, so the parser has only the
// top-level commands that an argument names, if the first word is one of them.
func newParserFor(g *grammar, p Process) (*kong.Kong, error) {
	var unused []string
	for field := range reflect.TypeFor[grammar]().Fields() {
		names := append(strings.Split(field.Tag.Get("aliases"), ","), field.Tag.Get("name"))
		if field.Name == "Group" {
			names = append(names, "g") // see expandGroupAlias
		}
		if !field.Anonymous && !slices.ContainsFunc(p.Args, func(arg string) bool { return slices.Contains(names, arg) }) {
			unused = append(unused, field.Name)
		}
	}
	parser, err := newParser(g, p, kong.IgnoreFields(`^grammar\.(`+strings.Join(unused, "|")+`)$`))
	if err != nil || startsWithCommand(parser.Model, expandShorts(parser.Model, p.Args)) {
		return parser, err
	}
	return newParser(g, p)
}

// startsWithCommand reports whether the first argument after the long global options names a command of app.
func startsWithCommand(app *kong.Application, args []string) bool {
	for i := 0; i < len(args); i++ {
		option, long := strings.CutPrefix(args[i], "--")
		if !long {
			return childNamed(app.Node, args[i]) != nil
		}
		name, _, hasValue := strings.Cut(option, "=")
		f := flagNamed(app.Node, name)
		if f == nil {
			return false
		}
		if takesValue(f) && !hasValue {
			i++
		}
	}
	return false
}

// inFullGrammar returns the counterpart of node in a model that has all commands.
func inFullGrammar(node *kong.Node) *kong.Node {
	parser, err := newParser(&grammar{}, Process{})
	if err != nil { // a test builds the full grammar
		return node
	}
	full := parser.Model.Node
	for _, word := range strings.Fields(pathOf(node))[1:] {
		full = childNamed(full, word)
	}
	return full
}
