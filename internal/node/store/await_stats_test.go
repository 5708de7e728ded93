package store

import (
	"context"
	"iter"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// AwaitStats waits for the statistics of the local replicas of topics, as package route does.
func (s *Store) AwaitStats(ctx context.Context, topics iter.Seq[*metadata.Topic]) error {
	ctx, cancel := context.WithTimeout(ctx, StartWait)
	defer cancel()
	for t := range topics {
		for _, k := range KeysOf(t) {
			if !s.Local(k).AwaitStats(ctx) {
				return wire.ErrTransientNotAccepted
			}
		}
	}
	return nil
}
