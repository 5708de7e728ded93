package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// The output of a pipeline may be in a sibling, which is another mirror of the same source. A round therefore waits for the siblings'
// topics by the same rules as for its own. A paused sibling delays nothing.

// siblingEnds has the ends that the topics of a sibling had after a round's offsets were read.
type siblingEnds struct {
	link  *link // without a source
	round *offsetRound
}

// readSiblings uses each sibling's own login, since that of m may not see its topics. A failure leaves the ends unknown.
func (l *link) readSiblings(ctx context.Context, m *metadata.Mirror) []siblingEnds {
	ctx, cancel := context.WithTimeout(ctx, source.RequestTimeout)
	defer cancel()
	cat := l.Store.Catalog()
	siblings := slices.DeleteFunc(cat.Move(m.SourceCluster).Mirrors, func(other *metadata.Mirror) bool {
		return other.ID == m.ID || other.Paused || !slices.ContainsFunc(slices.Collect(cat.MirrorTopics(other.ID)), copying)
	})
	return task.Map(siblings, func(other *metadata.Mirror) siblingEnds {
		sibling := &link{Config: l.Config, id: other.ID, name: other.Name}
		r := &offsetRound{topics: sibling.topicsWhere(copying)}
		if running := l.running(other.ID); running == nil {
			r.unknownEnds = errors.New("the mirror is starting")
		} else if err := running.copier.readEnds(ctx, r, source.End); err != nil {
			r.unknownEnds = err
		}
		return siblingEnds{sibling, r}
	})
}

// checkSiblings returns why the round has to wait for a sibling.
func (r *offsetRound) checkSiblings(ctx context.Context) error {
	for _, s := range r.siblings {
		cat, m := s.link.mirror()
		if m == nil || m.Paused {
			continue
		}
		if _, err := s.round.targets(cat.KafkaTopic, s.link.progress(ctx)); err != nil {
			return fmt.Errorf("mirror %s of the same source: %w", m.Name, err)
		}
	}
	return nil
}
