package cli

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/cli/argv"
	"github.com/whippetmq/whippet/internal/cli/core"
)

// Syntax lists what each command accepts, hidden commands and flags included, by the command's path. test/compat compares it with that
// of earlier releases, so an entry may disappear only when some command line stops parsing or changes its meaning.
func Syntax() (map[string][]string, error) {
	parser, err := newParser(&grammar{}, Process{Getenv: func(string) string { return "" }})
	if err != nil {
		return nil, err
	}
	syntax := map[string][]string{}
	var visit func(*kong.Node)
	visit = func(node *kong.Node) {
		var entries []string
		for _, alias := range node.Aliases {
			entries = append(entries, "alias="+alias)
		}
		syntax[core.PathOf(node)] = slices.Concat(entries, argumentSyntax(node), flagSyntax(node))
		for _, child := range node.Children {
			visit(child)
		}
	}
	visit(parser.Model.Node)
	return syntax, nil
}

// Parse parses a command line as [Run] does, without running it. It returns the command's path and the long names of the given flags.
// The tests of the manual and test/compat use it.
func Parse(args []string) (command string, flags []string, _ error) {
	p := Process{Args: args, Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }}
	parser, err := newParserFor(&grammar{}, p)
	if err != nil {
		return "", nil, err
	}
	if args, _, err = argv.Expand(parser.Model, p); err != nil {
		return "", nil, err
	}
	kctx, err := parser.Parse(args)
	if stopped, ok := errors.AsType[*kong.ParseError](err); ok && errors.Is(err, core.ErrShown) {
		kctx = stopped.Context
	} else if err != nil {
		return "", nil, err
	}
	return core.PathOf(kctx.Selected()), slices.Sorted(maps.Keys(core.GivenIn(kctx))), nil
}

// argumentSyntax lists the numbers of positional arguments that a command accepts, and the values of those that are enumerations.
func argumentSyntax(node *kong.Node) (entries []string) {
	for i, arg := range node.Positional {
		if !arg.Required {
			entries = append(entries, fmt.Sprint("arguments=", i))
		}
		if arg.IsCumulative() {
			entries = append(entries, "arguments=more")
		}
		entries = append(entries, enumSyntax(fmt.Sprint("argument", i+1), arg)...)
	}
	return append(entries, fmt.Sprint("arguments=", len(node.Positional)))
}

func flagSyntax(node *kong.Node) (entries []string) {
	if !slices.ContainsFunc(node.Flags, func(f *kong.Flag) bool { return f.Required }) {
		entries = append(entries, "no-required-flag")
	}
	for _, f := range node.Flags {
		for _, name := range append([]string{f.Name}, f.Aliases...) {
			if core.TakesValue(f) {
				name += "="
			}
			entries = append(entries, "--"+name)
		}
		if f.Short != 0 {
			entries = append(entries, fmt.Sprintf("-%c=%s", f.Short, f.Name))
		}
		if f.Tag.Negatable != "" {
			entries = append(entries, "--no-"+f.Name)
		}
		entries = append(entries, enumSyntax("--"+f.Name, f.Value)...)
	}
	// A new short flag of a command would shadow the global one.
	for letter, name := range argv.GlobalShorts {
		if core.FlagShort(node, letter) == nil {
			entries = append(entries, fmt.Sprintf("-%c=%s", letter, name))
		}
	}
	return entries
}

func enumSyntax(name string, v *kong.Value) (entries []string) {
	for _, value := range v.EnumSlice() {
		if value != "" {
			entries = append(entries, name+"="+value)
		}
	}
	return entries
}
