package gateway

import (
	"slices"

	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/wire"
)

// send012 submits a batch. Without an error the broker owns the body, and the outcome goes to r.
func (c *conn) send012(h *Header, body *Buffer, r *Reply) error {
	producer, idempotent, err := v012.DecodeSend(&c.send, body.Bytes())
	switch {
	case err != nil:
		return c.invalid(wire.StatusOf(err))
	case idempotent && c.send.Partitioning.Kind != wire.PartitioningPartitionID:
		return status(command.ErrProducerPartitionRequired)
	case idempotent:
		record.PutSequence(c.send.Batch, record.Sequence{Producer: producer.ID, Epoch: producer.Epoch, First: producer.Sequence})
	}
	return c.client.Send(&c.send, body, h.Request, r)
}

// writeOffset012 stores or deletes a consumer's offset. Without an error the outcome goes to r.
func (c *conn) writeOffset012(h *Header, body []byte, r *Reply) error {
	var q wire.Request = &c.store
	if h.Operation == wire.OpDeleteConsumerOffset {
		q = new(wire.DeleteConsumerOffset)
	}
	if err := c.decodeOffsetRequest012(q, body); err != nil {
		return err
	}
	return c.client.Change(q, h.Request, h.RequestChecksum, r)
}

// readOffset012 answers with a consumer's offset.
func (c *conn) readOffset012(body []byte, r *Reply) error {
	var q wire.GetConsumerOffset
	if err := c.decodeOffsetRequest012(&q, slices.Clone(body)); err != nil { // the read may be detached
		return err
	}
	return c.get(&q, r)
}

func (c *conn) decodeOffsetRequest012(q wire.Request, body []byte) error {
	if v012.DecodeOffsetRequest(q, body) != nil {
		return c.invalid(wire.ErrInvalidCommand)
	}
	return nil
}

// namesExternalGroup reports whether a request is an offset command for an external group. Protocol 0.11 has none, so there it is an
// extension for Whippet's client.
func namesExternalGroup(code wire.Code, body []byte) bool {
	return code >= wire.CodeGetConsumerOffset && code <= wire.CodeGetConsumerOffsetRouting && v012.External(body)
}
