package route

import (
	"context"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// mirrorCommitBytes is the size after which a call takes no further group.
const mirrorCommitBytes = 256 << 10

// MirrorCommits runs each commit on the coordinator of its group, and returns the outcomes by group. The outcome is unknown for the
// groups of a coordinator that has not answered when ctx ends.
func (r *Router) MirrorCommits(ctx context.Context, commits []coordinator.MirrorCommit) map[string]coordinator.MirrorOutcome {
	if len(commits) == 0 {
		return nil
	}
	coordinators, err := r.EnsureCoordinators(ctx)
	if err != nil {
		return nil
	}
	var batches [metadata.CoordinatorCount][]coordinator.MirrorCommit
	for _, c := range commits {
		i := metadata.CoordinatorOf(c.Group)
		batches[i] = append(batches[i], c)
	}
	var results [metadata.CoordinatorCount][]byte
	var calls sync.WaitGroup
	for i, batch := range batches {
		calls.Go(func() { results[i] = r.Coordinator(coordinators[i]).mirror(ctx, batch) })
	}
	calls.Wait()
	outcomes := make(map[string]coordinator.MirrorOutcome, len(commits))
	for i, result := range results {
		for j, o := range result {
			outcomes[batches[i][j].Group] = coordinator.MirrorOutcome(o)
		}
	}
	return outcomes
}

// mirror returns the outcomes up to the first call that fails. The body of cluster.CodeMirrorCommit is a sequence of commits, and the
// reply has an outcome u8 for each.
func (c *Coordinator) mirror(ctx context.Context, commits []coordinator.MirrorCommit) (outcomes []byte) {
	var body []byte
	for i := range commits {
		if body = commits[i].Append(body); len(body) < mirrorCommitBytes && i < len(commits)-1 {
			continue
		}
		req := c.request(cluster.CodeMirrorCommit, body)
		req.Large = true
		payload, code := c.callWith(ctx, req, serveMirrorCommits)
		if code != 0 || len(outcomes)+len(payload) != i+1 {
			break
		}
		outcomes, body = append(outcomes, payload...), nil
	}
	return outcomes
}

func serveMirrorCommits(ctx context.Context, c *store.Coordinator, body []byte) (payload []byte, _ wire.ErrorCode) {
	commits, err := coordinator.DecodeMirrorCommits(body)
	if err != nil {
		return nil, wire.ErrInvalidCommand
	}
	outcomes, err := c.Mirror(ctx, commits)
	if err != nil || slices.Contains(outcomes, coordinator.MirrorUnknown) {
		return nil, wire.ErrTransientNotAccepted
	}
	for _, o := range outcomes {
		payload = append(payload, byte(o))
	}
	return payload, 0
}
