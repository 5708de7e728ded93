package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/wire"
)

// Two arguments are a stream and a topic, so lists and patterns come by flag. A flag with the tag "selects" replaces the arguments.

// waiveArguments makes a command's arguments optional if a flag replaces them.
func waiveArguments(app *kong.Application, args []string) error {
	line := scanArguments(app, args)
	for _, i := range line.flags {
		name, _, _ := strings.Cut(args[i], "=")
		f := flagNamed(line.node, strings.TrimPrefix(name, "--"))
		if f == nil {
			f = flagShort(line.node, []rune(args[i])[1])
		}
		if f == nil || !f.Tag.Has("selects") {
			continue
		}
		if len(line.words) > 0 {
			return badUsage("--%s replaces the arguments, but %q is one: separate names with commas, and quote a pattern",
				f.Name, args[line.words[0]])
		}
		for _, p := range line.node.Positional {
			p.Required = false
		}
	}
	return nil
}

// pattern is a regular expression for whole names. The zero value matches every name.
type pattern struct {
	text  string
	whole *regexp.Regexp
}

// Decode refuses an empty pattern, as from an unset variable.
func (p *pattern) Decode(ctx *kong.DecodeContext) (err error) {
	if p.text, err = popText(ctx.Scan); err != nil {
		return err
	}
	if p.text == "" {
		return errors.New("the pattern is empty")
	}
	if _, err = regexp.Compile(p.text); err != nil { // alone, so that a stray parenthesis cannot escape the anchors
		return fmt.Errorf("%w; write .* for any text", err)
	}
	p.whole, err = regexp.Compile("^(?:" + p.text + ")$")
	return err
}

func (p pattern) given() bool { return p.whole != nil }

func (p pattern) matches(name string) bool { return !p.given() || p.whole.MatchString(name) }

// noMatch is the error for a pattern that selects no topic or group.
func (p pattern) noMatch(kind string) error {
	return &advisedError{
		fmt.Sprintf("no %s matches %s", kind, p.text),
		fmt.Sprintf(`The pattern must match a whole name; write .* for any text. Run "whippet %s list" to see what exists.`, kind),
	}
}

type regexFlag struct {
	Regex pattern `name:"regex" short:"r" selects:"" xor:"selection" placeholder:"PATTERN" help:"Select all whose whole name matches this regular expression."`
}

// nameList has the names of a repeatable flag, without duplicates.
type nameList []string

// Decode adds comma-separated names.
func (l *nameList) Decode(ctx *kong.DecodeContext) error {
	text, err := popText(ctx.Scan)
	names := units.SplitList(text)
	if err == nil && len(names) == 0 {
		return errors.New("the list is empty")
	}
	*l = distinct(append(*l, names...))
	return err
}

func distinct(names []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(names, func(name string) bool {
		repeated := seen[name]
		seen[name] = true
		return repeated
	})
}

type topicsFlag struct {
	Topics nameList `name:"topics" aliases:"topic" selects:"" xor:"selection" placeholder:"A,B" help:"Several topics, in place of the argument."`
}

// topicSelection selects topics by their Kafka names.
type topicSelection struct {
	topicsFlag `embed:""`
	regexFlag  `embed:""`
}

func (s topicSelection) byFlag() bool { return len(s.Topics) > 0 || s.Regex.given() }

// selectNames connects, and returns the names that the flags select, or else the argument.
func (s topicSelection) selectNames(inv *invocation, argument string) (names []string, _ error) {
	conn, err := inv.connect()
	switch {
	case err != nil:
		return nil, err
	case !s.byFlag():
		return []string{argument}, nil
	case !s.Regex.given():
		return s.Topics, nil
	}
	all, err := conn.KafkaTopics(inv.ctx)
	if err != nil {
		return nil, failed(needsKafkaNames(err), "list the topics")
	}
	for _, t := range all {
		if s.Regex.matches(t.Name) {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return nil, s.Regex.noMatch("topic")
	}
	return names, nil
}

// forEach acts on all items despite failures, unless the command is interrupted.
func forEach[T any](ctx context.Context, items []T, act func(T) error) error {
	var failures []error
	for _, item := range items {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		failures = append(failures, act(item))
	}
	return errors.Join(failures...)
}

// deletion is one of several objects that a command deletes.
type deletion struct {
	title    string   // such as "topic orders"
	contents string   // shown before the question
	effects  []string // on records; see move_review.go
	doc      deleted
	run      func() error
}

type bulkDeleteFlags struct {
	DryRun      bool `name:"dry-run" help:"Show what would be deleted."`
	confirmFlag `embed:""`
}

// deleteAll shows the objects, asks once, and deletes each that it can.
func (f bulkDeleteFlags) deleteAll(inv *invocation, list []deletion, question string) error {
	for _, d := range list {
		inv.warnOfEffects(d.effects)
		if f.DryRun {
			inv.out.Done(d.doc, "Would delete %s%s", d.title, d.contents)
		} else if f.asks(inv) {
			_, _ = fmt.Fprintf(inv.Stderr, "  %s\n", output.Escape(d.title+d.contents))
		}
	}
	if f.DryRun {
		return nil
	}
	if err := f.confirm(inv, "%s", question); err != nil {
		return err
	}
	return forEach(inv.ctx, list, func(d deletion) error {
		if err := d.run(); err != nil {
			return err
		}
		d.doc.Deleted = true
		inv.out.Done(d.doc, "Deleted %s", d.title)
		return nil
	})
}

// pinAlone returns a context with only these pins. Each deletion of a list needs its own, because it makes them stale.
func (inv *invocation) pinAlone(objects ...wire.Object) (context.Context, error) {
	defer inv.unpin()
	err := inv.pin(objects...)
	return inv.ctx, err
}
