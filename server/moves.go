package server

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// reportMoves records in the metadata which groups led by this node have reached their targets, until ctx ends.
func (s *Server) reportMoves(ctx context.Context) {
	s.store.ReportMoves(ctx, func(ctx context.Context, body []byte) error {
		return s.commitAsNode(ctx, metadata.OpFinishMoves, body)
	})
}
