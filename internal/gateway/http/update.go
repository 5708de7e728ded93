package http

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// A PUT of a topic, a stream or a user has one of two bodies. The named form is that of Iggy 0.9: it has fixed fields, of which name is
// required for topics and streams, and ignores others. The flat form is that of Iggy 0.10: every field is an option, and reset lists the
// options that return to their defaults. A body with a name and without a reset array is read in the named form.

// update serves a PUT. named decodes the named form.
func update[Q wire.Request](scope wire.OptionScope, named func(*call) Q) func(*call) error {
	return change(func(c *call) wire.Request { return decodeUpdate(c, scope, named) })
}

// decodeUpdate returns nil if the body is invalid, or has only Kafka's configs.
func decodeUpdate[Q wire.Request](c *call, scope wire.OptionScope, named func(*call) Q) wire.Request {
	var fields map[string]json.RawMessage
	body := c.read()
	if c.err != nil {
		return nil
	}
	if json.Unmarshal(body, &fields) != nil || !isFlat(scope, fields) {
		return named(c)
	}
	q := command.UpdateResource{Scope: scope}
	switch scope {
	case wire.ScopeUser:
		q.User = c.user()
	case wire.ScopeTopic:
		q.Stream, q.Topic = c.stream(), c.topic()
	default:
		q.Stream = c.stream()
	}
	c.readFlat(&q, body)
	if scope == wire.ScopeTopic {
		if c.takeConfigs(&q); len(c.configs) > 0 && len(q.Set)+len(q.Reset) == 0 {
			return nil
		}
	}
	u, err := metadata.NewUpdate(&q)
	if err != nil {
		c.refuse(err)
	}
	return u
}

func isFlat(scope wire.OptionScope, fields map[string]json.RawMessage) bool {
	name, named := fields["name"]
	return bytes.HasPrefix(fields["reset"], []byte("[")) || scope != wire.ScopeUser && len(fields) > 0 && (!named || string(name) == "null")
}

// readFlat adds the fields of a JSON object to an update.
func (c *call) readFlat(q *command.UpdateResource, object []byte) {
	d := json.NewDecoder(bytes.NewReader(object))
	_, _ = d.Token() // the opening brace of a valid object
	for seen := []string(nil); d.More() && c.err == nil; {
		token, _ := d.Token()
		key, _ := token.(string)
		var value json.RawMessage
		_ = d.Decode(&value)
		switch {
		case slices.Contains(seen, key):
			c.unprocessable(key, "occurs twice")
		case len(seen) == wire.MaxOptions:
			c.refuse(wire.ErrOptionsBlockTooLarge)
		case string(value) == "null":
		case key == "reset":
			if json.Unmarshal(value, &q.Reset) != nil {
				c.unprocessable(key, "must be an array of option names")
			}
		default:
			q.Set = append(q.Set, wire.Option{Key: key, Value: c.optionValue(key, value)})
		}
		seen = append(seen, key)
	}
}

// optionValue converts a JSON string, integer or boolean.
func (c *call) optionValue(key string, value json.RawMessage) wire.Value {
	var text string
	if json.Unmarshal(value, &text) == nil {
		return c.textValue(key, text)
	}
	if n, err := strconv.ParseUint(string(value), 10, 64); err == nil {
		return wire.Uint64Value(n)
	}
	if _, err := strconv.ParseFloat(string(value), 64); err == nil && topicconfig.Known(key) { // -1, or a ratio
		return wire.StringValue(string(value))
	}
	var on bool
	if json.Unmarshal(value, &on) != nil {
		c.unprocessable(key, "must be a string, an integer that is not negative, or a boolean")
	}
	return wire.BoolValue(on)
}

func (c *call) unprocessable(field, problem string) {
	c.refuse(&unreadable{http.StatusUnprocessableEntity, "the body cannot be read: field `" + field[:min(len(field), 100)] + "` " + problem})
}

// ignoreCreateOptions warns of the options of a new stream or user, of which none can be set at creation. A stream's key is refused
// instead, because its client would believe the messages to be encrypted with it.
func (c *call) ignoreCreateOptions(scope wire.OptionScope, options map[string]json.RawMessage) {
	for _, key := range slices.Sorted(maps.Keys(options)) {
		if scope == wire.ScopeStream && key == metadata.OptEncryptionKey && string(options[key]) != "null" {
			c.refuse(metadata.CheckCreateOptions(scope, wire.Options{{Key: key, Value: c.optionValue(key, options[key])}}))
		} else {
			c.warn(fmt.Sprintf("unknown field `options.%.100s` is ignored", key))
		}
	}
}

// streamOption is a member of the options in the named form for a stream. A client may send back a stream's description, whose derived
// options are objects; those have no value here.
type streamOption struct{ value *string }

// UnmarshalJSON implements json.Unmarshaler.
func (o *streamOption) UnmarshalJSON(b []byte) error {
	var reported apijson.Option
	if json.Unmarshal(b, &reported) == nil && reported.Kind != "" && !reported.Explicit {
		return nil
	}
	o.value = new(string)
	return json.Unmarshal(b, o.value)
}

func createStream(c *call) *wire.CreateStream {
	var b struct {
		Name    string
		Options map[string]json.RawMessage
	}
	c.body(&b, "name")
	c.ignoreCreateOptions(wire.ScopeStream, b.Options)
	return &wire.CreateStream{Name: b.Name}
}
