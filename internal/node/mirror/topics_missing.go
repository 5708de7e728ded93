package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// maxMissing is how many missing topics a status lists.
const maxMissing = 1000

// missingTopics returns the listed topics that need a copy and have none, whatever the cause. Those with a reason come first.
func missingTopics(cat localTopics, m *metadata.Mirror, listed []*sourceTopic) (missing []wire.MirrorMissingTopic) {
	var pending []wire.MirrorMissingTopic
	move := cat.Move(m.SourceCluster)
	for _, found := range listed {
		if !needsCopy(cat, move, m, found.name) {
			continue
		}
		why := cmp.Or(found.refused, found.err)
		if why == nil || kerr.IsRetriable(why) || errors.Is(why, wire.ErrTopicNameAlreadyExists) { // the next pass tells
			pending = append(pending, wire.MirrorMissingTopic{Name: found.name})
		} else {
			missing = append(missing, wire.MirrorMissingTopic{Name: found.name, Reason: fmt.Sprintf("%.500s", explainError(why))})
		}
	}
	return slices.Concat(missing, skippedTopics(cat, m, listed), pending)
}

// missingStreams reports the selected streams that no topic will create. They hold no data, and block nothing.
func missingStreams(cat *metadata.Catalog, m *metadata.Mirror, empty []string) (problems findings) {
	for _, name := range empty {
		if m.MatchesStream(name) && cat.Stream(wire.Name(name)) == nil {
			problems = append(problems, fmt.Sprintf("stream %q is not copied until it has a topic: create it with `whippet stream create`", name))
		}
	}
	return problems
}

func isCopyOf(m *metadata.Mirror, t *metadata.Topic) bool {
	return t != nil && t.Mirror != nil && t.Mirror.Mirror == m.ID
}

// setListed publishes a listing and the notes on it. From then on, only refuse modifies the listing.
func (s *topicSync) setListed(topics []*sourceTopic, notes []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listed, s.hasListing, s.noted = topics, true, notes
}

// missing compares the last listing of the source with the current catalog and settings.
func (s *topicSync) missing() []wire.MirrorMissingTopic {
	cat, m := s.mirror()
	if m == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return missingTopics(cat, m, s.listed)
}

// missingBlockers prevent the promotion of the whole mirror.
func (s *topicSync) missingBlockers() (blockers []blocker) {
	for _, t := range s.missing() {
		reason := cmp.Or(t.Reason, "its copy is being created")
		if !strings.Contains(reason, "--exclude-topics") {
			reason += "; to leave it behind, add it to --exclude-topics"
		}
		blockers = append(blockers, blocker{t.Name, reason, true})
	}
	return blockers
}

// aclBlockers returns the bindings that the last pass could not copy.
func (s *topicSync) aclBlockers() (blockers []blocker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, problem := range s.ofACLs {
		if strings.HasPrefix(problem, "the ACL ") {
			blockers = append(blockers, blocker{"", problem, true})
		}
	}
	return blockers
}

// refuse records why a listed topic has no copy.
func (s *topicSync) refuse(t *sourceTopic, why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.refused = why
}
