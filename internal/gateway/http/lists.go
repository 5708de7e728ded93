package http

import (
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/protocol/paging"
	"github.com/whippetmq/whippet/wire"
)

// pageParameters are the query parameters that sort, filter and page a list.
var pageParameters = []string{"limit", "cursor", "order", "descending", "name"}

// listPage is a part of a list.
type listPage struct {
	Items any    `json:"items"`
	Next  string `json:"next,omitempty"`
}

// readList is read for the lists of streams, topics, consumer groups and users. With `limit` or `cursor` it answers with a page, and
// otherwise with an array of all matching entries.
func readList[Q wire.Request, R wire.Reply, V any](decode func(*call) Q, view func(R) V) func(*call) error {
	return func(c *call) error {
		if !c.hasPageParameters() {
			return read(decode, view)(c)
		}
		q := c.pageRequest(decode(c))
		if c.err != nil {
			return c.err
		}
		whole := !c.values.Has("limit") && !c.values.Has("cursor")
		if whole {
			q.Query.Limit = 0
		}
		return read(func(*call) *paging.Request { return q }, func(reply *paging.Reply) any {
			items := view(reply.Reply.(R))
			if whole {
				return items
			}
			return listPage{Items: c.complete(items), Next: reply.Next.Text()}
		})(c)
	}
}

// partitionsPage answers with a page of the partitions that the description of a topic has.
func partitionsPage(c *call) error {
	return read(func(c *call) *paging.Request {
		return c.pageRequest(&wire.GetTopic{Stream: c.stream(), Topic: c.topic()})
	}, func(reply *paging.Reply) listPage {
		topic := c.complete(apijson.TopicDetailsOf(reply.Reply.(*wire.TopicDetails))).(apijson.TopicDetails)
		return listPage{Items: topic.Partitions, Next: reply.Next.Text()}
	})(c)
}

func (c *call) hasPageParameters() bool { return slices.ContainsFunc(pageParameters, c.values.Has) }

// pageRequest reads the page parameters. It returns nil if they are invalid.
func (c *call) pageRequest(of wire.Request) *paging.Request {
	c.refuseOtherParameters()
	q := paging.Query{
		Limit:      uint32(c.query("limit", 32, paging.DefaultLimit)),
		Descending: c.boolQuery("descending", false),
		Name:       c.values.Get("name"),
	}
	if c.values.Has("name") && wire.ValidateName(q.Name) != nil {
		c.badRequest("name must be 1 to 255 bytes of UTF-8")
	}
	switch order := c.values.Get("order"); {
	case order == "created":
		q.Order = paging.ByCreation
	case order != "id" && c.values.Has("order"):
		c.badRequest("order must be id or created, got %q", order)
	}
	if c.values.Has("cursor") {
		after, err := paging.ParseCursor(c.values.Get("cursor"))
		if err != nil {
			c.badRequest("%v", err)
		}
		q.After = after
	}
	request, err := paging.NewRequest(of, q)
	if err != nil {
		c.badRequest("%v", err)
	}
	return request
}

// refuseOtherParameters refuses unknown and repeated parameters. A client that pages with `offset` would get the first page forever.
func (c *call) refuseOtherParameters() {
	for _, name := range slices.Sorted(maps.Keys(c.values)) {
		switch {
		case !slices.Contains(pageParameters, name) && name != "consistency" && name != "include":
			c.badRequest("the parameter %q is unknown: a list takes limit, cursor, order, descending and name", name)
		case len(c.values[name]) > 1:
			c.badRequest("the parameter %s is repeated", name)
		}
	}
}
