package http

import (
	"encoding/json"

	"github.com/whippetmq/whippet/internal/broker"
	"github.com/whippetmq/whippet/internal/schema"
)

// contextQuery reads the partition context that a query has as JSON text; nil = it has none.
func (c *call) contextQuery() (at *schema.Context) {
	if text := c.values.Get("context"); c.values.Has("context") && json.Unmarshal([]byte(text), &at) != nil {
		c.badRequest("context must be a JSON object with incarnation, owner_generation and metadata_op, got %q", text)
	}
	return at
}

// within has f call the broker for the request's user. With a context, the request is refused if that is stale.
func (c *call) within(at *schema.Context, f func(*broker.Conn) error) error {
	if at == nil {
		return c.client.as(c.who, f)
	}
	c.strictStatus = true
	return c.client.as(c.who, func(b *broker.Conn) error {
		return b.Routes.ExpectOnce(at.Command(), func() error { return f(b) })
	})
}
