package server

import (
	"errors"
	"testing"

	"github.com/whippetmq/whippet/client"
)

// The node that takes the creation has not yet applied the deletion.
func TestTokenCreationInFlightFailsAfterDeletion(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(3)
		n, ctx, leader := addTenants(f), t.Context(), f.running[1].KnownMetadataLeader()
		lagging := leader%3 + 1
		token, err := n.iggy("tenant").CreateToken(ctx, "leaked", 0)
		n.check(err)
		root, holder := f.connect(leader), f.connect(lagging, client.WithToken(token))
		_, err = holder.CreateToken(ctx, "child", 0)
		n.check(err)

		releaseSoon := f.holdBackCatalog(lagging, 3)
		releaseSoon()
		created := make(chan error, 1)
		go func() { created <- errorOnly(holder.CreateToken(ctx, "late", 0)) }()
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
