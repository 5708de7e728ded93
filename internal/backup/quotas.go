package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/clock"
	"github.com/whippetmq/whippet/internal/quota"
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
		err := r.client.AlterQuotas(ctx, q)
		// A new cluster raises its version a moment after its start.
		for end := time.Now().Add(agreement); errors.Is(err, wire.ErrFeatureUnavailable) && time.Now().Before(end); {
			clock.Sleep(ctx, 100*time.Millisecond)
			err = r.client.AlterQuotas(ctx, q)
		}
		if err != nil {
			return fmt.Errorf("quotas: %w", err)
		}
	}
	return nil
}
