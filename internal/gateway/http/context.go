package http

import (
	"encoding/json"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/protocol/command"
)

func toContext(c command.Context) apijson.Context {
	return apijson.Context{Incarnation: c.Incarnation, OwnerGeneration: c.OwnerGeneration, MetadataOp: c.MetadataPosition}
}

// fromContext returns the zero value for nil.
func fromContext(c *apijson.Context) command.Context {
	if c == nil {
		return command.Context{}
	}
	return command.Context{Incarnation: c.Incarnation, OwnerGeneration: c.OwnerGeneration, MetadataPosition: c.MetadataOp}
}

// setPlacement sets the context and the replicas of a partition.
func setPlacement(p *apijson.Partition, at command.Placement) {
	widen := func(id *uint8) uint32 { return uint32(*id) } // a []uint8 would be encoded as base64
	p.Context, p.Members, p.InSyncMembers = toContext(at.Context), each(at.Members, widen), each(at.InSync, widen)
}

// contextQuery reads the partition context that a query has as JSON text; nil = it has none.
func (c *call) contextQuery() (at *apijson.Context) {
	if text := c.values.Get("context"); c.values.Has("context") && json.Unmarshal([]byte(text), &at) != nil {
		c.badRequest("context must be a JSON object with incarnation, owner_generation and metadata_op, got %q", text)
	}
	return at
}

// within has f call the broker for the request's user. With a context, the request is refused if that is stale.
func (c *call) within(at *apijson.Context, f func(*broker.Conn) error) error {
	if at == nil {
		return c.onBroker(f)
	}
	c.strictStatus = true
	return c.onBroker(func(b *broker.Conn) error {
		return b.Routes.ExpectOnce(fromContext(at), func() error { return f(b) })
	})
}
