package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// A local topic can have the name of a source's topic without being this mirror's copy. If it belongs to another stage of the move, it is
// left alone. Otherwise the two are different topics, which the operator has to know.

const (
	// statsTimeout is how long a pass waits to learn whether the topics that are in its way are empty.
	statsTimeout = time.Second
	// maxNoted is how many topics a note names.
	maxNoted = 10
)

var (
	errNameTaken      = errors.New("not copied, because a local topic has its name; rename that topic, or add it to --exclude-topics")
	errNameTakenEmpty = errors.New("not copied, because a local topic has its name; delete that topic if it is still empty, " +
		"or add it to --exclude-topics")
	errSplit = errors.New("it exists in both clusters and is not mirrored, so the source's readers miss what is written here; " +
		"rename the local topic and add the name to --topics, or accept this with --exclude-topics")
)

// occupant returns the local topic that has the Kafka name of a source's topic, or else its stream and name; nil if there is none.
func occupant(cat localTopics, found *sourceTopic) *metadata.Topic {
	if t := cat.KafkaTopic(found.name); t != nil {
		return t
	}
	return namesake(cat, found)
}

// localTopic finds a source's topic, which may have been renamed here since its promotion.
func localTopic(cat localTopics, name string) *metadata.Topic {
	return cmp.Or(cat.KafkaTopic(name), cat.RenamedKafkaTopic(name))
}

func stageOf(cat localTopics, move metadata.Move, name string) metadata.Stage {
	return move.Stage(localTopic(cat, name))
}

// needsCopy reports whether a mirror selects a topic that no mirror of its source copies or has moved.
func needsCopy(cat localTopics, move metadata.Move, m *metadata.Mirror, name string) bool {
	return stageOf(cat, move, name) == metadata.StageUnrelated && m.MatchesTopic(name)
}

// reportNamesakes describes the topics that exist on both sides, and that the mirror does not try to copy.
func reportNamesakes(cat localTopics, m *metadata.Mirror, listed []*sourceTopic) (problems findings, notes []string) {
	var split []string
	move := cat.Move(m.SourceCluster)
	for _, found := range listed {
		t, stage := cat.KafkaTopic(found.name), stageOf(cat, move, found.name)
		if isCopyOf(m, t) || metadata.ReservedKafkaName(found.name) {
			continue
		}
		switch {
		case m.MatchesTopic(found.name), t == nil, stage != metadata.StageUnrelated:
		case m.Forward && !m.ExcludesTopic(found.name):
			problems.addTopic(found.name, errSplit)
		case m.Forward || len(m.Promoted) > 0: // applications may have moved
			split = append(split, found.name)
		}
	}
	for _, t := range skippedTopics(cat, m, listed) {
		problems = append(problems, "topic "+t.Name+": "+t.Reason)
	}
	return problems, noteOn(split, "in both clusters and not mirrored, so each side's readers miss the other's records")
}

// noteOn returns one note about some topics, unless there are none.
func noteOn(topics []string, text string) []string {
	if len(topics) == 0 {
		return nil
	}
	names := strings.Join(slices.Sorted(slices.Values(topics))[:min(len(topics), maxNoted)], ", ")
	if len(topics) > maxNoted {
		names += fmt.Sprintf(" and %d more", len(topics)-maxNoted)
	}
	return []string{names + ": " + text}
}

// refuseTaken reports the topics whose names are taken. It advises a deletion only if that is known to lose no record.
func (s *topicSync) refuseTaken(ctx context.Context, taken []topicPair, problems *findings) {
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	for _, pair := range taken {
		why := errNameTaken
		if s.isUnused(ctx, pair.local) {
			why = errNameTakenEmpty
		}
		s.refuse(pair.source, why)
		problems.addTopic(pair.source.name, why)
	}
}

// isUnused reports whether a topic was created here, and is known never to have had a record.
func (l *link) isUnused(ctx context.Context, t *metadata.Topic) bool {
	if t.ReadOnly() || t.WasPromoted() || l.Router.AwaitStats(ctx, slices.Values([]*metadata.Topic{t})) != nil || ctx.Err() != nil {
		return false
	}
	return !slices.ContainsFunc(t.Partitions, func(mp metadata.Partition) bool {
		stats, err := l.Router.Partition(store.KeyOf(t, mp)).Stats()
		return err != nil || stats.NextOffset > 0
	})
}
