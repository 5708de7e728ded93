package rest

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strings"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// findPin returns the HTTP request for the pin of an object.
func findPin(o wire.Object) exchange {
	e := find("/pin", func(answer []byte) (wire.Reply, error) {
		var found apijson.Pin
		if err := json.Unmarshal(answer, &found); err != nil {
			return nil, err
		}
		pin, err := wire.ParsePins(found.Pin)
		return &pin, err
	})
	e.query = url.Values{"kind": {string(o.Kind)}}
	set := func(nameKey, idKey string, id wire.Identifier) {
		if id.IsName() {
			idKey = nameKey
		}
		e.query.Set(idKey, id.String())
	}
	set("stream", "stream_id", o.Stream)
	set("topic", "topic_id", o.Topic)
	set("name", "id", o.Name)
	return e
}

// pinName pins a name in a collection, before its id is looked up. It returns "" if the server issues no pin for it.
func (s *speaker) pinName(ctx context.Context, collection, name string) (wire.Pins, error) {
	segments := strings.Split(collection, "/")
	parent := func(at int) wire.Identifier { // path has escaped a valid identifier
		text, _ := url.PathUnescape(segments[at])
		id, _ := wire.ParseIdentifier(text)
		return id
	}
	o := wire.Object{Kind: wire.ObjectUser, Name: wire.Name(name)}
	switch segments[len(segments)-1] {
	case "streams":
		o = wire.Object{Kind: wire.ObjectStream, Stream: o.Name}
	case "topics":
		o = wire.Object{Kind: wire.ObjectTopic, Stream: parent(2), Topic: o.Name}
	case "consumer-groups":
		o = wire.Object{Kind: wire.ObjectConsumerGroup, Stream: parent(2), Topic: parent(4), Name: o.Name}
	}
	e := findPin(o)
	answer, err := s.do(ctx, e)
	if errors.Is(err, errAbsent) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	pin, err := e.read(answer)
	if err != nil {
		return "", wire.ErrInvalidFormat
	}
	return *pin.(*wire.Pins), nil
}
