package mirror

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A mirror skips a selected topic that another mirror of its source copies or has promoted. That loses nothing only while the other one
// does the same work: it copies the same groups, and watches a promoted topic for stranded records. Otherwise the topic counts as missing
// until the operator excludes it, since nothing else tells a finished move from a failover drill.

// nothingLeft is the advice for a mirror that skips all of its topics. It would never complete, and new groups would wait for its source.
const nothingLeft = "no other topic is left to copy, so end a finished move with `whippet mirror delete %s`"

// skippedTopic returns the local topic because of which a mirror skips a selected one, or nil.
func skippedTopic(cat localTopics, move metadata.Move, m *metadata.Mirror, name string) *metadata.Topic {
	if t := localTopic(cat, name); move.Stage(t) != metadata.StageUnrelated && !isCopyOf(m, t) && m.MatchesTopic(name) {
		return t
	}
	return nil
}

// skipsAll reports whether a mirror has never had a topic, and selects only topics that it skips.
func skipsAll(cat localTopics, m *metadata.Mirror, listed []*sourceTopic) bool {
	move := cat.Move(m.SourceCluster)
	return len(m.Promoted) == 0 && len(slices.Collect(cat.MirrorTopics(m.ID))) == 0 &&
		!slices.ContainsFunc(listed, func(t *sourceTopic) bool { return needsCopy(cat, move, m, t.name) }) &&
		slices.ContainsFunc(listed, func(t *sourceTopic) bool { return skippedTopic(cat, move, m, t.name) != nil })
}

// uncoveredTopics returns the skipped topics that count as missing.
func uncoveredTopics(cat localTopics, m *metadata.Mirror, listed []*sourceTopic) (missing []wire.MirrorMissingTopic) {
	move, empty := cat.Move(m.SourceCluster), skipsAll(cat, m, listed)
	for _, found := range listed {
		t := skippedTopic(cat, move, m, found.name)
		if t == nil {
			continue
		}
		reason, covered := explainSkip(move, m, topicPair{found, t})
		if empty {
			reason += "; " + fmt.Sprintf(nothingLeft, m.Name)
		}
		if empty || !covered {
			missing = append(missing, wire.MirrorMissingTopic{Name: found.name, Reason: reason})
		}
	}
	return missing
}

// explainSkip says why m skips a topic, and whether another mirror does all that m would do for it.
func explainSkip(move metadata.Move, m *metadata.Mirror, pair topicPair) (reason string, covered bool) {
	const exclude = "add the topic to --exclude-topics"
	t := pair.local
	i := slices.IndexFunc(move.Mirrors, func(other *metadata.Mirror) bool { return isCopyOf(other, t) })
	if i < 0 || t.Kafka.Name != pair.source.name {
		return fmt.Sprintf("not copied, because it was promoted earlier: if its clients have moved here, %s; "+
			"if that was only a drill, deleting the local topic %s discards its records and starts a new copy", exclude, t.Kafka.Name), false
	}
	switch owner := move.Mirrors[i]; {
	case pair.source.stranded:
		return fmt.Sprintf("the source has records that mirror %s did not copy before promoting it: to leave them behind, %s",
			owner.Name, exclude), false
	case !coversGroups(owner, m) && t.ReadOnly():
		return fmt.Sprintf("mirror %s copies it, but selects other groups: give it the same --groups and --exclude-groups with "+
			"`whippet mirror update %[1]s`, or %s to leave the offsets behind", owner.Name, exclude), false
	case !coversGroups(owner, m):
		return fmt.Sprintf("mirror %s has promoted it with the offsets of only its own groups: set those of any others, and %s",
			owner.Name, exclude), false
	case owner.Paused, t.Mirror.State == wire.MirrorStopped:
		return fmt.Sprintf("it is paused or stopped in mirror %s: resume that, or %s", owner.Name, exclude), false
	default:
		return "it belongs to mirror " + owner.Name, true
	}
}

// coversGroups reports whether owner is known to select every group that m does. Comparing the patterns also covers future groups.
func coversGroups(owner, m *metadata.Mirror) bool {
	return m.Groups == "" ||
		(owner.Groups == ".*" || owner.Groups == m.Groups) && (owner.ExcludeGroups == "" || owner.ExcludeGroups == m.ExcludeGroups)
}

// overlapBlockers keep m from promoting a topic without the offsets that another mirror selects. None can be copied afterwards.
func overlapBlockers(cat localTopics, m *metadata.Mirror) (blockers []blocker) {
	for _, other := range cat.Move(m.SourceCluster).Mirrors {
		if other.ID == m.ID || coversGroups(m, other) {
			continue
		}
		reason := fmt.Sprintf("mirror %s selects it for other groups, whose offsets would stay behind: "+
			"give both mirrors the same --groups and --exclude-groups with `whippet mirror update %s`", other.Name, m.Name)
		for t := range cat.MirrorTopics(m.ID) {
			if other.MatchesTopic(t.Kafka.Name) {
				blockers = append(blockers, blocker{t.Kafka.Name, reason, true})
			}
		}
	}
	return blockers
}

// markStranded adds to an unpublished listing what the topics' own mirrors have found. All supervisors run on the same node.
func (l *link) markStranded(cat localTopics, listed []*sourceTopic) {
	for _, found := range listed {
		t := cat.KafkaTopic(found.name)
		if t == nil || t.Mirror == nil {
			continue
		}
		if owner := l.running(t.Mirror.Mirror); owner != nil {
			sup := owner.supervisor.Load()
			found.stranded = sup != nil && sup.strandedOffsets()[t.Created] > 0
		}
	}
}

// hasNothingLeft is skipsAll for the last listing.
func (s *topicSync) hasNothingLeft() bool {
	cat, m := s.mirror()
	s.mu.Lock()
	defer s.mu.Unlock()
	return m != nil && skipsAll(cat, m, s.listed)
}
