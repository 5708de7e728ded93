package gateway

import (
	"errors"

	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/protocol/carrier"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// Header is a request header of any protocol generation.
type Header struct {
	wire.RequestHeader

	// Context comes from bytes that protocol 0.11 reserves, so it only has a meaning on a connection of protocol 0.12.
	Context command.Context
	// Stream is the one on which the request came; nil = the transport has no streams.
	Stream *carrier.Stream
	// PinsSize is the number of bytes at the end of the frame that are [wire.Pins].
	PinsSize uint32
	// Cohort is set by the transport, which gets it back with the reply.
	Cohort uint32
}

// Decode reads a header. An error means that it is well-formed in no generation, and that the connection must be closed. An internal
// operation is no error, because it has an answer.
func (h *Header) Decode(src []byte) error {
	if err := h.DecodeLoose(src); err != nil {
		return err
	}
	h.Context, h.PinsSize = v012.RequestContext(src), wire.PinsSize(src)
	var err error
	if h.Operation == v012.OpUpdateResource {
		replaced := h.RequestHeader // the same rules apply as to the updates that it replaces
		replaced.Operation = wire.OpUpdateTopic
		err = replaced.Validate()
	} else {
		err = h.Validate()
	}
	if err != nil && errors.Is(err, wire.ErrInternalOperation) {
		return nil
	}
	return err
}

// command returns the code of the request's command; 0 for an internal operation.
func (h *Header) command() wire.Code {
	if h.Operation == v012.OpUpdateResource {
		return v012.CodeUpdateResource
	}
	code, _ := h.Command()
	return code
}

// opensSession reports whether the request is a login or a bind. The body of both starts with the client's protocol version.
func (h *Header) opensSession() bool {
	return h.Operation == wire.OpRegister || h.Code == v012.CodeBindSession
}
