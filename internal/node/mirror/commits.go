package mirror

import (
	"context"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// mirrorCommitBytes is the size after which a call takes no further group.
const mirrorCommitBytes = 256 << 10

// commitsCall takes a sequence of encoded commits, and returns an outcome for each.
var commitsCall = route.CoordinatorCall[[]byte, []coordinator.MirrorOutcome]{
	Code: cluster.CodeMirrorCommit, Effect: command.Idempotent, Large: true,
	Request: (*route.Coder).Bytes, Reply: route.FixedList[coordinator.MirrorOutcome],
}

// runCommits runs each commit on the coordinator of its group, and returns the outcomes by group. The outcome is unknown for the
// groups of a coordinator that has not answered when ctx ends.
func runCommits(ctx context.Context, r *route.Router, commits []coordinator.MirrorCommit) map[string]coordinator.MirrorOutcome {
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
	var results [metadata.CoordinatorCount][]coordinator.MirrorOutcome
	var calls sync.WaitGroup
	for i, batch := range batches {
		calls.Go(func() { results[i] = runCommitsOn(ctx, r.Coordinator(coordinators[i]), batch) })
	}
	calls.Wait()
	outcomes := make(map[string]coordinator.MirrorOutcome, len(commits))
	for i, result := range results {
		for j, o := range result {
			outcomes[batches[i][j].Group] = o
		}
	}
	return outcomes
}

// runCommitsOn returns the outcomes up to the first call that fails.
func runCommitsOn(ctx context.Context, c *route.Coordinator, commits []coordinator.MirrorCommit) (outcomes []coordinator.MirrorOutcome) {
	var body []byte
	for i := range commits {
		if body = commits[i].Append(body); len(body) < mirrorCommitBytes && i < len(commits)-1 {
			continue
		}
		some, err := commitsCall.Call(ctx, c, body)
		if err != nil || len(outcomes)+len(some) != i+1 {
			break
		}
		outcomes, body = append(outcomes, some...), nil
	}
	return outcomes
}

func serveCommits(ctx context.Context, c *store.Coordinator, body []byte) ([]coordinator.MirrorOutcome, error) {
	commits, err := coordinator.DecodeMirrorCommits(body)
	if err != nil {
		return nil, wire.ErrInvalidCommand
	}
	outcomes, err := c.Mirror(ctx, commits)
	if err != nil || slices.Contains(outcomes, coordinator.MirrorUnknown) {
		return nil, wire.ErrTransientNotAccepted
	}
	return outcomes, nil
}
