package http

import (
	"net/http"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// defaultScheduledPage is the limit of a listing that names none.
const defaultScheduledPage = 100

func listScheduled(c *call) error {
	q := &wire.ListScheduledMessages{QueueRef: c.queue("limit", "after"), Limit: uint32(c.query("limit", 32, defaultScheduledPage))}
	if c.values.Has("after") {
		after, ok := apijson.ParseScheduleCursor(c.values.Get("after"))
		if !ok {
			c.badRequest("after must be the `next` of an earlier response, got %.100q", c.values.Get("after"))
		}
		q.After = after
	}
	return answerAccess(c, q, func(r *wire.ScheduledMessages) (any, wire.Refusal) { return apijson.ScheduledPageOf(r), r.Refusal })
}

func cancelScheduled(c *call) error {
	queue := c.queue()
	var b apijson.CancelScheduled
	c.body(&b)
	q, err := b.Wire(queue)
	if err != nil {
		c.refuse(&unreadable{http.StatusUnprocessableEntity, err.Error()})
		return c.err
	}
	return answerAccess(c, q, func(r *wire.CanceledMessages) (any, wire.Refusal) { return apijson.Canceled{Count: r.Count}, r.Refusal })
}
