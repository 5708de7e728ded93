package principal

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// DefaultRules make the whole subject the user name.
const DefaultRules = "DEFAULT"

// Rules map subjects to user names. They are immutable.
type Rules struct{ rules []rule }

// rule is DEFAULT if it has no pattern.
type rule struct {
	pattern  *regexp.Regexp
	whole    *regexp.Regexp // the pattern, anchored at both ends
	atEnd    *regexp.Regexp // the pattern, after the last character
	template string         // in the syntax of Regexp.Expand
	convert  func(string) string
}

// ParseRules reads the syntax of Kafka's ssl.principal.mapping.rules: DEFAULT or RULE:pattern/replacement/[L|U], separated by commas.
func ParseRules(text string) (*Rules, error) {
	var rules Rules
	for {
		if text = strings.TrimLeftFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }); text == "" {
			break
		}
		r, rest, err := cutRule(text)
		if text = strings.TrimSpace(rest); err == nil && text != "" && text[0] != ',' {
			err = fmt.Errorf("unexpected %q at its end", text)
		}
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", len(rules.rules)+1, err)
		}
		rules.rules = append(rules.rules, r)
	}
	if len(rules.rules) == 0 {
		return nil, errors.New("there is no rule")
	}
	return &rules, nil
}

// cutRule parses the rule at the start of text.
func cutRule(text string) (r rule, rest string, err error) {
	if rest, ok := strings.CutPrefix(text, DefaultRules); ok {
		return r, rest, nil
	}
	rest, prefixed := strings.CutPrefix(text, "RULE:")
	pattern, rest, _ := cutAtSlash(rest)
	replacement, rest, complete := cutAtSlash(rest)
	if !prefixed || !complete {
		return r, "", errors.New("it is neither DEFAULT nor RULE:pattern/replacement/")
	}
	if after, ok := strings.CutPrefix(rest, "L"); ok {
		r.convert, rest = strings.ToLower, after
	} else if after, ok := strings.CutPrefix(rest, "U"); ok {
		r.convert, rest = strings.ToUpper, after
	}
	if err := r.compile(pattern); err != nil {
		return r, "", fmt.Errorf("the pattern is not in RE2 syntax: %w", err)
	}
	r.template, err = translateReplacement(replacement, r.pattern)
	return r, rest, err
}

// cutAtSlash cuts text at the first slash that no backslash escapes.
func cutAtSlash(text string) (before, after string, found bool) {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '/':
			return text[:i], text[i+1:], true
		}
	}
	return text, "", false
}

// nestedClass finds Java's unions and intersections of character classes, which RE2 would accept with another meaning.
var nestedClass = regexp.MustCompile(`^(?:\\.|[^\\])*?\[(?:\\.|[^\\\]])*?(?:&&|\[)`)

func (r *rule) compile(pattern string) (err error) {
	if nestedClass.MatchString(pattern) {
		return errors.New("a character class contains [ or &&")
	}
	if r.pattern, err = regexp.Compile(pattern); err != nil {
		return err
	}
	if r.whole, err = regexp.Compile(`\A(?:` + pattern + `)\z`); err != nil {
		return err
	}
	r.atEnd, err = regexp.Compile(`\z(?:` + pattern + `)`)
	return err
}

// replacementToken is an escaped character, a reference to a group by name or number, or a stray dollar sign.
var replacementToken = regexp.MustCompile(`(?s)\\.|\$\{\w+\}|\$\d*`)

// translateReplacement converts Java's syntax to that of Regexp.Expand.
func translateReplacement(replacement string, pattern *regexp.Regexp) (template string, err error) {
	template = replacementToken.ReplaceAllStringFunc(replacement, func(token string) string {
		switch {
		case token[0] == '\\':
			return strings.ReplaceAll(token[1:], "$", "$$")
		case token == "$":
			err = errors.New(`the replacement has a $ without a group: write \$ for a dollar sign`)
		case token[1] != '{':
			return translateReference(token[1:], pattern.NumSubexp())
		case pattern.SubexpIndex(token[2:len(token)-1]) < 0:
			err = fmt.Errorf("the pattern has no group %s", token)
		}
		return token
	})
	return template, err
}

// translateReference takes as many digits as still name a group, so $12 is group 1 and a 2 unless there are twelve groups. Kafka keeps a
// reference to no group as text.
func translateReference(digits string, groups int) string {
	group, used := 0, 0
	for ; used < len(digits) && 10*group+int(digits[used]-'0') <= groups; used++ {
		group = 10*group + int(digits[used]-'0')
	}
	if used == 0 {
		return "$$" + digits
	}
	return fmt.Sprintf("${%d}%s", group, digits[used:])
}

// Map returns the user name that the first matching rule gives to a subject; false = no rule matches the whole subject.
func (rs *Rules) Map(subject string) (name string, matched bool) {
	for _, r := range rs.rules {
		switch {
		case r.pattern == nil:
			return subject, true
		case r.whole.MatchString(subject):
			return r.replace(subject), true
		}
	}
	return "", false
}

// replace substitutes every match of the unanchored pattern, as Kafka does. Unlike Go, Java also substitutes an empty match after the last
// one, so that RULE:.*/a/ gives "aa".
func (r *rule) replace(subject string) string {
	name := r.pattern.ReplaceAllString(subject, r.template)
	matches := r.pattern.FindAllStringIndex(subject, -1)
	if empty := r.atEnd.FindStringSubmatchIndex(subject); empty != nil && matches[len(matches)-1][0] < len(subject) {
		name = string(r.atEnd.ExpandString([]byte(name), r.template, subject, empty))
	}
	if r.convert != nil {
		name = r.convert(name)
	}
	return name
}
