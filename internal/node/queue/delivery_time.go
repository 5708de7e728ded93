package queue

import (
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/deadletter"
	"github.com/whippetmq/whippet/internal/protocol/deliverat"
	"github.com/whippetmq/whippet/wire"
)

// parseDeliveryTime returns the value of [wire.HeaderDeliverAt] in µs since 1970. appended is the append time of its message.
func parseDeliveryTime(value []byte, appended uint64) (at uint64, _ error) {
	t, ok := deliverat.Parse(value)
	if !ok {
		return 0, fmt.Errorf("invalid header %s: expected an ISO 8601 time with an offset, such as 2030-01-31T08:00:00Z, got %.40q",
			wire.HeaderDeliverAt, value)
	}
	at = uint64(max(0, t.Add(time.Microsecond-1).UnixMicro())) // rounded up
	if at > appended+microseconds(wire.MaxScheduleDelay) {
		return 0, fmt.Errorf("invalid header %s: %s is more than %d days after the append",
			wire.HeaderDeliverAt, value, wire.MaxScheduleDelay/(24*time.Hour))
	}
	return at, nil
}

// deliveryHeader returns the last value of [wire.HeaderDeliverAt]. It ignores that of a dead letter which was rejected for it, so that
// a queue on the dead-letter topic delivers that.
func deliveryHeader(m *wire.MessageView) (value []byte, found bool) {
	value, found = deliverat.Find(m)
	if !found {
		return nil, false
	}
	headers, err := m.Headers()
	return value, err != nil || !deadletter.NeverDelivered(headers)
}

// deliveryTime returns 0 for a message without the header.
func deliveryTime(m *wire.MessageView) (at uint64, _ error) {
	value, found := deliveryHeader(m)
	if !found {
		return 0, nil
	}
	return parseDeliveryTime(value, m.Timestamp)
}
