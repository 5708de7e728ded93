package v012

import (
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// Offsets of the header fields that are reserved in protocol 0.11.
const (
	offRequestContext   = 200
	offReplyCommitted   = 220
	offReplyIncarnation = 224
)

// RequestContext reads the partition context from a complete request header.
func RequestContext(header []byte) command.Context {
	b := header[offRequestContext:wire.HeaderSize]
	return command.Context{Incarnation: le.Uint64(b), OwnerGeneration: le.Uint64(b[8:]), MetadataPosition: le.Uint64(b[16:])}
}

// CompleteReplyHeader adds the fields of protocol 0.12 to an encoded reply header. committed marks the final result of an operation that
// was committed at the position in the header; without the mark, a client does not trust the reply to a repeated request. incarnation is
// that of the request.
func CompleteReplyHeader(header []byte, committed bool, incarnation uint64) {
	if committed {
		header[offReplyCommitted] = 1
	}
	le.PutUint64(header[offReplyIncarnation:], incarnation)
}

func appendContext(dst []byte, c command.Context) []byte {
	return le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, c.Incarnation), c.OwnerGeneration), c.MetadataPosition)
}
