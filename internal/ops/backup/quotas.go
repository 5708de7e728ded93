package backup

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/wire"
)

// quotas restores the client quotas, in requests that fit into a frame.
func (r *restoring) quotas(ctx context.Context, set *quota.Set) error {
	const changeOverhead = 100 // bounds the encoded size without the names
	for changes := set.Changes(); len(changes) > 0; {
		var q wire.AlterQuotas
		for size := 0; len(changes) > 0; changes = changes[1:] {
			e := changes[0].Entity
			size += changeOverhead + len(e.User.Name) + len(e.ClientID.Name) + len(e.IP.Name)
			if size > min(r.maxBytes, 1<<20) && len(q.Changes) > 0 {
				break
			}
			q.Changes = append(q.Changes, changes[0].Wire())
		}
		if err := untilAgreed(ctx, func() error { return r.client.AlterQuotas(ctx, q) }); err != nil {
			return fmt.Errorf("quotas: %w", err)
		}
	}
	return nil
}
