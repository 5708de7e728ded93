package mirror

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/mirror/source"
	"github.com/whippetmq/whippet/internal/route"
	"github.com/whippetmq/whippet/internal/store"
	"github.com/whippetmq/whippet/wire"
)

const (
	// maxLag is how far a partition may be behind to forward writes, or to be promoted.
	maxLag = 5 * time.Second
	// quietPeriod is how long no producer must have written directly to the source before a promotion.
	quietPeriod = 30 * time.Second
)

// Status describes a mirror. It does not need the source.
func (s *Service) Status(ctx context.Context, name string) (*wire.MirrorStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	return route.CallLeaderJSON[*wire.MirrorStatus](ctx, s.Router, s.Store.Metadata(), cluster.CodeMirrorStatus, name)
}

func (s *Service) serveStatus(ctx context.Context, name string) (*wire.MirrorStatus, error) {
	sup, err := s.supervisorOf(name)
	if err != nil {
		return nil, err
	}
	return sup.status(ctx)
}

func (s *Service) supervisorOf(name string) (*supervisor, error) {
	m := s.Store.Catalog().Mirror(name)
	if m == nil {
		return nil, notFound(name)
	}
	if sup := s.supervisor(m.ID); sup != nil {
		return sup, nil
	}
	return nil, wire.ErrTransientNotAccepted
}

func (s *supervisor) status(ctx context.Context) (*wire.MirrorStatus, error) {
	reports, skipped := s.collectReports(ctx)
	cat, m := s.mirror()
	if m == nil {
		return nil, notFound(s.name)
	}
	out := &wire.MirrorStatus{Settings: m.MirrorSettings, SourceCluster: m.SourceCluster, Paused: m.Paused}
	out.Groups, out.OffsetSyncAgeMillis, out.Problems = s.groups.status()
	out.Problems = append(s.problems(), out.Problems...)
	readers, stranded := map[string][]string{}, s.strandedOffsets()
	for _, g := range out.Groups {
		for _, topic := range g.Topics {
			if g.SourceMembers > 0 {
				readers[topic] = append(readers[topic], g.Name)
			}
		}
	}
	for t := range cat.MirrorTopics(m.ID) {
		topic := describeTopic(t, reports, s.Clock.Now())
		topic.Skipped, topic.Stranded = skipped[t.Created], stranded[t.Created]
		topic.Blockers = blockersOf(m, t, reports, readers[t.Kafka.Name])
		out.Topics = append(out.Topics, topic)
	}
	slices.SortFunc(out.Topics, func(a, b wire.MirrorTopic) int { return cmp.Compare(a.Name, b.Name) })
	return out, nil
}

func namesOf(topics []*metadata.Topic) []string {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Kafka.Name
	}
	return names
}

// mirroredPartitions omits the partitions that were added after a promotion.
func mirroredPartitions(topics ...*metadata.Topic) (partitions []source.Partition) {
	for _, t := range topics {
		for id, mp := range t.Partitions {
			if mp.Mirrored {
				partitions = append(partitions, source.Partition{Topic: t.Kafka.Name, ID: int32(id)})
			}
		}
	}
	return partitions
}

// syncedOf returns the last time at which all partitions of a topic are known to have had all of the source; 0 = never.
func syncedOf(t *metadata.Topic, reports map[source.Partition]progress) uint64 {
	oldest := uint64(math.MaxUint64)
	for _, p := range mirroredPartitions(t) {
		oldest = min(oldest, cmp.Or(reports[p].Synced, t.Mirror.Synced))
	}
	if oldest == math.MaxUint64 {
		return t.Mirror.Synced
	}
	return oldest
}

func describeTopic(t *metadata.Topic, reports map[source.Partition]progress, now uint64) wire.MirrorTopic {
	out := wire.MirrorTopic{Name: t.Kafka.Name, State: t.Mirror.State, Reason: t.Mirror.Reason, Synced: syncedOf(t, reports)}
	if t.ReadOnly() {
		out.LagMillis = age(now, cmp.Or(out.Synced, t.CreatedAt)).Milliseconds()
	}
	for _, p := range mirroredPartitions(t) {
		r, known := reports[p]
		if !known {
			r = progress{End: -1, SourceEnd: -1, Problem: "it has no reachable primary"}
		} else if !t.ReadOnly() && !r.Ended {
			r.Problem = "it does not take writes yet"
		}
		out.Partitions = append(out.Partitions, wire.MirrorPartition{ID: uint32(p.ID), End: r.End, SourceEnd: r.SourceEnd, Problem: r.Problem})
		if r.SourceEnd < 0 || out.LagOffsets < 0 {
			out.LagOffsets = -1
		} else {
			out.LagOffsets += max(0, r.SourceEnd-r.End)
		}
	}
	return out
}

// blockersOf returns what prevents the promotion of a topic. readers are the groups that read it at the source.
func blockersOf(m *metadata.Mirror, t *metadata.Topic, reports map[source.Partition]progress, readers []string) (blockers []string) {
	switch {
	case !t.ReadOnly():
		return nil
	case t.Mirror.State == wire.MirrorStopped:
		return []string{"it is stopped: " + t.Mirror.Reason}
	case m.Paused:
		return []string{"the mirror is paused"}
	}
	for _, p := range mirroredPartitions(t) {
		if why := reports[p].blocker(); why != "" { // the other partitions usually have the same reason
			blockers = append(blockers, fmt.Sprintf("partition %d %s", p.ID, why))
			break
		}
	}
	for _, group := range readers {
		blockers = append(blockers, fmt.Sprintf("group %q has members at the source", group))
	}
	return blockers
}

// blocker returns what prevents the promotion of a partition, or "". The zero progress is that of a partition without a report.
func (p progress) blocker() string {
	switch {
	case p.Created == 0:
		return "has no reachable primary"
	case !p.Verified:
		return "is not being copied: " + cmp.Or(p.Problem, "it is connecting to the source")
	case p.Synced == 0:
		return "is in its first copy"
	case p.Lag > maxLag:
		return fmt.Sprintf("is %v behind the source", p.Lag.Round(time.Second))
	case p.Quiet < quietPeriod && p.Direct:
		return fmt.Sprintf("was written directly at the source in the last %v", quietPeriod)
	case p.Quiet < quietPeriod:
		return fmt.Sprintf("has a new primary, which must watch the source's writes for %v", quietPeriod)
	}
	return ""
}
