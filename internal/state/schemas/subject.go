package schemas

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

const maxSubjectBytes = 1024

// cutContext removes the prefix of the default context, and reports whether the subject belongs to that context.
func cutContext(subject string) (string, bool) {
	subject = strings.TrimPrefix(subject, ":.:")
	return subject, !strings.HasPrefix(subject, ":.")
}

// ParseSubject checks the subject of a request, and returns it without the prefix of the default context.
func ParseSubject(text string) (string, error) {
	switch subject, supported := cutContext(text); {
	case !supported:
		return "", Errorf(InvalidSubject, "invalid subject %.100q: only the default context is supported", text)
	case subject == "" || len(subject) > maxSubjectBytes || !utf8.ValidString(subject) || strings.ContainsFunc(subject, unicode.IsControl):
		return "", Errorf(InvalidSubject, "invalid subject %.100q: expected 1 to %d bytes of UTF-8 without control characters",
			text, maxSubjectBytes)
	default:
		return subject, nil
	}
}

// TopicOf returns the topic name whose permissions apply to a subject.
func TopicOf(subject string) string {
	for _, suffix := range []string{"-key", "-value"} {
		if topic, found := strings.CutSuffix(subject, suffix); found && topic != "" {
			return topic
		}
	}
	return subject
}
