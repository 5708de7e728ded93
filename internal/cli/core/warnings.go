package core

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/wire"
)

// Warn says on standard error how input was read that may have been meant differently. The modes for scripts print no warnings.
func (inv *Invocation) Warn(format string, args ...any) {
	if inv.Name != IggyName && !inv.Globals.JSON && !inv.Globals.Quiet {
		inv.WarnAlways(format, args...)
	}
}

// WarnAlways warns in the modes for scripts too. It is for records that are missing from output that cannot show the gap.
func (inv *Invocation) WarnAlways(format string, args ...any) {
	_, _ = fmt.Fprintf(inv.Stderr, "Warning: %s\n", output.Escape(fmt.Sprintf(format, args...)))
}

// tinyRetention matches a retention config whose value is so small that its unit was probably forgotten.
var tinyRetention = regexp.MustCompile(`(?i)retention\.(ms|bytes)\s*=\s*([1-9]\d{0,2})\s*$`)

// warnOfAmbiguities checks the arguments of any command.
func (inv *Invocation) warnOfAmbiguities(kctx *kong.Context) {
	for _, text := range inv.durationArgs(kctx) {
		if units.AmbiguousM(text) {
			inv.Warn("%s: %s", text, units.MonthWarning)
		}
	}
	for _, f := range kctx.Flags() {
		pairs, _ := f.Target.Interface().(OptionPairs)
		for _, pair := range pairs {
			inv.WarnOfTinyRetention(pair)
		}
	}
}

// WarnOfTinyRetention checks a config in the form KEY=VALUE.
func (inv *Invocation) WarnOfTinyRetention(pair string) {
	if m := tinyRetention.FindStringSubmatch(pair); m != nil {
		inv.Warn("%s means %s %s; for more, add a unit, as in 7d or 10GB", pair, m[2], strings.ToLower(m[1]))
	}
}

// durationArgs returns the text of each duration on the command line.
func (inv *Invocation) durationArgs(kctx *kong.Context) (texts []string) {
	var flags []string
	for _, p := range kctx.Path {
		switch f := p.Flag; {
		case f != nil && (f.PlaceHolder == "TIME" || f.PlaceHolder == "DURATION" || strings.HasSuffix(f.Name, "-interval")):
			flags = append(flags, "--"+f.Name)
		case p.Positional != nil && p.Positional.Name == "expiry":
			words, _ := p.Positional.Target.Interface().([]string)
			texts = append(texts, strings.Join(words, " "))
		}
	}
	for i, arg := range inv.Args { // a parsed flag no longer has its text
		if name, value, _ := strings.Cut(arg, "="); slices.Contains(flags, name) && value != "" {
			texts = append(texts, value)
		} else if i > 0 && slices.Contains(flags, inv.Args[i-1]) {
			texts = append(texts, arg)
		} else if _, value, ok := strings.Cut(arg, wire.OptMessageExpiry+"="); ok && inv.Given["set"] {
			texts = append(texts, value)
		}
	}
	return texts
}

// WarnOfStray checks a password that is about to be set.
func (inv *Invocation) WarnOfStray(password string) {
	if strings.TrimSpace(password) != password {
		inv.Warn("the password begins or ends with white space, which is part of it")
	}
}

// Redirected reports whether r is a pipe or a file.
func Redirected(r io.Reader) bool {
	f, ok := r.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && (info.Mode()&os.ModeNamedPipe != 0 || info.Mode().IsRegular())
}

func (inv *Invocation) WarnOfEffects(effects []string) {
	for _, text := range effects {
		inv.WarnAlways("%s", text)
	}
}
