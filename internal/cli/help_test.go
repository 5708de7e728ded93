package cli

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/help"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

func TestOverviewFitsOneScreen(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	short, _, _ := run(t, "--help")
	lines := strings.Split(short, "\n") // the last one is for the prompt
	if len(lines) > 24 || slices.ContainsFunc(lines, func(line string) bool { return len(line) > 80 }) {
		t.Errorf("the help exceeds 80 by 24 characters:\n%s", short)
	}
	all, _, _ := run(t, "--help-all")
	var asIggy strings.Builder
	Run(t.Context(), Process{Name: "iggy", Args: []string{"--help"}, Stdout: &asIggy, Getenv: func(string) string { return "" }})
	for name, node := range commands(t) {
		if node.Depth() > 0 {
			continue
		}
		if listed := strings.Contains(short, "  "+name+"  "); listed != help.Featured(node) {
			t.Errorf("%s is in the overview: %v, but has an example: %v", name, listed, help.Featured(node))
		}
		if entry := "\n  " + name + " "; !strings.Contains(all, entry) || !strings.Contains(asIggy.String(), entry) {
			t.Errorf("--help-all or the help of iggy lacks %s", name)
		}
	}
}

func TestEveryExampleParses(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	lines := slices.Clone(help.Examples)
	for _, row := range help.OverviewRows {
		lines = append(lines, strings.TrimPrefix(row.Example, "whippet "))
	}
	for _, line := range lines {
		words, _, _ := strings.Cut(strings.ReplaceAll(line, "'", ""), " < ")
		if command, _, err := Parse(strings.Fields(words)); err != nil || !strings.HasPrefix("whippet "+line, command) {
			t.Errorf("%s: parsed as %q: %v", line, command, err)
		}
	}
}

func TestFeaturedHelpHasExamplesAndKafkaTerms(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	all := commands(t)
	iggyTerms := regexp.MustCompile(`(?i)\s(messages?|primary|primaries|polls?|purge|pat)[\s.,;]|iggy://`)
	for name, node := range all {
		if help.Featured(node) {
			help, _, _ := run(t, append(strings.Fields(name), "--help")...)
			if !strings.Contains(help, "Examples:\n  whippet "+name) || iggyTerms.MatchString(help) {
				t.Errorf("the help lacks an example, or has the term %q:\n%s", iggyTerms.FindString(help), help)
			}
		}
	}
	for other, name := range help.FeaturedInstead {
		if all[other] == nil || all[name] == nil || help.Featured(all[other]) || !help.Featured(all[name]) {
			t.Errorf("%q must be featured in place of %q", name, other)
		}
	}
	for name, flags := range help.MinorFlags {
		for flag := range strings.FieldsSeq(flags) {
			if core.FlagNamed(all[name], flag) == nil {
				t.Errorf("%s has no flag %s", name, flag)
			}
		}
	}
}

func TestShortFormsOfRpk(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"g list":                         "group list",
		"-u g g describe g":              "group describe username",
		"g offset-delete g -t orders":    "group offset-delete topic",
		"g list orders":                  "consumer-group list",
		"g delete orders billing":        "consumer-group delete",
		"topic create --topics a,b -p 3": "topic create partitions topics",
		"topic create s t 1 -p 3":        "topic create password",
		"topic consume -r a.* -g g":      "topic consume group regex",
	} {
		command, flags, err := Parse(strings.Fields(line))
		if got := strings.Join(append([]string{command}, flags...), " "); err != nil || got != "whippet "+want {
			t.Errorf("%s: %s, %v; want %s", line, got, err, want)
		}
	}
}

func TestAlertsPrescribeFeaturedCommands(t *testing.T) {
	t.Parallel()
	alerts, err := os.ReadFile("../../deploy/monitoring/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for name, node := range commands(t) {
		if !help.Featured(node) && regexp.MustCompile(`whippet `+name+`\b`).Match(alerts) {
			t.Errorf("an alert prescribes %q, which --help does not list", name)
		}
	}
}

func TestFlagsOfRpkGetAdvice(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"topic describe orders -p": "unknown flag -p.*always shown",
		"topic describe -p orders": "unknown flag -p.*always shown",
		"-p secret topic describe": `expected "<topic>`,
		"topic list -d":            "unknown flag -d.*topic describe",
		"group describe g -t":      "unknown flag -t.*--token",
		"topic list --debug":       "--debug: expected",
		"topic list --format json": "use --json",
		"group list --format=json": "use --json",
	} {
		expectOutput(t, line, exitUsage, want)
	}
}
