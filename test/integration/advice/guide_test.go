package advice

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// checklist has the steps that some remedy must take.
type checklist struct {
	mu   sync.Mutex
	done map[step]bool
}

// step is a command of a guide, or without one, reading the guide.
type step struct{ guide, command string }

func (c *checklist) note(s step, done bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done == nil {
		c.done = map[step]bool{}
	}
	c.done[s] = c.done[s] || done
}

func (c *checklist) expectAllDone(t *testing.T) {
	for s, done := range c.done {
		if !done && s.command == "" {
			t.Errorf("no remedy follows %s", s.guide)
		} else if !done {
			t.Errorf("no remedy runs %q of %s", s.command, s.guide)
		}
	}
}

// printedCommand matches a command in a sentence, or a line of a code block without its comment.
var printedCommand = regexp.MustCompile("(?:`|run: )whippet\\s([^`]*[^` ])|(?m)^ *whippet ([^#\n]*)")

// commandsOf returns the commands of a text, without the program's name.
func commandsOf(text string) []string {
	found := map[string]bool{}
	for _, match := range printedCommand.FindAllStringSubmatch(text, -1) {
		found[inOneLine(match[1]+match[2])] = true
	}
	return slices.Sorted(maps.Keys(found))
}

func inOneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// guide is a text that an operator follows: a finding, a runbook, or a section of the manual.
type guide struct {
	reader     *operator
	name, text string
	steps      *checklist
}

func (o *operator) newGuide(name, text string, steps *checklist) *guide {
	steps.note(step{name, ""}, true)
	for _, command := range commandsOf(text) {
		steps.note(step{name, command}, false)
	}
	return &guide{o, name, text, steps}
}

// saying ties a remedy to the words that it follows, so that a change of the advice fails the test.
func (g *guide) saying(words ...string) *guide {
	g.reader.T.Helper()
	for _, w := range words {
		if !strings.Contains(inOneLine(g.text), w) {
			g.reader.T.Fatalf("%s does not say %q: %s", g.name, w, g.text)
		}
	}
	return g
}

// printedWith returns the shortest command that begins with some words. It replaces placeholders, which come in pairs with their values.
func (g *guide) printedWith(words string, placeholders ...string) string {
	g.reader.T.Helper()
	commands := commandsOf(g.text)
	i := slices.IndexFunc(commands, func(command string) bool { return strings.HasPrefix(command, words) })
	if i < 0 {
		g.reader.T.Fatalf("%s has no command %q, only %q", g.name, words, commands)
	}
	g.steps.note(step{g.name, commands[i]}, true)
	return strings.NewReplacer(placeholders...).Replace(commands[i])
}

// run runs a command of the guide, which must succeed.
func (g *guide) run(words string, placeholders ...string) {
	g.reader.T.Helper()
	g.reader.whippet(g.printedWith(words, placeholders...))
}

// inspect runs a command of the guide that changes nothing. Its output must match a pattern for the cause.
func (g *guide) inspect(words, cause string, placeholders ...string) {
	g.reader.T.Helper()
	g.reader.expectOutput(g.printedWith(words, placeholders...), cause)
}

// expectOutput ignores the exit code, because a status command may fail for what it shows.
func (o *operator) expectOutput(line, pattern string) {
	o.T.Helper()
	_, stdout, stderr := o.try(line)
	if !regexp.MustCompile(pattern).MatchString(stdout + stderr) {
		o.T.Fatalf("whippet %s does not show %q:\n%s%s", line, pattern, stdout, stderr)
	}
}
