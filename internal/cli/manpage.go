package cli

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/cli/help"
)

// ManPage writes the manual page whippet(1), with all commands and their flags.
func ManPage(w io.Writer, version string) error {
	parser, err := newParser(&grammar{}, Process{Getenv: func(string) string { return "" }})
	if err != nil {
		return err
	}
	b := bufio.NewWriter(w)
	_, _ = fmt.Fprintf(b, ".TH WHIPPET 1 \"\" \"whippet %s\"\n.SH NAME\nwhippet \\- %s\n", roff(version), roff(parser.Model.Help))
	_, _ = fmt.Fprint(b, ".SH SYNOPSIS\n.B whippet\ncommand [arguments] [options]\n.SH COMMANDS\n")
	leaves := parser.Model.Leaves(true)
	for _, leaf := range help.OnlyFeatured(leaves) {
		manCommand(b, leaf)
	}
	_, _ = fmt.Fprint(b, ".SH OPTIONS\nThese options apply to every command.\n")
	manFlags(b, parser.Model.Flags)
	_, _ = fmt.Fprint(b, ".SH OTHER COMMANDS\nThese are the commands of Iggy's CLI, and tools for special cases.\n")
	for _, leaf := range slices.DeleteFunc(leaves, help.Featured) {
		manCommand(b, leaf)
	}
	return b.Flush()
}

func manCommand(w io.Writer, leaf *kong.Node) {
	leaf.Positional = help.ShownArguments(leaf)
	_, _ = fmt.Fprintf(w, ".SS %s\n%s\n", roff(leaf.Summary()), roff(leaf.Help))
	if leaf.Detail != "" {
		_, _ = fmt.Fprintf(w, ".PP\n%s\n", roff(leaf.Detail))
	}
	if lines := help.ExamplesOf(leaf); len(lines) > 0 {
		_, _ = fmt.Fprintf(w, ".PP\n.nf\n%s\n.fi\n", strings.ReplaceAll(roff(strings.Join(lines, "\n")), "'", `\(aq`))
	}
	for _, arg := range leaf.Positional {
		manEntry(w, arg.Summary(), arg.Help)
	}
	manFlags(w, leaf.Flags)
}

func manFlags(w io.Writer, flags []*kong.Flag) {
	for _, f := range flags {
		if !f.Hidden {
			manEntry(w, f.String(), help.Plain(f.Value))
		}
	}
}

func manEntry(w io.Writer, what, help string) {
	_, _ = fmt.Fprintf(w, ".TP\n.B %s\n%s\n", roff(what), roff(help))
}

// roff escapes text: a line that starts with a dot or a quote would be a request.
func roff(s string) string {
	s = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(s)
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
			lines[i] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}
