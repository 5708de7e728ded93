package backup

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// restoreACLs adds the denies or the allows of a backup, in requests of at most maxBytes. The denies precede the users, so that no user is
// ever without them. The allows follow the users: until then, a revoked certificate can log in as a new, active user.
func restoreACLs(ctx context.Context, c *client.Client, cat *metadata.Catalog, permission acl.Permission, maxBytes int) error {
	var requests []wire.CreateACLs
	size := 0
	for b := range cat.ACLs().Filter(acl.Filter{Permission: permission}) {
		next := b.Wire()
		length := len(next.Append(nil))
		if size += length; len(requests) == 0 || size > min(step, maxBytes) {
			requests, size = append(requests, wire.CreateACLs{Lenient: true}), length
		}
		last := &requests[len(requests)-1]
		last.ACLs = append(last.ACLs, next)
	}
	for _, req := range requests {
		if err := untilAgreed(ctx, func() error {
			_, err := c.CreateACLs(ctx, req)
			return err
		}); err != nil {
			return fmt.Errorf("ACLs: %w", err)
		}
	}
	return nil
}
