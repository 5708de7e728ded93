package v012

import (
	"slices"

	"github.com/whippetmq/whippet/internal/command"
	"github.com/whippetmq/whippet/wire"
)

// External reports whether the body of a poll or an offset command names an external consumer group.
func External(body []byte) bool {
	return len(body) > 0 && wire.ConsumerKind(body[0]) == command.ConsumerExternal
}

// DecodeOffsetRequest decodes the body of a request to get, store or delete an offset into q. Unlike q.Decode it accepts external consumer
// groups, and ignores the trailing fields that Whippet's client adds in protocol 0.11.
func DecodeOffsetRequest(q wire.Request, body []byte) error {
	external := External(body)
	if external {
		body = slices.Concat([]byte{byte(wire.ConsumerGroup)}, body[1:])
	}
	if err := q.Decode(body); err != nil {
		return err
	}
	var consumer *wire.Consumer
	switch q := q.(type) {
	case *wire.GetConsumerOffset:
		consumer = &q.Consumer
	case *wire.StoreConsumerOffset:
		consumer, q.Generation = &q.Consumer, 0
	case *wire.DeleteConsumerOffset:
		consumer, q.Rewind = &q.Consumer, false
	default:
		return wire.ErrInvalidCommand
	}
	if external {
		consumer.Kind = command.ConsumerExternal
	}
	return nil
}
