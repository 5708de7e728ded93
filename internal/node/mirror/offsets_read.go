package mirror

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// readRoundTimeout limits the reading of one round.
const readRoundTimeout = 30 * time.Second

// readRound reads the source's offsets, and only then its ends, which therefore cover all that was written before those commits.
func (g *groupSync) readRound(ctx context.Context, m *metadata.Mirror, of func(*metadata.Topic) bool, stable bool) (*offsetRound, error) {
	ctx, cancel := context.WithTimeout(ctx, readRoundTimeout)
	defer cancel()
	r := &offsetRound{number: g.rounds.Add(1), began: time.Now(), topics: g.topicsWhere(of)}
	r.partial = len(g.topicsWhere(func(t *metadata.Topic) bool { return t.ReadOnly() && !of(t) })) > 0
	g.readCommits(ctx, r, m, stable)
	if err := g.readEnds(ctx, r, source.End); err != nil {
		return nil, err
	}
	g.activity.observe(r)
	g.defineQueues(ctx, r.groups)
	return r, nil
}

func (g *groupSync) readCommits(ctx context.Context, r *offsetRound, m *metadata.Mirror, stable bool) {
	var unread error
	all, unlisted := g.findGroups(ctx)
	r.groups = all.where(func(name string, _ *sourceGroup) bool { return m.MatchesGroup(name) })
	r.excluded = all.where(func(name string, _ *sourceGroup) bool { return r.groups[name] == nil })
	r.groups.readMembers(ctx, g.source)
	r.groups.readOffsets(ctx, g.source, stable)
	topics := r.topicNames()
	r.groups.readQueues(ctx, g.source, func(name string) bool { return topics[name] })
	// A stopped topic may no longer exist at the source, and must not delay or fail the round.
	r.consumers, unread = readConsumerOffsets(ctx, g.source, mirroredPartitions(onlyCopied(r.topics)...))
	r.incomplete = cmp.Or(unlisted, unread)
}

// findGroups adds the groups of the last round to the listed ones, because a list can miss a group whose coordinator is moving.
func (g *groupSync) findGroups(ctx context.Context) (sourceGroups, error) {
	groups := g.report.knownGroups()
	listed, err := listGroups(ctx, g.source)
	for _, l := range listed {
		groups[l.Group] = newSourceGroup(l.ProtocolType == shareProtocol)
	}
	return groups, err
}

// readEnds also checks that the offsets have come from the right cluster. It leaves the ends of a recreated or grown topic unknown.
func (l *link) readEnds(ctx context.Context, r *offsetRound, bound source.Bound) error {
	topics := onlyCopied(r.topics)
	found, err := l.source.Topics(ctx, namesOf(topics))
	if err != nil {
		return err
	}
	epochs := map[source.Partition]int32{}
	for _, t := range topics {
		if err := checkWholeTopic(t, found[t.Kafka.Name]); err != nil {
			r.unknownEnds = cmp.Or(r.unknownEnds, err)
			continue
		}
		for _, p := range found[t.Kafka.Name].Partitions {
			epochs[source.Partition{Topic: t.Kafka.Name, ID: p.Partition}] = p.LeaderEpoch
		}
	}
	listed, err := source.ListBounds(ctx, l.source, epochs, bound) // a leader refuses the epoch of stale metadata
	r.ends = make(map[source.Partition]sourceEnd, len(epochs))
	for p, epoch := range epochs {
		if end := listed[p]; end.Err == nil {
			r.ends[p] = sourceEnd{end.At, epoch}
		} else if r.unknownEnds == nil {
			r.unknownEnds = fmt.Errorf("list the offsets of %v: %w", p, cmp.Or(err, end.Err))
		}
	}
	return nil
}

// checkWholeTopic is checkTopic, and also fails while the source has further partitions, which may hold a pipeline's output.
func checkWholeTopic(t *metadata.Topic, found *kmsg.MetadataResponseTopic) error {
	err := checkTopic(t.Mirror, found)
	if err == nil && len(found.Partitions) > len(t.Partitions) {
		return fmt.Errorf("topic %s has %d of the source's %d partitions", t.Kafka.Name, len(t.Partitions), len(found.Partitions))
	}
	return err
}
