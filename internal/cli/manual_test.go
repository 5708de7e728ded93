package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/cli/argv"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/help"
	"github.com/whippetmq/whippet/internal/testkit/testdoc"
)

func TestManualIsCurrent(t *testing.T) {
	parser, err := newParser(&grammar{}, Process{Getenv: func(string) string { return "" }})
	if err != nil {
		t.Fatal(err)
	}
	leaves := parser.Model.Leaves(true)
	for _, f := range parser.Model.Flags {
		for letter, name := range argv.GlobalShorts {
			if f.Name == name {
				f.Short = letter
			}
		}
	}
	text := "## Common commands\n\n" + markdownCommands(help.OnlyFeatured(leaves)) +
		"\n## Global flags\n" + markdownOptions(nil, parser.Model.Flags) +
		"\n## Other commands\n\n" + markdownCommands(slices.DeleteFunc(leaves, help.Featured))
	testdoc.Check(t, "reference/commands.md", "the help texts in internal/cli", text)
}

// markdownCommands returns an index, with a line for each first word, and then a section for each command.
func markdownCommands(leaves []*kong.Node) string {
	var index, sections, previous string
	for _, leaf := range leaves {
		separator := ", "
		if first, _, _ := strings.Cut(core.CommandOf(leaf), " "); first != previous {
			separator, previous = "\n* ", first
		}
		index += fmt.Sprintf("%s[%s](#%s)", separator, core.CommandOf(leaf), strings.ReplaceAll(core.PathOf(leaf), " ", "-"))

		usage, text := core.PathOf(leaf), strings.TrimSpace(leaf.Help+"\n\n"+leaf.Detail)
		for _, arg := range help.ShownArguments(leaf) {
			usage += " " + arg.Summary()
		}
		if other := help.AlternativeTo(leaf); other != "" {
			text += " See also " + testdoc.Code(other) + "."
		}
		if lines := help.ExamplesOf(leaf); len(lines) > 0 {
			usage += "\n\nExamples:\n  " + strings.Join(lines, "\n  ")
		}
		var flags []*kong.Flag
		for n := leaf; n.Parent != nil; n = n.Parent {
			flags = append(flags, n.Flags...)
		}
		sections += fmt.Sprintf("\n### %s\n\n%s\n\n```text\n%s\n```\n%s",
			core.PathOf(leaf), testdoc.Escape(text), usage, markdownOptions(help.ShownArguments(leaf), flags))
	}
	return strings.TrimSpace(index) + "\n" + sections
}

func markdownOptions(args []*kong.Positional, flags []*kong.Flag) (rows string) {
	add := func(name string, v *kong.Value) {
		text := testdoc.Escape(help.Plain(v))
		if v.Flag != nil && v.Required {
			text += " Required."
		}
		if v.Default != "" && !strings.Contains(name, v.Default) && !strings.Contains(text, "("+v.Default) &&
			!strings.Contains(strings.ToLower(text), "default") {
			text += " Default: " + testdoc.Code(v.Default) + "."
		}
		rows += testdoc.Row(testdoc.Code(name), text)
	}
	for _, arg := range args {
		add(arg.Summary(), arg)
	}
	for _, f := range flags {
		if !f.Hidden {
			add(f.String(), f.Value)
		}
	}
	if rows == "" {
		return ""
	}
	return "\n" + testdoc.Header("Option", "Description") + rows
}
