package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// A mirror is kept after its last promotion, to report stranded records. A topic that appears at the source then must not make this
// cluster's clients depend on the source again, so the catalog records the end of the move; see [metadata.Mirror.Completed].

// complete records the end of the move if all topics are promoted. Unless the operator has promoted the whole mirror, a listing must show
// that no copy is about to be created.
func (s *topicSync) complete(ctx context.Context, whole bool) error {
	cat, m := s.mirror()
	if m == nil || m.Completed || !cat.MirrorFinished(m) || !whole && s.expectsTopics(cat, m) {
		return nil
	}
	op := metadata.CompleteMirror{ID: m.ID, Topics: m.Topics, ExcludeTopics: m.ExcludeTopics}
	if err := s.commit(ctx, metadata.OpCompleteMirror, op.Append(nil)); !errors.Is(err, command.ErrMirrorConflict) {
		return err
	}
	return nil // the mirror has just changed
}

func (s *topicSync) expectsTopics(cat *metadata.Catalog, m *metadata.Mirror) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	pending := func(t wire.MirrorMissingTopic) bool { return t.Reason == "" }
	return !s.hasListing || slices.ContainsFunc(missingTopics(cat, m, s.listed), pending)
}

// lateTopics reports the topics that were copied after the end of the move.
func lateTopics(cat *metadata.Catalog, m *metadata.Mirror) (problems findings) {
	if !m.Completed {
		return nil
	}
	for t := range cat.MirrorTopics(m.ID) {
		if t.ReadOnly() {
			problems = append(problems, fmt.Sprintf(
				"topic %s was copied after the last promotion, and is read-only: stop its clients at the source, and promote it", t.Kafka.Name))
		}
	}
	return problems
}
