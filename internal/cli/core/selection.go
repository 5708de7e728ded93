package core

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/wire"
)

// Pattern is a regular expression for whole names. The zero value matches every name.
type Pattern struct {
	text  string
	whole *regexp.Regexp
}

// Decode refuses an empty pattern, as from an unset variable.
func (p *Pattern) Decode(ctx *kong.DecodeContext) (err error) {
	if p.text, err = PopText(ctx.Scan); err != nil {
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

func (p Pattern) Given() bool { return p.whole != nil }

func (p Pattern) Matches(name string) bool { return !p.Given() || p.whole.MatchString(name) }

// NoMatch is the error for a pattern that selects no topic or group.
func (p Pattern) NoMatch(kind string) error {
	return &AdvisedError{
		fmt.Sprintf("no %s matches %s", kind, p.text),
		fmt.Sprintf(`The pattern must match a whole name; write .* for any text. Run "whippet %s list" to see what exists.`, kind),
	}
}

// RegexFlag selects objects by a pattern, in place of a command's arguments.
type RegexFlag struct {
	Regex Pattern `name:"regex" short:"r" selects:"" xor:"selection" placeholder:"PATTERN" help:"Select all whose whole name matches this regular expression."`
}

// Distinct removes repeated names in place, and keeps the order.
func Distinct(names []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(names, func(name string) bool {
		repeated := seen[name]
		seen[name] = true
		return repeated
	})
}

// ForEach acts on all items despite failures, unless the command is interrupted.
func ForEach[T any](ctx context.Context, items []T, act func(T) error) error {
	var failures []error
	for _, item := range items {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		failures = append(failures, act(item))
	}
	return errors.Join(failures...)
}

// PinAlone returns a context with only these pins. Each deletion of a list needs its own, because it makes them stale.
func (inv *Invocation) PinAlone(objects ...wire.Object) (context.Context, error) {
	defer inv.Unpin()
	err := inv.Pin(objects...)
	return inv.Ctx, err
}
