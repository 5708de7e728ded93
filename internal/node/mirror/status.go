package mirror

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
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
	return statusCall.Call(ctx, s.Router, name)
}

var statusCall = route.MetadataCall[string, *wire.MirrorStatus]{Code: cluster.CodeMirrorStatus, Effect: command.Read}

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
	out.Missing, out.Notes = s.topics.missing(), append(s.topics.notes(), factorNotes(cat, m)...)
	out.Missing = out.Missing[:min(len(out.Missing), maxMissing)]
	inv, stranded := s.inventory(m, reports, s.groups.knownBlockers()), s.strandedOffsets()
	for t := range cat.MirrorTopics(m.ID) {
		topic := describeTopic(t, reports, s.Clock.Now())
		topic.Skipped, topic.Stranded = skipped[t.Created], stranded[t.Created]
		for _, b := range inv.blockersOf(t) {
			topic.Blockers = append(topic.Blockers, b.describe())
		}
		if !t.ReadOnly() {
			topic.Notes = s.attempts.notesOf(t)
		} else if note := expiryNote(m, t, reports); note != "" {
			topic.Notes = []string{note}
		}
		out.Topics = append(out.Topics, topic)
	}
	slices.SortFunc(out.Topics, func(a, b wire.MirrorTopic) int { return cmp.Compare(a.Name, b.Name) })
	return out, nil
}

// factorNotes warns of the mirror's topics with two replicas.
func factorNotes(cat *metadata.Catalog, m *metadata.Mirror) []string {
	var names []string
	for t := range cat.MirrorTopics(m.ID) {
		if topicconfig.NeedsBothReplicas(cat, t) {
			names = append(names, t.Kafka.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{topicconfig.FactorWarning(names...)}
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
			r = progress{End: -1, SourceEnd: -1, Problem: "it is starting, or has no reachable primary"}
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
