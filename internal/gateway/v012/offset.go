package v012

import (
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// External reports whether the body of a poll or an offset command names an external consumer group.
func External(body []byte) bool {
	return len(body) > 0 && wire.ConsumerKind(body[0]) == command.ConsumerExternal
}

// DecodeOffsetRequest decodes the body of a request to get, store or delete an offset into q. Unlike q.Decode it ignores the
// trailing fields that Whippet's client adds in protocol 0.11.
func DecodeOffsetRequest(q wire.Request, body []byte) error {
	if err := q.Decode(body); err != nil {
		return err
	}
	switch q := q.(type) {
	case *wire.GetConsumerOffset:
	case *wire.StoreConsumerOffset:
		q.Generation = 0
	case *wire.DeleteConsumerOffset:
		q.Rewind = false
	default:
		return wire.ErrInvalidCommand
	}
	return nil
}
