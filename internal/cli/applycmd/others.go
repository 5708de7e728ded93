package applycmd

import (
	"context"
	"slices"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/apply"
	"github.com/whippetmq/whippet/wire"
)

// readOthers adds what the plan only names. It cannot fail, because a file needs permissions only for the kinds of objects that it has.
func (a *applier) readOthers(f *apply.File, s *apply.State, pruneACLs bool) {
	ctx, cancel := context.WithTimeout(a.Ctx, core.StatusLimit)
	defer cancel()
	if len(f.Principals()) == 0 && pruneACLs {
		s.ACLs, _ = a.Conn.ACLs(ctx, wire.ACL{})
	}
	if len(f.Users) > 0 && s.Quotas == nil {
		s.Quotas, _ = a.Conn.Quotas(ctx)
	}
	s.HasPermissions = map[string]bool{}
	for _, u := range s.Users {
		if slices.ContainsFunc(f.Users, func(listed apply.User) bool { return listed.Name == u.Username }) {
			s.HasPermissions[u.Username] = a.hasPermissions(ctx, u)
		}
	}
	if len(f.Queues) == 0 && len(s.Topics) > 0 {
		ctx, cancel := context.WithTimeout(ctx, core.QueueWarningWait)
		defer cancel()
		s.Queues, _ = a.Conn.AllQueues(ctx)
	}
}

func (a *applier) hasPermissions(ctx context.Context, u wire.User) bool {
	details, err := a.Conn.User(ctx, core.ClientName(wire.ID(u.ID)))
	if err != nil || details.Permissions == nil {
		return false
	}
	return details.Permissions.Global != wire.GlobalPermissions{} || len(details.Permissions.Streams) > 0
}
