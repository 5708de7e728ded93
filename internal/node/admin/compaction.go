package admin

import (
	"context"
	"fmt"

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

// compactionFindings reports the partitions that this node leads and cannot compact. They grow until the disk is full.
func (s *Service) compactionFindings(context.Context) (found []finding) {
	for _, f := range s.cfg.Store.CompactionFailures() {
		problem := `compaction is failing: see "compaction failed" in the node's log`
		if short := f.Shortage; short != nil {
			problem = fmt.Sprintf("compaction needs %d more bytes of disk space on %s: free space there, or enlarge the disk",
				short.Needed-short.Available, s.cfg.Peers.Name(short.Node))
		}
		found = append(found, finding{Group: f.Group, Problem: problem})
	}
	return found
}
