package recordio

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/protocol/deliverat"
	"github.com/whippetmq/whippet/wire"
)

// ParseDeliverAt reads a duration, which counts from each call of due, or a date with its time.
func ParseDeliverAt(text string, now time.Time) (due func() time.Time, _ error) {
	text = strings.TrimSpace(text)
	due, ok := parseDue(text, now)
	if !ok {
		return nil, fmt.Errorf("%q is neither a duration such as 30m, nor a time such as \"2030-01-31 08:00\" or 2030-01-31T08:00:00Z", text)
	}
	if time.Until(due()) > wire.MaxScheduleDelay {
		return nil, fmt.Errorf("%s is more than %d days from now", text, wire.MaxScheduleDelay/(24*time.Hour))
	}
	return due, nil
}

func parseDue(text string, now time.Time) (due func() time.Time, ok bool) {
	if delay, err := units.ParseInterval(text); err == nil {
		return func() time.Time { return time.Now().Add(delay) }, true
	}
	at, ok := units.ParseDate(text, now.Location())
	return func() time.Time { return at }, ok
}

func DeliverAtHeader(at time.Time) client.RecordHeader {
	return client.RecordHeader{Name: wire.HeaderDeliverAt, Value: at.UTC().AppendFormat(nil, time.RFC3339Nano)}
}

func WithoutDeliverAt(headers []client.RecordHeader) []client.RecordHeader {
	return slices.DeleteFunc(headers, func(h client.RecordHeader) bool { return deliverat.IsName([]byte(h.Name)) })
}
