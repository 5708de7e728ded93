package store

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Mirror runs mirror commits on the leader, and returns the outcome of each.
func (c *Coordinator) Mirror(ctx context.Context, commits []coordinator.MirrorCommit) ([]coordinator.MirrorOutcome, error) {
	if len(commits) == 0 {
		return nil, nil
	}
	return CallLeader(ctx, c, func(l *coordinator.Leader, reply func([]coordinator.MirrorOutcome, error)) {
		outcomes, left := make([]coordinator.MirrorOutcome, len(commits)), len(commits) // guarded by the machine's lock
		for i, commit := range commits {
			l.Mirror(commit, func(o coordinator.MirrorOutcome) {
				outcomes[i] = o
				if left--; left == 0 {
					reply(outcomes, nil)
				}
			})
		}
	})
}

// mirrorSynced is the argument of [coordinator.Leader.KeepCopies]. A catalog that is older than the topic cannot tell, and keeps the group.
func mirrorSynced(cat *metadata.Catalog, k coordinator.Key) (at time.Duration, mirrored bool) {
	_, t := cat.Topic(wire.ID(k.Stream), wire.ID(k.Topic))
	if t == nil || t.Created > k.Incarnation || !t.ReadOnly() {
		return 0, k.Incarnation > cat.Index()
	}
	return time.Duration(t.Mirror.Synced) * time.Microsecond, true
}
