package coordinator

import (
	"context"
	"fmt"
	"iter"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode"
)

const (
	maxPatternBytes = 8 << 10
	// maxPatternSteps limits a pattern with its repetitions expanded, which determines the time to compile and to match it.
	maxPatternSteps = 10_000
	// maxUnicodeElements limits the code points and classes beyond ASCII, each of which can take milliseconds to parse.
	maxUnicodeElements = 8
	// maxPatterns limits the distinct subscriptions with a pattern in a group. Each takes time and memory for every topic of the cluster.
	maxPatterns = 64
)

var errTooManyPatterns = fmt.Errorf("%w: it has %d different subscriptions with a regular expression", ErrGroupFull, maxPatterns)

// CheckPattern returns an error that wraps [ErrInvalidPattern] for a regular expression to which no member may subscribe.
func CheckPattern(pattern string) error {
	if len(pattern) > maxPatternBytes {
		return fmt.Errorf("%w: it has %d bytes; the limit is %d", ErrInvalidPattern, len(pattern), maxPatternBytes)
	}
	if n := countUnicodeElements(pattern); n > maxUnicodeElements {
		return fmt.Errorf("%w: it has %d Unicode characters or classes; the limit is %d, and topic names are ASCII",
			ErrInvalidPattern, n, maxUnicodeElements)
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalidPattern, err)
	}
	if steps := patternSteps(parsed); steps > maxPatternSteps {
		return fmt.Errorf("%w: its repetitions expand to %d elements; the limit is %d", ErrInvalidPattern, steps, maxPatternSteps)
	}
	return nil
}

func countUnicodeElements(pattern string) int {
	n := strings.Count(pattern, `\x{`) + strings.Count(pattern, `\p`) + strings.Count(pattern, `\P`)
	for _, r := range pattern {
		if r > unicode.MaxASCII {
			n++
		}
	}
	return n
}

// patternSteps cannot overflow, because the parser limits nested repetitions to a product of 1,000.
func patternSteps(re *syntax.Regexp) (steps int) {
	if re.Op == syntax.OpLiteral {
		return len(re.Rune)
	}
	for _, sub := range re.Sub {
		steps += patternSteps(sub)
	}
	if re.Op == syntax.OpRepeat {
		steps *= max(re.Min, re.Max, 1)
	}
	return steps + 1
}

// MatchTopics returns the topic names that a pattern matches as a whole. The result is incomplete if ctx has ended.
func MatchTopics(ctx context.Context, all iter.Seq[string], pattern string) (names []string) {
	if pattern == "" {
		return nil
	}
	re := compilePattern(pattern)
	for name := range all {
		if ctx.Err() != nil {
			break
		}
		if matchesWhole(re, name) {
			names = append(names, name)
		}
	}
	return names
}

// compilePattern returns nil for a pattern that CheckPattern refuses.
func compilePattern(pattern string) *regexp.Regexp {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil
	}
	re.Longest() // anchors around the text would not survive an open \Q
	return re
}

// matchesWhole takes a result of compilePattern.
func matchesWhole(re *regexp.Regexp, name string) bool {
	if re == nil {
		return false
	}
	at := re.FindStringIndex(name)
	return at != nil && at[1]-at[0] == len(name)
}
