package diagnosis

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/whippetmq/whippet/wire"
)

// Step is advice. Every command in its text is rendered from one of its Commands, so that a test runs what an operator reads.
type Step struct {
	Text     string
	Commands []wire.AdvisedCommand
}

func (s Step) String() string { return s.Text }

// advise formats a step, which has the commands of the steps among the arguments.
func advise(format string, args ...any) Step {
	s := Step{Text: fmt.Sprintf(format, args...)}
	for _, arg := range args {
		part, isStep := arg.(Step)
		if isStep {
			s.Commands = append(s.Commands, part.Commands...)
		}
	}
	return s
}

// command formats a command of the CLI. Its strings are names, and each becomes one word.
func command(format string, args ...any) Step {
	words := make([]any, len(args))
	for i, arg := range args {
		words[i] = arg
		name, isName := arg.(string)
		if isName {
			words[i] = argument(name)
		}
	}
	line := fmt.Sprintf(format, words...)
	return Step{"`whippet " + line + "`", []wire.AdvisedCommand{{Args: strings.Fields(line)}}}
}

// lossy is command for one that can delete records, or keep them from their consumers for good.
func lossy(format string, args ...any) Step {
	s := command(format, args...)
	s.Text += " (can lose records)"
	s.Commands[0].CanLoseRecords = true
	return s
}

// argument returns a name as a word of a command. Clients choose names, and operators paste commands into any shell, so a name that
// would need quoting is replaced by a placeholder.
func argument(name string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-", r)
	}
	if strings.HasPrefix(name, "-") || strings.ContainsFunc(name, special) {
		return "NAME"
	}
	return name
}

// advice returns the commands in the form of a finding.
func advice(commands []wire.AdvisedCommand) *wire.Advice {
	if len(commands) == 0 {
		return nil
	}
	return &wire.Advice{Commands: commands}
}
