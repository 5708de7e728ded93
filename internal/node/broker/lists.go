package broker

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/paging"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Lists and their pages. A list has exactly the entries that the user could request one by one. The page is selected from the catalog
// first, so only its entries need statistics from other nodes.

// handleList returns the handler of a list, which is requested whole or with a [paging.Request].
func handleList[Q any, P interface {
	*Q
	wire.Request
}](page func(context.Context, *Access, P, paging.Query) (*paging.Reply, error)) Handler {
	whole := Handle(func(ctx context.Context, a *Access, m P) (wire.Reply, error) {
		reply, err := page(ctx, a, m, paging.Query{})
		if err != nil {
			return nil, err
		}
		return reply.Reply, nil
	})
	return withPages(whole, page)
}

// withPages makes a handler accept a [paging.Request] too.
func withPages[P wire.Request](h Handler, page func(context.Context, *Access, P, paging.Query) (*paging.Reply, error)) Handler {
	whole := h.run
	h.run = func(ctx context.Context, a *Access, q wire.Request) (wire.Reply, error) {
		paged, ok := q.(*paging.Request)
		if !ok {
			return whole(ctx, a, q)
		}
		reply, err := page(ctx, a, paged.Request.(P), paged.Query)
		if err != nil {
			return nil, err
		}
		return reply, nil
	}
	return h
}

// explainEmptyList denies a request without a query if its list is empty for lack of a permission. The clients of pages expect an empty
// one instead.
func (a *Access) explainEmptyList(q paging.Query, rule metadata.Rule, of metadata.Resource) error {
	if q != (paging.Query{}) {
		return nil
	}
	return a.Require(metadata.Action{Rule: rule, Operation: acl.Describe}, of)
}

func listStreams(ctx context.Context, a *Access, _ *wire.GetStreams, q paging.Query) (*paging.Reply, error) {
	all := paging.List[*metadata.Stream]{From: a.Catalog.StreamsFrom, Entry: func(s *metadata.Stream) paging.Entry {
		return paging.Entry{ID: s.ID, CreatedAt: s.CreatedAt, Name: s.Name}
	}}
	streams, next := all.Page(q, a.maySeeStream)
	if len(streams) == 0 {
		return &paging.Reply{Reply: &wire.Streams{}}, a.explainEmptyList(q, metadata.RuleReadStreams, metadata.AllStreams())
	}
	described, err := a.describeStreams(ctx, streams)
	if err != nil {
		return nil, err
	}
	var list wire.Streams
	for i := range described {
		list.Streams = append(list.Streams, described[i].Stream)
	}
	return &paging.Reply{Reply: &list, Next: next}, nil
}

func listTopics(ctx context.Context, a *Access, m *wire.GetTopics, q paging.Query) (*paging.Reply, error) {
	empty := &paging.Reply{Reply: &wire.Topics{}}
	s := a.Catalog.Stream(m.Stream)
	switch {
	case s == nil && q.After.IsZero():
		return empty, nil
	case s == nil: // deleted during the walk, whose earlier pages must not pass for the whole list
		return nil, errNoStream
	}
	all := paging.List[*metadata.Topic]{From: s.TopicsFrom, Entry: func(t *metadata.Topic) paging.Entry {
		return paging.Entry{ID: t.ID, CreatedAt: t.CreatedAt, Name: t.Name}
	}}
	topics, next := all.Page(q, func(t *metadata.Topic) bool { return a.MayTopic(metadata.ActionDescribeTopic, t) })
	if len(topics) == 0 {
		return empty, a.explainEmptyList(q, metadata.RuleReadTopics, metadata.StreamResource(s))
	}
	if err := a.c.b.cfg.Router.AwaitStats(ctx, slices.Values(topics)); err != nil {
		return nil, err
	}
	d, err := a.describeTopics(s, topics)
	return &paging.Reply{Reply: &wire.Topics{Topics: d.Topics}, Next: next}, err
}

// listPartitions describes a topic as if it had only the partitions of the page.
func listPartitions(ctx context.Context, a *Access, m *wire.GetTopic, q paging.Query) (*paging.Reply, error) {
	t, err := a.RequireTopic(metadata.ActionDescribeTopic, m.Stream, m.Topic)
	if err != nil {
		return nil, err
	}
	all := paging.SliceList(t.Partitions, func(p metadata.Partition) paging.Entry { return paging.Entry{ID: p.ID} })
	partitions, next := all.Page(q, nil)
	part := *t
	part.Partitions = partitions
	d, err := a.describePartitions(ctx, &part)
	return &paging.Reply{Reply: d, Next: next}, err
}

func listGroups(_ context.Context, a *Access, m *wire.GetConsumerGroups, q paging.Query) (*paging.Reply, error) {
	t, err := a.RequireTopic(metadata.ActionDescribeTopic, m.Stream, m.Topic)
	if err != nil {
		return nil, err
	}
	all := paging.SliceList(t.Groups(), func(g *metadata.Group) paging.Entry { return paging.Entry{ID: g.ID, Name: g.Name} })
	groups, next := all.Page(q, func(g *metadata.Group) bool { return a.mayListGroup(t, g) })
	var list wire.Groups
	for _, g := range groups {
		list.Groups = append(list.Groups, groupEntry(t, g))
	}
	return &paging.Reply{Reply: &list, Next: next}, nil
}

func listUsers(_ context.Context, a *Access, _ *wire.GetUsers, q paging.Query) (*paging.Reply, error) {
	all := paging.List[*metadata.User]{From: a.Catalog.UsersFrom, Entry: func(u *metadata.User) paging.Entry {
		return paging.Entry{ID: u.ID, CreatedAt: u.CreatedAt, Name: u.Name}
	}}
	users, next := all.Page(q, nil)
	var list wire.Users
	for _, u := range users {
		list.Users = append(list.Users, u.Entry())
	}
	return &paging.Reply{Reply: &list, Next: next}, nil
}
