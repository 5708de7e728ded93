package jsonschema

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
)

// maxPatternBytes is the length above which a pattern is not evaluated.
const maxPatternBytes = 16 << 10

var (
	escapeSequence = regexp.MustCompile(`\\u[0-9a-fA-F]{4}|\\.`)
	// Case folding can take milliseconds for each character class, and Go reads the empty classes differently.
	notEvaluated = regexp.MustCompile(`\(\?[a-zA-Z]*i|(^|[^\\])\[\^?\]`)
)

// pattern is a regular expression. One that Go cannot evaluate, such as a lookahead, is only compared by its text.
type pattern struct {
	text   string
	re     *regexp.Regexp // nil = not evaluated
	prefix string         // of all matching strings
	size   int
}

func (p *pattern) String() string { return p.text }

// MatchString reports whether s may match.
func (p *pattern) MatchString(s string) bool { return p.re == nil || p.re.MatchString(s) }

func (p *pattern) mayOverlap(other *pattern) bool {
	return strings.HasPrefix(p.prefix, other.prefix) || strings.HasPrefix(other.prefix, p.prefix)
}

// patternCompiler compiles the patterns of one schema.
type patternCompiler struct {
	compiled map[string]*pattern
	size     int
}

var errPatternSize = fmt.Errorf("the schema's patterns need more than %d instructions", maxPatternSize)

func (c *patternCompiler) compile(text string) (*pattern, error) {
	if c.size > maxPatternSize {
		return nil, errPatternSize
	}
	if c.compiled[text] == nil {
		p := &pattern{text: text}
		if err := c.translate(p); err != nil {
			return nil, err
		}
		c.compiled[text] = p
	}
	return c.compiled[text], nil
}

func (c *patternCompiler) translate(p *pattern) error {
	if len(p.text) > maxPatternBytes || notEvaluated.MatchString(p.text) {
		return nil
	}
	text := escapeSequence.ReplaceAllStringFunc(p.text, func(escape string) string {
		if len(escape) == len(`\u0000`) {
			return `\x{` + escape[2:] + `}`
		}
		return escape
	})
	c.size += 100 * strings.Count(strings.ToLower(text), `\p`) // parsing copies a Unicode table, even if it then fails
	tree, err := syntax.Parse(text, syntax.Perl)
	if invalid, ok := errors.AsType[*syntax.Error](err); ok {
		switch invalid.Code {
		case syntax.ErrMissingBracket, syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrTrailingBackslash,
			syntax.ErrMissingRepeatArgument:
			return err
		default: // it may be valid in ECMAScript, Java or Python
			return nil
		}
	}
	p.size = programSize(tree)
	if c.size += p.size; c.size > maxPatternSize {
		return errPatternSize
	}
	if tree.Op == syntax.OpConcat && tree.Sub[0].Op == syntax.OpBeginText {
		if first := tree.Sub[1]; first.Op == syntax.OpLiteral && first.Flags&syntax.FoldCase == 0 {
			p.prefix = string(first.Rune)
		}
	}
	p.re, err = regexp.Compile(text)
	return err
}

func programSize(tree *syntax.Regexp) int {
	n := 1 + len(tree.Rune)
	if tree.Op == syntax.OpCharClass {
		n = 1 + len(tree.Rune)/32
	}
	for _, sub := range tree.Sub {
		n += programSize(sub)
	}
	return n * max(1, tree.Min, tree.Max)
}
