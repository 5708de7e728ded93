package access

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// The node that takes the creation has not yet applied the deletion.
func TestTokenCreationInFlightFailsAfterDeletion(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		n, ctx, leader := fleet.AddTenants(f), t.Context(), f.Running[1].KnownMetadataLeader()
		lagging := leader%3 + 1
		token, err := n.Iggy("tenant").CreateToken(ctx, "leaked", 0)
		n.Check(err)
		root, holder := f.Connect(leader), f.Connect(lagging, client.WithToken(token))
		_, err = holder.CreateToken(ctx, "child", 0)
		n.Check(err)

		releaseSoon := f.HoldBackCatalog(lagging, 3)
		releaseSoon()
		created := make(chan error, 1)
		go func() { created <- fleet.ErrorOf(holder.CreateToken(ctx, "late", 0)) }()
		if count, err := root.DeleteUserTokens(ctx, "tenant"); count != 2 || err != nil {
			t.Errorf("deleted %d tokens: %v", count, err)
		}
		if err := <-created; !errors.Is(err, client.ErrUnauthorized) {
			t.Errorf("the late creation: %v", err)
		}
		if left, err := root.UserTokens(ctx, "tenant"); len(left) > 0 || err != nil {
			t.Errorf("the user still has %v: %v", left, err)
		}
		if _, err := holder.Streams(ctx); !errors.Is(err, client.ErrUnauthorized) {
			t.Errorf("the session of a deleted token: %v", err)
		}
	})
}
