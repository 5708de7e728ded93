package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func groupEntry(t *metadata.Topic, g *metadata.Group) wire.Group {
	return wire.Group{ID: g.ID, PartitionsCount: uint32(len(t.Partitions)), MembersCount: uint32(g.MemberCount()), Name: g.Name}
}

func getGroup(_ context.Context, a *Access, m *wire.GetConsumerGroup) (wire.Reply, error) {
	t, err := a.RequireTopic(metadata.ActionDescribeTopic, m.Stream, m.Topic)
	if err == nil {
		err = a.caller().consumer(acl.Describe, t, wire.Consumer{Kind: wire.ConsumerGroup, ID: m.Group})
	}
	if err != nil {
		return nil, err
	}
	g := t.Group(m.Group)
	if g == nil {
		return nil, nil
	}
	d := wire.GroupDetails{Group: groupEntry(t, g), Members: make([]wire.Member, 0, len(g.Members))}
	for id, m := range g.Members {
		if m != nil {
			d.Members = append(d.Members, wire.Member{ID: uint32(id), Partitions: m.Partitions})
		}
	}
	return &d, nil
}

// syncGroup answers 606: what the caller may poll. Nothing at all means that it is no member, whatever the reason.
func syncGroup(_ context.Context, a *Access, m *wire.SyncConsumerGroup) (wire.Reply, error) {
	g := a.Catalog.Group(m.Stream, m.Topic, m.Group)
	if g == nil {
		return nil, nil
	}
	member := g.Member(a.bound.client)
	if member == nil {
		return nil, nil
	}
	return &wire.GroupAssignment{Generation: g.Generation, Partitions: member.Pollable()}, nil
}
