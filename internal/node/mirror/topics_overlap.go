package mirror

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A mirror skips a selected topic that another mirror of its source copies or has promoted. The topic counts as missing until the operator
// excludes it, because this mirror cannot guarantee its records, offsets or ACLs, and nothing tells a finished move from a failover drill.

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

// skippedTopics returns the topics that are missing because a mirror skips them.
func skippedTopics(cat localTopics, m *metadata.Mirror, listed []*sourceTopic) (missing []wire.MirrorMissingTopic) {
	move, remedy := cat.Move(m.SourceCluster), "then add the topic to --exclude-topics of mirror "+m.Name
	if skipsAll(cat, m, listed) {
		remedy = fmt.Sprintf(nothingLeft, m.Name)
	}
	for _, found := range listed {
		if t := skippedTopic(cat, move, m, found.name); t != nil {
			missing = append(missing, wire.MirrorMissingTopic{Name: found.name, Reason: explainSkip(move, t) + "; " + remedy})
		}
	}
	return missing
}

// explainSkip says what to check before excluding a topic. It advises no deletion, since the topic may be in use.
func explainSkip(move metadata.Move, t *metadata.Topic) string {
	for _, owner := range move.Mirrors {
		if t.ReadOnly() && isCopyOf(owner, t) {
			return fmt.Sprintf("it belongs to mirror %s, which must be promoted separately: "+
				"check that its --groups, --acls and --forward cover all clients of the topic", owner.Name)
		}
	}
	return "not copied, because it was promoted earlier (after a drill, see docs/internals/mirroring.md#stages-of-a-move): " +
		"check that all its clients have moved here with their offsets"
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
			"extend --groups of mirror %s to include them, and then add the topic to --exclude-topics of mirror %[1]s", other.Name, m.Name)
		for t := range cat.MirrorTopics(m.ID) {
			if other.MatchesTopic(t.Kafka.Name) {
				blockers = append(blockers, blocker{t.Kafka.Name, reason, true})
			}
		}
	}
	return blockers
}

// hasNothingLeft is skipsAll for the last listing.
func (s *topicSync) hasNothingLeft() bool {
	cat, m := s.mirror()
	s.mu.Lock()
	defer s.mu.Unlock()
	return m != nil && skipsAll(cat, m, s.listed)
}
