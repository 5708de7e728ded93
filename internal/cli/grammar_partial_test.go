package cli

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

func TestParserHasAllCommandsUnlessOneIsSelected(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	full, err := newParser(&grammar{}, Process{})
	if err != nil {
		t.Fatal(err)
	}
	all := len(full.Model.Children)
	for line, want := range map[string]int{
		"topic list orders":             1,
		"t list orders":                 1,
		"offset get a b d 0":            1,
		"-qu user --by=name topic list": 2,
		"":                              all,
		"--help":                        all,
		"--username user --help":        all,
		"-u user -h":                    all,
		"topik list user":               all,
		"--unknown topic list":          all,
		"-- topic":                      all,
		core.CompleteCommand + " topic": all,
	} {
		parser, err := newParserFor(&grammar{}, Process{Args: strings.Fields(line)})
		if err != nil {
			t.Fatal(err)
		}
		if got := len(parser.Model.Children); got != want {
			t.Errorf("%q: the parser has %d commands, want %d", line, got, want)
		}
		if got, want := len(parser.Model.Flags), len(full.Model.Flags); got != want {
			t.Errorf("%q: the parser has %d global flags, want %d", line, got, want)
		}
	}
}

func TestParserHasAllSubcommandsUnlessOneIsSelected(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	for line, selected := range map[string]bool{
		"topic list": true, "--json t ls create": true, "topic": false, "topic lsit create": false, "topic --help": false,
		"--password t ls topic": false,
	} {
		parser, err := newParserFor(&grammar{}, Process{Args: strings.Fields(line)})
		if err != nil {
			t.Fatal(err)
		}
		if n := len(core.ChildNamed(parser.Model.Node, "topic").Children); (n == 1) != selected {
			t.Errorf("%q: topic has %d subcommands", line, n)
		}
	}
}

func TestHintsNameCommandsOfOtherGroups(t *testing.T) {
	t.Parallel()
	var stderr strings.Builder
	code := Run(t.Context(), Process{Args: []string{"stream", "publish"}, Stderr: &stderr, Getenv: func(string) string { return "" }})
	if code != exitUsage || !strings.Contains(stderr.String(), `"whippet topic produce"`) {
		t.Errorf("exit code %d: %s", code, &stderr)
	}
}
