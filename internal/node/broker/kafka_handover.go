package broker

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// GroupOrigin returns what [Access.HandOver] needs to know of a group. A group that no mirror selects is local.
func (a *Access) GroupOrigin(group string) (coordinator.GroupOrigin, error) {
	if !slices.ContainsFunc(a.Catalog.Mirrors(), func(m *metadata.Mirror) bool { return m.MatchesGroup(group) }) {
		return coordinator.GroupOrigin{Local: true}, nil
	}
	return CallCoordinator(a.c.ctx, a, group, func(l *coordinator.Leader, who coordinator.Caller, reply func(coordinator.GroupOrigin, error)) {
		reply(l.Origin(who, group))
	})
}

// HandOver returns [coordinator.ErrHandover] while the source of a mirror still has a group. It may wait for the source for some seconds.
func (a *Access) HandOver(ctx context.Context, group string, reads coordinator.Interest, origin coordinator.GroupOrigin) error {
	return a.c.b.cfg.Mirrors.HandOver(ctx, group, reads, origin)
}
