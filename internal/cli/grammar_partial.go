package cli

import (
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/cli/argv"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/groupcmd"
)

// newParserFor builds a parser for p.Args. Building all commands takes longer than most of them take to run, so the parser has only the
// top-level commands that an argument names, if the first word is one of them. Likewise for their subcommands.
func newParserFor(g *grammar, p Process) (*kong.Kong, error) {
	named, others := splitCommands(reflect.TypeFor[grammar](), p.Args)
	omitted := []string{others}
	if len(named) == 1 {
		next := 1 + slices.IndexFunc(p.Args, func(arg string) bool { return namesCommand(arg, named[0]) })
		// With a second mention, the first could be the value of a flag.
		repeated := slices.ContainsFunc(p.Args[next:], func(arg string) bool { return namesCommand(arg, named[0]) })
		if selected, siblings := splitCommands(named[0].Type, p.Args[next:min(next+1, len(p.Args))]); len(selected) > 0 && !repeated {
			omitted = append(omitted, siblings)
		}
	}
	parser, err := newParser(g, p, kong.IgnoreFields(omitted...))
	if err != nil || startsWithCommand(parser.Model, argv.ExpandShorts(parser.Model, p.Args)) {
		return parser, err
	}
	return newParser(g, p)
}

// splitCommands returns the commands of parent that an argument names, and a pattern for kong.IgnoreFields that matches the others.
func splitCommands(parent reflect.Type, args []string) (named []reflect.StructField, others string) {
	var unused []string
	for field := range parent.Fields() {
		if _, isCommand := field.Tag.Lookup("cmd"); !isCommand {
			continue
		}
		if slices.ContainsFunc(args, func(arg string) bool { return namesCommand(arg, field) }) {
			named = append(named, field)
		} else {
			unused = append(unused, field.Name)
		}
	}
	return named, `^` + parent.Name() + `\.(` + strings.Join(unused, "|") + `)$`
}

func namesCommand(arg string, command reflect.StructField) bool {
	return arg == command.Tag.Get("name") || arg != "" && slices.Contains(strings.Split(command.Tag.Get("aliases"), ","), arg) ||
		arg == "g" && command.Type == reflect.TypeFor[groupcmd.Cmd]() // see argv.expandGroupAlias
}

// startsWithCommand reports whether the first argument after the long global options names a command of app.
func startsWithCommand(app *kong.Application, args []string) bool {
	for i := 0; i < len(args); i++ {
		option, long := strings.CutPrefix(args[i], "--")
		if !long {
			return core.ChildNamed(app.Node, args[i]) != nil
		}
		name, _, hasValue := strings.Cut(option, "=")
		f := core.FlagNamed(app.Node, name)
		if f == nil {
			return false
		}
		if core.TakesValue(f) && !hasValue {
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
	for _, word := range strings.Fields(core.PathOf(node))[1:] {
		full = core.ChildNamed(full, word)
	}
	return full
}
