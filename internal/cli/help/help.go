package help

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/cli/argv"
	"github.com/whippetmq/whippet/internal/cli/clustercmd"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
)

// Flag prints help where it is met and ends parsing. It is the type of -h, --help and --help-all.
type Flag bool

// IgnoreDefault keeps the hook from running when the flag was not given.
func (Flag) IgnoreDefault() {}

// BeforeReset is called by the parser as soon as it knows the command, before anything is checked.
func (Flag) BeforeReset(ctx *kong.Context, p *core.Process) error {
	if err := printHelp(ctx, p); err != nil {
		return err
	}
	return core.ErrShown
}

// VersionFlag prints the version and ends parsing.
type VersionFlag bool

// IgnoreDefault keeps the hook from running when the flag was not given.
func (VersionFlag) IgnoreDefault() {}

// BeforeReset is called by the parser when it has met the flag.
func (VersionFlag) BeforeReset(ctx *kong.Context, p *core.Process) error {
	if core.GivenIn(ctx)["json"] {
		(&output.Printer{W: p.Stdout, JSON: true}).Document(clustercmd.VersionDocument(p.Version))
		return core.ErrShown
	}
	_, _ = fmt.Fprintf(p.Stdout, "whippet %s\n", p.Version)
	return core.ErrShown
}

func printHelp(ctx *kong.Context, p *core.Process) error {
	node, all := ctx.Selected(), core.GivenIn(ctx)["help-all"]
	long := all || slices.Contains(p.Args, "--help")
	switch {
	case p.Name == core.IggyName:
		core.FlagNamed(ctx.Model.Node, "help-all").Hidden = true
		return printFullHelp(ctx, long)
	case node == nil && all:
		return printFullHelp(ctx, long)
	case node == nil:
		_, err := io.WriteString(p.Stdout, overviewText())
		return err
	}
	var footer string
	if lines := ExamplesOf(node); len(lines) > 0 {
		footer = "\nExamples:\n  " + strings.Join(lines, "\n  ") + "\n"
	}
	if other := AlternativeTo(node); other != "" {
		node.Help += fmt.Sprintf(" See also %q.", other)
	}
	if Featured(node) && !all {
		footer += fmt.Sprintf("\nAll commands and flags: %s --help-all\n", core.PathOf(node))
		if node.Leaf() && core.UsesConnection(ctx) {
			footer += globalFlagsLine
		}
		reduceToFeatured(node)
	}
	if err := printFullHelp(ctx, long); err != nil {
		return err
	}
	_, err := io.WriteString(p.Stdout, footer)
	return err
}

const globalFlagsLine = "Global flags: --brokers HOST:PORT, -u USER, --command-config FILE, --json\n"

func overviewText() string {
	var b strings.Builder
	b.WriteString("Usage: whippet <command> [flags]\n")
	for _, row := range OverviewRows {
		fmt.Fprintf(&b, "%-9s%-13s%-27s%s\n", row.task, row.command, row.summary, row.Example)
	}
	return b.String() + globalFlagsLine + "Examples and flags of a command: whippet <command> --help\n" +
		"All commands, including Iggy's, version and completion: whippet --help-all\n"
}

// reduceToFeatured removes from the model what only --help-all shows of a command. The model cannot parse afterwards.
func reduceToFeatured(node *kong.Node) {
	minor := strings.Fields(MinorFlags[core.CommandOf(node)])
	node.Flags = slices.DeleteFunc(node.Flags, func(f *kong.Flag) bool { return slices.Contains(minor, f.Name) })
	node.Positional, node.Children, node.Aliases = ShownArguments(node), OnlyFeatured(node.Children), nil
	for _, child := range node.Children {
		child.Aliases, child.Parent = nil, nil // so that it is listed by its name alone
	}
	for n := node.Parent; n != nil; n = n.Parent {
		n.Aliases, n.Flags = nil, nil
	}
}

// printFullHelp prints all that the model has of the selected command; long includes the connection options.
func printFullHelp(ctx *kong.Context, long bool) error {
	selected := ctx.Selected()
	if !long && selected != nil {
		for _, f := range ctx.Model.Flags {
			if f.Group != nil {
				f.Hidden = true
			}
		}
	}
	// The letters of global options are shown where the command leaves them free.
	for _, f := range ctx.Model.Flags {
		for letter, name := range argv.GlobalShorts {
			if f.Name == name && (selected == nil || core.FlagShort(selected, letter) == nil) {
				f.Short = letter
			}
		}
	}
	return kong.DefaultHelpPrinter(kong.HelpOptions{
		Compact: true, NoExpandSubcommands: true, WrapUpperBound: 120, FlagsLast: true, ValueFormatter: Plain,
	}, ctx)
}

// Plain is the help text of a flag, with the variable that sets it.
func Plain(v *kong.Value) string {
	if len(v.Tag.Envs) == 0 {
		return v.Help
	}
	return fmt.Sprintf("%s ($%s)", v.Help, v.Tag.Envs[0])
}

// Overview is what the command prints without arguments.
func Overview(parser *kong.Kong, p core.Process) {
	if p.Name == core.IggyName {
		_, _ = fmt.Fprint(p.Stdout, banner, "\n")
	}
	if ctx, err := kong.Trace(parser, nil); err == nil {
		_ = printHelp(ctx, &p)
	}
}

const banner = `
 __      __.__    .__                      __
/  \    /  \  |__ |__|_____ ______   _____/  |_
\   \/\/   /  |  \|  \____ \\____ \_/ __ \   __\
 \        /|   Y  \  |  |_> >  |_> >  ___/|  |
  \__/\  / |___|  /__|   __/|   __/ \___  >__|
       \/       \/   |__|   |__|        \/
`
