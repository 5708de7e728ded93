package config

import (
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// readDotenv adds the variables of a .env file that env does not have. Warnings never quote a value, which may be a secret.
func (l *loader) readDotenv(file, text string, env map[string]string) {
	l.dotenv, l.inDotenv = file, map[string]int{}
	separator := "\n"
	if !strings.Contains(text, separator) {
		separator = "\r"
	}
	for n, line := range strings.Split(text, separator) {
		line = strings.TrimSpace(strings.TrimPrefix(line, "\uFEFF")) // concatenated files have a byte order mark in the middle
		if line == "" || line[0] == '#' {
			continue
		}
		name, v, ok := strings.Cut(line, "=")
		if !ok {
			l.rep.note(slog.LevelWarn, "line of .env without = ignored", "line", n+1)
			continue
		}
		name, v = strings.TrimSpace(name), strings.TrimSpace(v)
		if words := strings.Fields(name); len(words) == 2 && words[0] == "export" {
			name = words[1]
		}
		if _, set := env[name]; set {
			if l.inDotenv[name] > 0 && Configures(name) {
				l.rep.note(slog.LevelWarn, "line of .env ignored: an earlier line has set the variable already", "variable", name, "line", n+1)
			}
			continue
		}
		if v = l.dotenvValue(name, v, n+1); v != "" {
			env[name], l.inDotenv[name] = v, n+1
		} else {
			l.empty = append(l.empty, name)
		}
	}
}

// dotenvPlace returns the file and line of a variable, or "" if it comes from the environment.
func (l *loader) dotenvPlace(name string) string {
	if line, ok := l.inDotenv[name]; ok {
		return l.dotenv + ":" + strconv.Itoa(line)
	}
	return ""
}

var (
	// beforeComment matches a value that a comment follows. Its groups are the value in double quotes, in single quotes and without.
	beforeComment = regexp.MustCompile(`^(?:"([^"]*)"\s*|'([^']*)'\s*|([^"'].*?)\s+)#`)
	// reference matches what a shell or Compose would substitute.
	reference = regexp.MustCompile(`\$(\{\w|\(\w|[A-Z_]{2})`)
)

// dotenvValue removes the quotes or the comment of a value. Quotes before a comment, and a comment after a tab, are part of the value
// for 0.7.0. To drop them could change a secret or a path, so such a line is refused unless only the shorter value can be valid.
func (l *loader) dotenvValue(name, text string, line int) string {
	value := text
	if quoted(text) {
		value = text[1 : len(text)-1]
	} else if before, _, ok := strings.Cut(text, " #"); ok {
		value = strings.TrimSpace(before)
	}
	if !Configures(name) && !strings.HasPrefix(name, otelPrefix) {
		return value
	}
	warn := func(text string) { l.rep.note(slog.LevelWarn, text, "variable", name, "line", line) }
	if m := beforeComment.FindStringSubmatch(text); m != nil && value != m[1]+m[2]+m[3] {
		switch {
		case l.refuses(name, value):
			value = m[1] + m[2] + m[3]
		case quoted(text): // "whippet up" writes every value in quotes, without escapes
			warn("all text between the outer quotes in .env is the value, including #: move any comment to a line of its own")
		default:
			l.problem(&Problem{Key: name, Where: l.dotenv + ":" + strconv.Itoa(line),
				Takes: "the quotes or the comment may be part of the value: move the comment to a line of its own, or quote the whole value"})
		}
	}
	if !strings.HasPrefix(text, "'") && reference.MatchString(value) {
		warn("$ in .env is literal, and variables are not expanded: write the value itself, or put it in single quotes if it is meant so")
	}
	return value
}

// refuses reports whether a variable sets a key for which the value is invalid.
func (l *loader) refuses(variable, value string) bool {
	if rest, own := strings.CutPrefix(variable, ours); own {
		variable = theirs + rest
	}
	return slices.ContainsFunc(l.order, func(k key) bool { return envName(k.path) == variable && k.set(&Config{}, value) != nil })
}

func quoted(v string) bool {
	return len(v) >= 2 && (v[0] == '"' || v[0] == '\'') && v[len(v)-1] == v[0]
}
