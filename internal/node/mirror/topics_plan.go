package mirror

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// localTopics is the part of the catalog that planning reads.
type localTopics interface {
	KafkaTopic(name string) *metadata.Topic
	RenamedKafkaTopic(name string) *metadata.Topic
	Move(source string) metadata.Move
	MirrorTopics(id uint64) iter.Seq[*metadata.Topic]
	Topic(stream, topic wire.Identifier) (*metadata.Stream, *metadata.Topic)
}

// topicPair is a topic of the source and its copy, which is nil until it has been created.
type topicPair struct {
	source *sourceTopic
	local  *metadata.Topic
}

func targetOf(t *metadata.Topic) metadata.KafkaTarget {
	return metadata.KafkaTarget{Name: t.Kafka.Name, Created: t.Created}
}

// missingGroups returns the selected Iggy consumer groups that only the source has.
func (p topicPair) missingGroups(m *metadata.Mirror) []string {
	if p.source.native == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.source.native.Groups), func(name string) bool {
		return p.local.Group(wire.Name(name)) != nil || !m.MatchesGroup(name)
	})
}

// topicPlan sorts the topics of a mirror and of its source by what they need.
type topicPlan struct {
	create   []topicPair
	follow   []topicPair       // both sides have the same topic
	taken    []topicPair       // the local topic is unrelated
	missing  []*metadata.Topic // the listing lacks them, or has another topic of their name
	problems findings
}

// planTopics leaves stopped and promoted topics alone. The patterns only select new topics: an existing copy continues without them.
func planTopics(cat localTopics, m *metadata.Mirror, listed []*sourceTopic) (plan topicPlan) {
	byName, move := make(map[string]*sourceTopic, len(listed)), cat.Move(m.SourceCluster)
	for _, found := range listed {
		byName[found.name] = found
		switch t := occupant(cat, found); {
		case !needsCopy(cat, move, m, found.name):
		case t != nil:
			plan.taken = append(plan.taken, topicPair{found, t})
		case found.err != nil:
			plan.problems.addTopic(found.name, found.err)
		case found.partitions > 0 || found.native != nil: // only Whippet has topics without partitions
			plan.create = append(plan.create, topicPair{source: found})
		}
	}
	for t := range cat.MirrorTopics(m.ID) {
		switch found := byName[t.Kafka.Name]; {
		case !t.ReadOnly() || t.Mirror.State == wire.MirrorStopped:
		case found == nil || lossOf(t, found) != "":
			plan.missing = append(plan.missing, t)
		case found.err != nil:
			plan.problems.addTopic(found.name, found.err)
		default:
			plan.follow = append(plan.follow, topicPair{found, t})
			if n := found.native; n != nil && namesake(cat, found) != t {
				plan.problems.addTopic(found.name, fmt.Errorf("renamed to %q at the source; the copy keeps its name", n.Stream+"/"+n.Name))
			}
		}
	}
	return plan
}

// namesake returns the local topic with the stream and name of a Whippet source's topic, or nil.
func namesake(cat localTopics, found *sourceTopic) (t *metadata.Topic) {
	if found.native != nil {
		_, t = cat.Topic(wire.Name(found.native.Stream), wire.Name(found.native.Name))
	}
	return t
}

// lossOf says how one broker's description shows that the original of t is gone; empty = it does not.
func lossOf(t *metadata.Topic, found *sourceTopic) string {
	switch hasIDs := t.Mirror.SourceID != [16]byte{} && found.id != [16]byte{}; {
	case errors.Is(found.err, kerr.UnknownTopicOrPartition):
		return "the topic was deleted or renamed at the source"
	case found.err != nil:
	case hasIDs && found.id != t.Mirror.SourceID:
		return "the topic was recreated or purged at the source, or lost a partition there: it has another topic id"
	case !hasIDs && found.partitions > 0 && found.partitions < len(t.Partitions):
		return "the topic was recreated at the source: it has fewer partitions"
	}
	return ""
}

// confirmLoss returns the reason to stop a topic if all brokers agree that its original is gone, since any one's metadata may be stale.
// If none has the topic but some cannot tell, it returns why.
func confirmLoss(t *metadata.Topic, views []brokerView) (reason string, doubt error) {
	for _, view := range views {
		found := view.find(t.Kafka.Name)
		switch reason = lossOf(t, found); {
		case reason != "":
		case found.err == nil:
			return "", nil
		default:
			doubt = fmt.Errorf("the source no longer lists it, and broker %d cannot confirm its deletion: %w", view.broker, found.err)
		}
	}
	if doubt != nil {
		return "", doubt
	}
	return reason, nil
}
