package kafka

import (
	"io"
	"net"

	"github.com/whippetmq/whippet/internal/gateway"
	"github.com/whippetmq/whippet/internal/node/store"
)

// minShared is the size from which a batch stays in its request's memory.
const minShared = 8 << 10

// requestBody is a request in pooled memory, after headroom for the header of a log record.
type requestBody struct{ *gateway.Buffer }

func newRequestBody(size int) requestBody {
	return requestBody{gateway.GetBuffer(store.RecordHeadroom + size)}
}

func (b requestBody) request() []byte { return b.B[store.RecordHeadroom:] }

// readBody reads a request into a buffer that grows as the bytes arrive, so that a false length reserves little memory. It begins
// with up to twice the size of an earlier request, which saves the copies. The caller releases the buffer, also after an error.
func (c *conn) readBody(size int, share *gateway.BodyShare) (requestBody, error) {
	const firstStep = 1 << 20
	if _, err := c.in.Discard(lengthSize); err != nil {
		return requestBody{}, err
	}
	budget := &c.g.cfg.Limits.Bodies
	body := newRequestBody(budget.Begin(share, min(size, max(firstStep, 2*c.largestBody))))
	for have := 0; ; {
		missing := body.request()[have:]
		if err := c.limitTransfer(len(missing)); err != nil {
			return body, err
		}
		have += len(missing)
		if _, err := io.ReadFull(c.in, missing); err != nil || have == size {
			return body, err
		}
		if !budget.Grow(share, min(size, 4*have), c.closing.Done()) {
			return body, net.ErrClosed
		}
		grown := newRequestBody(min(size, 4*have))
		copy(grown.request(), body.request())
		body.Release()
		body = grown
	}
}

// limitTransfer sets the deadline for reading some bytes, unless they are buffered.
func (c *conn) limitTransfer(size int) error {
	if size <= c.in.Buffered() {
		return c.closing.Err()
	}
	return c.setReadDeadline(transferTime(size))
}

// sharedRecord is a part of a request's memory.
type sharedRecord struct {
	*gateway.Buffer

	bytes []byte
}

func (r *sharedRecord) Bytes() []byte { return r.bytes }

// record returns a batch in memory that the log may keep. The only batch of a request stays where it is, unless that would waste memory.
// The record's header then overwrites the start of the request. Any other batch is copied.
func (b requestBody) record(batch []byte, only bool) store.RecordBuffer {
	if only && len(batch) >= max(minShared, len(b.B)-len(b.B)/8) {
		// Only tagged fields follow the batch. It is not found if they are many, or if it has been compressed into other memory.
		for end := len(b.B); end > len(b.B)-8; end-- {
			if &b.B[end-1] == &batch[len(batch)-1] {
				b.Retain()
				return &sharedRecord{b.Buffer, b.B[end-len(batch)-store.RecordHeadroom : end : end]}
			}
		}
	}
	copied := gateway.GetBuffer(store.RecordHeadroom + len(batch))
	copy(copied.B[store.RecordHeadroom:], batch)
	return copied
}
