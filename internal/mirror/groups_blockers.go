package mirror

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/internal/metadata"
)

// blockers asks the source which groups prevent the promotion of topics.
func (g *groupSync) blockers(ctx context.Context, topics []*metadata.Topic) (blockers []blocker, err error) {
	readers, err := g.activeGroups(ctx, topics)
	for topic, groups := range readers {
		for _, group := range groups {
			blockers = append(blockers, hasMembers(topic, group))
		}
	}
	return blockers, err
}

// knownBlockers is blockers as of the last round. It does no I/O.
func (g *groupSync) knownBlockers() (blockers []blocker) {
	groups, _, _ := g.status()
	for _, group := range groups {
		for _, topic := range group.Topics {
			if group.SourceMembers > 0 {
				blockers = append(blockers, hasMembers(topic, group.Name))
			}
		}
	}
	return blockers
}

func hasMembers(topic, group string) blocker {
	return blocker{topic: topic, reason: fmt.Sprintf("group %q has members at the source", group)}
}
