package advice

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/whippetmq/whippet/internal/testkit/promql"
)

const (
	alertsFile = "../../../deploy/monitoring/alerts.yaml"
	manualPage = "../../../docs/operations/troubleshoot.md"
)

// library has the advice that is not printed by a node.
type library struct {
	rules    map[string]rule
	sections map[string]string // of the manual's page, by anchor
	steps    checklist
}

func readLibrary(t *testing.T) *library {
	l := &library{rules: readRules(t), sections: map[string]string{}}
	heading := regexp.MustCompile(`^#+ (.*)`)
	var anchor string
	for line := range strings.Lines(string(readFile(t, manualPage))) {
		title := heading.FindStringSubmatch(line)
		if title != nil {
			anchor = "#" + strings.ReplaceAll(strings.ToLower(title[1]), " ", "-")
		}
		l.sections[anchor] += line
	}
	return l
}

func readFile(t *testing.T, name string) []byte {
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func readRules(t *testing.T) map[string]rule {
	var file struct{ Groups []struct{ Rules []rule } }
	err := yaml.Unmarshal(readFile(t, alertsFile), &file)
	if err != nil {
		t.Fatal(err)
	}
	rules := map[string]rule{}
	for _, group := range file.Groups {
		for _, r := range group.Rules {
			r.query, err = promql.Parse(r.Expr)
			if err != nil {
				t.Fatal(err)
			}
			rules[r.Alert] = r
		}
	}
	return rules
}

// expectAllFollowed expects that the remedies have read every runbook, and run every command.
func (l *library) expectAllFollowed(t *testing.T) {
	for name := range l.rules {
		l.steps.note(step{name, ""}, false)
	}
	for anchor, text := range l.sections {
		for _, command := range commandsOf(text) {
			l.steps.note(step{anchor, command}, false)
		}
	}
	l.steps.expectAllDone(t)
}

// section returns a section of the manual's page, which must have the words.
func (o *operator) section(anchor string, words ...string) *guide {
	o.T.Helper()
	return o.newGuide(anchor, o.library.sections[anchor], &o.library.steps).saying(words...)
}
