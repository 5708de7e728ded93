package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// maxFindings is how many problems of one pass the status lists.
	maxFindings = 20
	// itemsPerCommit keeps an entry of ACLs or group names below 1 MiB.
	itemsPerCommit = 250
)

// topicSync copies the definitions of a mirror's topics: their partitions, configs, consumer groups and ACLs. Each pass compares the
// source with the catalog, so one that is interrupted needs no recovery. Its findings may be read during a pass.
type topicSync struct {
	*link

	failovers atomic.Int32 // in progress; the limits that they raise must not be copied again

	mu                          sync.Mutex
	ofACLs, ofTopics, ofConfigs findings // of the last passes
	listed                      []*sourceTopic
	noted                       []string
	hasListing                  bool
}

func newTopicSync(l *link) *topicSync { return &topicSync{link: l} }

// findings lists what a pass could not copy.
type findings []string

func (f *findings) addTopic(name string, why error) {
	*f = append(*f, fmt.Sprintf("topic %s: %.500s", name, explainError(why)))
}

// problems returns what is not being copied, and why.
func (s *topicSync) problems() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(s.ofACLs, s.ofTopics, s.ofConfigs)
}

// notes returns what the operator should know, but may have intended.
func (s *topicSync) notes() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.noted)
}

// publish replaces the findings of a kind of pass, and logs the new ones.
func (s *topicSync) publish(slot *findings, found findings) {
	if slices.Sort(found); len(found) > maxFindings {
		found = append(found[:maxFindings:maxFindings], fmt.Sprintf("and %d more", len(found)-maxFindings))
	}
	s.mu.Lock()
	known := *slot
	*slot = found
	s.mu.Unlock()
	for _, problem := range found {
		if !slices.Contains(known, problem) {
			s.Logger.Warn("mirror is incomplete", "mirror", s.name, "problem", problem)
		}
	}
}

// syncTopics creates, grows and stops topics. It fails if a topic that is being copied still lacks partitions or groups, which must
// prevent its promotion.
func (s *topicSync) syncTopics(ctx context.Context) error {
	cat, m := s.mirror() // before the listing, which must be newer than every local topic
	if m == nil {
		return nil
	}
	listed, err := s.listTopics(ctx)
	if err != nil {
		return err
	}
	plan := planTopics(cat, m, listed.topics)
	s.refuseTaken(ctx, plan.taken, &plan.problems)
	split, notes := reportNamesakes(cat, m, listed.topics)
	s.setListed(listed.topics, notes)
	for _, pair := range plan.follow {
		err = cmp.Or(err, s.extendTopic(ctx, m, pair))
	}
	err = cmp.Or(err, s.createTopics(ctx, m, plan.create, &plan.problems), s.stopLostTopics(ctx, listed, plan.missing, &plan.problems))
	s.publish(&s.ofTopics, slices.Concat(plan.problems, split, missingStreams(cat, m, listed.emptyStreams), lateTopics(s.Store.Catalog(), m)))
	if _, now := s.mirror(); now == nil || now.Topics != m.Topics || now.ExcludeTopics != m.ExcludeTopics {
		return err // the listing is that of the old patterns
	}
	return cmp.Or(err, s.complete(ctx, false))
}

func (s *topicSync) createTopics(ctx context.Context, m *metadata.Mirror, topics []topicPair, problems *findings) error {
	copyACLs := sync.OnceValue(func() error { return s.copyACLs(ctx, topics...) }) // syncACLs may have left out the new topics' denies
	return s.applyConfigs(ctx, topics, problems, func(pair topicPair, configs sourceConfigs) error {
		op, err := planCreation(s.configCluster(nil), m, pair.source, configs)
		if err == nil {
			err = copyACLs()
		}
		if err == nil {
			line := topicLine("CreateMirrorTopic", pair.source.name, "partitions", op.Partitions)
			err = s.commitAudited(ctx, metadata.OpCreateMirrorTopic, op.Append(nil), line)
		}
		if err != nil {
			return err
		}
		s.Logger.Info("mirror topic created", "mirror", s.name, "topic", pair.source.name, "partitions", pair.source.partitions)
		if pair.local = s.Store.Catalog().KafkaTopic(pair.source.name); pair.local == nil {
			return wire.ErrTransientNotAccepted
		}
		return s.extendTopic(ctx, m, pair)
	})
}

// errIncompleteTopic means that a topic lacks partitions or consumer groups of its source.
var errIncompleteTopic = errors.New("cannot add the source's partitions or groups")

// extendTopic adds the partitions and consumer groups that a topic lacks.
func (s *topicSync) extendTopic(ctx context.Context, m *metadata.Mirror, pair topicPair) (err error) {
	for count := len(pair.local.Partitions); count < pair.source.partitions && err == nil; {
		count = min(pair.source.partitions, count+wire.MaxPartitionsPerRequest)
		op := metadata.GrowKafkaTopic{KafkaTarget: targetOf(pair.local), Partitions: uint32(count)}
		err = s.commitAudited(ctx, metadata.OpGrowMirrorTopic, op.Append(nil), topicLine("GrowMirrorTopic", op.Name, "partitions", count))
	}
	for groups := range slices.Chunk(pair.missingGroups(m), itemsPerCommit) {
		op := metadata.CreateMirrorGroups{KafkaTarget: targetOf(pair.local), Groups: groups}
		err = cmp.Or(err, s.commit(ctx, metadata.OpCreateMirrorGroups, op.Append(nil)))
	}
	if err != nil {
		return fmt.Errorf("topic %s: %w: %s", pair.source.name, errIncompleteTopic, explainError(err))
	}
	return nil
}

// stopLostTopics stops those of the missing topics that every broker of the source reports as deleted or replaced.
func (s *topicSync) stopLostTopics(ctx context.Context, listed *topicListing, missing []*metadata.Topic, problems *findings) (err error) {
	if len(missing) == 0 {
		return nil
	}
	views := s.askEveryBroker(ctx, listed, missing)
	for _, t := range missing {
		if reason, doubt := confirmLoss(t, views); doubt != nil {
			problems.addTopic(t.Kafka.Name, doubt)
		} else if reason != "" {
			err = cmp.Or(err, s.stopTopic(ctx, t, reason))
		}
	}
	return err
}

// explainError returns the text of an error. The codes of package command have none of their own.
func explainError(err error) string {
	if code, ok := errors.AsType[wire.ErrorCode](err); ok && err.Error() == code.Error() {
		_, text := command.Describe(code)
		return text
	}
	return err.Error()
}
