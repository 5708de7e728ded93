package cli

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"github.com/alecthomas/kong"
)

// ManPage writes the manual page whippet(1), with all commands and their flags.
func ManPage(w io.Writer, version string) error {
	parser, err := newParser(&grammar{}, Process{Getenv: func(string) string { return "" }})
	if err != nil {
		return err
	}
	b := bufio.NewWriter(w)
	_, _ = fmt.Fprintf(b, ".TH WHIPPET 1 \"\" \"whippet %s\"\n.SH NAME\nwhippet \\- %s\n", roff(version), roff(parser.Model.Help))
	_, _ = fmt.Fprint(b, ".SH SYNOPSIS\n.B whippet\ncommand [arguments] [options]\n.SH OPTIONS\nThese options apply to every command.\n")
	manFlags(b, parser.Model.Flags)
	_, _ = fmt.Fprint(b, ".SH COMMANDS\n")
	for _, leaf := range parser.Model.Leaves(true) {
		_, _ = fmt.Fprintf(b, ".SS %s\n%s\n", roff(leaf.Summary()), roff(leaf.Help))
		if leaf.Detail != "" {
			_, _ = fmt.Fprintf(b, ".PP\n%s\n", roff(leaf.Detail))
		}
		for _, arg := range leaf.Positional {
			manEntry(b, arg.Summary(), arg.Help)
		}
		manFlags(b, leaf.Flags)
	}
	return b.Flush()
}

func manFlags(w io.Writer, flags []*kong.Flag) {
	for _, f := range flags {
		if !f.Hidden {
			manEntry(w, f.String(), plainHelp(f.Value))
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
