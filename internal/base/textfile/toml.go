package textfile

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

var (
	tomlAssignment = regexp.MustCompile(`^\s*([\w.-]+)\s*([=:])\s*(.*?)\s*$`)
	tomlLiteral    = regexp.MustCompile(`^(true|false|[+-]?\d+(\.\d+)?)(\s+#.*)?$`)
	tomlString     = regexp.MustCompile(`"(\\.|[^"\\])*"|'[^']*'`)
	tomlEscape     = regexp.MustCompile(`\\([btnfr"\\]|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8})`)
	// tomlBareValue matches a value in an array or an inline table that needs quotes, after strings have been emptied.
	tomlBareValue = regexp.MustCompile(`[=\[,]\s*([\w.-]+[:/][^=]*?|[\d.]+\.\d+\.\d+|\d+ ?[a-zA-Z]+|[a-zA-Z][\w.-]*)\s*[,\]}]`)
)

// ExplainTOML returns the likely cause of a syntax error on a line of a TOML document, with its remedy, or "". Lines count from 1.
// The result never contains a value, which may be a secret.
func ExplainTOML(document []byte, line int) string {
	lines := strings.Split(string(document), "\n")
	if line < 1 || line > len(lines) {
		return ""
	}
	text := strings.TrimSuffix(lines[line-1], "\r")
	if !utf8.ValidString(text) {
		return "the line is not UTF-8: save the file as UTF-8"
	}
	syntax, _, _ := strings.Cut(tomlString.ReplaceAllString(text, `""`), "#")
	for _, r := range syntax {
		switch {
		case strings.ContainsRune("“”„‘’", r):
			return fmt.Sprintf("the line has the typographic quote %c (%U): replace it with \"", r, r)
		case r == '\u00A0':
			return "the line has a no-break space (U+00A0): replace it with a plain space"
		case r > unicode.MaxASCII && (unicode.IsSpace(r) || unicode.Is(unicode.Cf, r)):
			return fmt.Sprintf("the line has the invisible character %U: delete it", r)
		case r == '\r':
			return "lines end with a carriage return alone: save the file with LF or CRLF line ends"
		}
	}
	if trimmed := strings.TrimSpace(text); strings.HasPrefix(trimmed, ";") || strings.HasPrefix(trimmed, "//") {
		return "a comment begins with #"
	}
	if strings.HasPrefix(syntax, "```") {
		return "the line is a Markdown code fence: delete it"
	}
	m := tomlAssignment.FindStringSubmatch(text)
	if m == nil {
		return explainElements(syntax)
	}
	switch key, separator, value := m[1], m[2], m[3]; {
	case separator == ":":
		return "the file must be TOML, not YAML: write " + key + " = VALUE"
	case value == "" || value[0] == '#':
		return key + " has no value: write " + key + ` = "", or remove the line`
	case value[0] == '"' && strings.Contains(tomlEscape.ReplaceAllString(value, ""), `\`):
		return "a backslash in double quotes begins an escape: put the value of " + key + " in single quotes"
	case strings.ContainsRune(`"'[{`, rune(value[0])):
		return explainElements(syntax)
	case tomlLiteral.MatchString(value):
		return ""
	case strings.EqualFold(value, "true"), strings.EqualFold(value, "false"):
		return "write " + key + " = " + strings.ToLower(value) + ", in lower case"
	default:
		return "the value of " + key + " needs quotes: write " + key + ` = "VALUE"`
	}
}

func explainElements(syntax string) string {
	for _, m := range tomlBareValue.FindAllStringSubmatch(syntax, -1) {
		if !tomlLiteral.MatchString(m[1]) && !strings.HasPrefix(strings.TrimSpace(syntax), "[") { // not the header of a table
			return "addresses, names, sizes and durations need quotes, also in a list or a table"
		}
	}
	return ""
}
