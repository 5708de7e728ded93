package redrive

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/deliverat"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

// deliveryTime returns false unless a message has a delivery time that can be read.
func deliveryTime(m *wire.MessageView) (_ time.Time, ok bool) {
	value, _ := deliverat.Find(m)
	return deliverat.Parse(value)
}

// reviseDeliveryTime is for a message that was rejected for its delivery time. It removes one that cannot be read, which would be rejected
// again. Any other stays, so that the message is not delivered early.
func (r *redriver) reviseDeliveryTime(m *wire.Message) {
	var stored client.Received
	stored.MessageView = wire.MessageView{OriginTimestamp: m.OriginTimestamp, Payload: m.Payload, HeadersBytes: m.HeadersBytes}
	at, readable := deliveryTime(&stored.MessageView)
	if !readable {
		removeDeliverAt(m, stored)
		return
	}
	if time.Until(at) > wire.MaxScheduleDelay && !r.warnedOfDistance {
		r.warnedOfDistance = true
		r.Warn(fmt.Sprintf("records that are due in more than %d days become dead letters again; replay them after %s",
			wire.MaxScheduleDelay/(24*time.Hour), at.Add(-wire.MaxScheduleDelay).UTC().Format(time.RFC3339)))
	}
}

// removeDeliverAt makes a message due at once. It leaves headers unchanged that it cannot decode, as the server cannot either.
func removeDeliverAt(m *wire.Message, stored client.Received) {
	headers, err := stored.Headers()
	_, found := deliverat.Find(&stored.MessageView)
	if err != nil || !found {
		return
	}
	if kafkarecord.Decode(&stored.MessageView).Enveloped { // the payload holds the record's headers
		record := stored.Record()
		record.Headers = slices.DeleteFunc(record.Headers, func(h client.RecordHeader) bool { return deliverat.IsName([]byte(h.Name)) })
		encoded := record.Message()
		m.Payload = encoded.Payload
		m.HeadersBytes = encoded.HeadersBytes
		return
	}
	m.HeadersBytes = slices.DeleteFunc(headers, func(h wire.KeyValue) bool {
		return deliverat.IsName([]byte(strings.TrimPrefix(string(h.Key.Data), kafkarecord.HeaderPrefix)))
	}).Append(nil)
}
