// Package deliverat reads the header [wire.HeaderDeliverAt] in the forms in which programs write it.
package deliverat

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

// maxBytes exceeds the length of any time with nanoseconds, an offset and the name of a zone.
const maxBytes = 128

// IsName reports whether a header's name is [wire.HeaderDeliverAt], apart from its case and its separator.
func IsName(name []byte) bool {
	const first, second = "deliver", "at"
	separator := len(name) - len(first) - len(second)
	if separator != 0 && (separator != 1 || !strings.ContainsRune("-_. ", rune(name[len(first)]))) {
		return false
	}
	return strings.EqualFold(string(name[:len(first)]), first) && strings.EqualFold(string(name[len(name)-len(second):]), second)
}

// Find returns the last value of the header in a message.
func Find(m *wire.MessageView) (value []byte, found bool) {
	record := kafkarecord.Decode(m)
	for h := range record.Headers {
		if IsName(h.Name) {
			value = h.Value
			found = true
		}
	}
	return value, found
}

// iso8601 matches a calendar date, a time and an offset, in the extended or the basic format. A space may replace the T, and precede the
// offset. Annotations in brackets (RFC 9557), such as the name of a zone, do not change the instant.
var iso8601 = regexp.MustCompile(`^(\d{4})-?(\d\d)-?(\d\d)[T ]` +
	`(\d\d)(?::?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)?)? ?` +
	`(?:Z|([+-])(\d\d)(?::?(\d\d)(?::?([0-5]\d))?)?)(?:\[[^\[\]]+\])*$`)

// Parse reads a value of the header: an ISO 8601 time with an offset.
func Parse(value []byte) (_ time.Time, ok bool) {
	if len(value) > maxBytes {
		return time.Time{}, false
	}
	t, err := time.Parse(time.RFC3339, string(value)) // the usual form, and far cheaper than the others
	if err == nil {
		return t, true
	}
	parts := iso8601.FindStringSubmatch(strings.ToUpper(string(value)))
	if parts == nil {
		return time.Time{}, false
	}
	field := func(i int) string { return cmp.Or(parts[i], "00") }
	t, err = time.Parse("2006-01-02T15:04:05-07:00:00", fmt.Sprintf("%s-%s-%sT%s:%s:%s.%s%s%s:%s:%s",
		field(1), field(2), field(3), field(4), field(5), field(6), field(7), cmp.Or(parts[8], "+"), field(9), field(10), field(11)))
	return t, err == nil
}
