package recordview

import "bytes"

// Kafka Connect's JsonConverter writes the whole schema before the payload of each key and value.
var connectPrefix = []byte(`{"schema":`)

// ListView is View for a list, in which the beginning of a record of Kafka Connect would show only its schema.
func (r *Record) ListView(limit int) View {
	v := r.View(limit)
	if v.Key != nil {
		v.Key.ConnectPayload = r.KeyField.connectPayload()
	}
	if v.Value != nil {
		v.Value.ConnectPayload = r.ValueField.connectPayload()
	}
	return v
}

// connectPayload returns the beginning of the payload in an envelope of Kafka Connect, or "" for other data.
func (f *Field) connectPayload() string {
	if f.Format != JSON || !bytes.HasPrefix(f.Text, connectPrefix) {
		return ""
	}
	if f.at([]string{"schema", "type"}) == nil && string(f.at([]string{"schema"})) != "null" {
		return ""
	}
	return abbreviate(f.at([]string{"payload"}))
}
