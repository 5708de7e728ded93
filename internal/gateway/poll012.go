package gateway

import (
	"github.com/whippetmq/whippet/internal/command"
	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/wire"
)

// poll012 serves a poll, a deferred poll or a fetch.
func (c *conn) poll012(h *Header, body []byte, r *Reply) (later bool, err error) {
	switch h.Code {
	case v012.CodePollMessagesDeferred:
		var q command.DeferredPoll
		if v012.DecodeDeferredPoll(&q, body) != nil {
			return false, c.invalid(wire.ErrInvalidCommand)
		}
		return false, c.invalid(wire.ErrFeatureUnavailable)
	case v012.CodeFetchMessages:
		if _, err := v012.DecodeFetch(body); err != nil {
			return false, c.invalid(wire.ErrInvalidCommand)
		}
		return false, c.invalid(wire.ErrFeatureUnavailable)
	}
	q := &c.poll.PollMessages
	if q.Decode(body) != nil {
		return false, c.invalid(wire.ErrInvalidCommand)
	}
	r.polled = true
	return c.client.Poll(q, &r.poll, r)
}

// cancel012 cancels the waiting read that has the number in the header. The cancellation itself has no reply: a client would take it for
// that of the read.
func (c *conn) cancel012(_ *Header, r *Reply) error {
	r.silent = true
	return nil
}
