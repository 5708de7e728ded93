package admin

import (
	"context"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
)

var claimSpaceCall = route.NodeCall[store.SpaceClaim, uint64]{Code: cluster.CodeClaimSpace, Effect: command.Idempotent}

// registerCompaction carries the store's claims of disk space between nodes.
func (s *Service) registerCompaction() {
	claimSpaceCall.Handle(s.cfg.Router, func(_ context.Context, c store.SpaceClaim) (uint64, error) { return s.cfg.Store.ClaimSpace(c), nil })
	s.cfg.Store.SetSpaceClaimer(func(ctx context.Context, nodes []uint64, c store.SpaceClaim) map[uint64]uint64 {
		return claimSpaceCall.Among(ctx, s.cfg.Router, nodes, c)
	})
}
