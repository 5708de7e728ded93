package mirror

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// A Kafka consumer without an offset, or with one below the log start, begins at auto.offset.reset, which is the end by default. After a
// failover it would skip records that the mirror has, so such a group gets the log start instead.

const (
	// raiseTimeout is how long a failover waits for the coordinators.
	raiseTimeout = 3 * time.Second
	// startsPerCommit limits the size of a call.
	startsPerCommit = 4096
)

// storeDefaults gives the groups of a delayed round the log start, where they have an offset only at the source. That commits no input, so
// it need not wait for any output. The next delayed round repeats what fails.
func (g *groupSync) storeDefaults(ctx context.Context, r *offsetRound) {
	ctx, cancel := context.WithTimeout(ctx, storeRoundTimeout)
	defer cancel()
	targets, reports := offsetTargets{}, g.progress(ctx)
	for _, t := range r.topics {
		for _, p := range mirroredPartitions(t) {
			if report, known := reports[p]; known && report.Created == t.Created && r.hasEnd(p) {
				targets[p] = offsetTarget{topic: t, end: int64(report.Start), provisional: true}
			}
		}
	}
	if g.storing.Acquire(ctx, 1) == nil {
		defer g.storing.Release(1)
		g.offerGroupOffsets(ctx, r.groups, targets, false)
	}
}

var errNotRaised = errors.New("a coordinator has not answered, so a group's offset may be below the log start: " +
	"compare them with `whippet group describe` before its consumers start")

// raiseOffsets raises the copied offsets in topics to the log start, which is copied sooner than they are.
func (l *link) raiseOffsets(ctx context.Context, topics []*metadata.Topic, reports map[source.Partition]progress) error {
	var starts []coordinator.Offset
	for _, t := range topics {
		for _, p := range mirroredPartitions(t) {
			if start := reports[p].Start; start > 0 {
				starts = append(starts, coordinator.Offset{Key: store.OffsetKey(t, t.Partitions[p.ID]), Offset: int64(start)})
			}
		}
	}
	cat := l.Store.Catalog()
	if len(starts) == 0 {
		return nil
	}
	var commits []coordinator.MirrorCommit
	for some := range slices.Chunk(starts, startsPerCommit) {
		commits = append(commits, coordinator.MirrorCommit{Offsets: some, LogStarts: true})
	}
	ctx, cancel := context.WithTimeout(ctx, raiseTimeout)
	defer cancel()
	raised := task.Map(cat.Coordinators(), func(mp metadata.Partition) bool {
		return len(runCommitsOn(ctx, l.Router.Coordinator(mp), commits)) == len(commits)
	})
	if slices.Contains(raised, false) {
		return errNotRaised
	}
	return nil
}
