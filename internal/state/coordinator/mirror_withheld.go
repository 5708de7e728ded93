package coordinator

import (
	"maps"
	"slices"
)

// A mirror can create a topic that a running group subscribes to. The group must neither read it before its handover, nor stop reading its
// other topics, so the topic is withheld from the assignment. None of this is logged: a topic that a member holds has been handed over.

// TopicState is what a topic has to do with the mirrors of a group.
type TopicState uint8

// The states of a topic.
const (
	TopicLocal    TopicState = iota // also a missing topic
	TopicCopied                     // it is or was a mirror's copy, and needs no handover
	TopicFollowed                   // a mirror copies the group's offsets in it
)

func (l *Leader) topicState(group, topic string) TopicState {
	if state := l.machine.cfg.TopicState; state != nil {
		return state(group, topic)
	}
	return TopicLocal
}

// heldTopics returns the topics of which a member has partitions.
func (g *activeGroup) heldTopics() map[string]bool {
	held := map[string]bool{}
	for _, m := range g.members {
		r := protocolReader{rest: m.Assignment}
		r.uint16()
		for _, t := range r.partitions() {
			held[t.Topic] = true
		}
	}
	if g.consumers != nil {
		for _, m := range g.consumers.byID {
			for p := range m.held() {
				held[p.Topic.Name] = true
			}
		}
	}
	return held
}

// handoverFilter returns a function that reports whether a topic still needs its handover. It is valid until the group changes.
func (g *activeGroup) handoverFilter() func(topic string) bool {
	maps.DeleteFunc(g.handedOver, func(topic string, _ bool) bool { return g.l.topicState(g.id, topic) != TopicFollowed })
	var held map[string]bool
	return func(topic string) bool {
		if g.handedOver[topic] || g.l.topicState(g.id, topic) != TopicFollowed {
			return false
		}
		if held == nil {
			held = g.heldTopics()
		}
		if held[topic] {
			g.noteHandover(topic)
		}
		return !held[topic]
	}
}

func (g *activeGroup) noteHandover(topics ...string) {
	for _, topic := range topics {
		if g.handedOver == nil {
			g.handedOver = map[string]bool{}
		}
		g.handedOver[topic] = true
	}
}

// Withheld returns the sorted topics that a group's assignment omits until [Leader.Release]. The caller authorizes the request.
func (l *Leader) Withheld(group string) []string {
	g := l.active[group]
	if g == nil {
		return nil
	}
	if !g.knowsWithheld && g.consumers == nil && g.phase == Stable { // an earlier leader may have withheld any unassigned copy
		held := g.heldTopics()
		g.knowsWithheld = true
		g.withheld = g.selectSubscribed(func(topic string) bool { return !held[topic] && l.topicState(group, topic) != TopicLocal })
	}
	return g.withheld
}

// selectSubscribed returns the sorted topics of a classic group's subscriptions that match.
func (g *activeGroup) selectSubscribed(match func(topic string) bool) []string {
	selected := map[string]bool{}
	for _, m := range g.members {
		for _, topic := range m.interest(g.protocolType).Topics {
			if !selected[topic] && match(topic) {
				selected[topic] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(selected))
}

// withholds reports whether the assignment of g, which may be nil, omits a topic.
func (g *activeGroup) withholds(topic string) (found bool) {
	if g != nil {
		_, found = slices.BinarySearch(g.withheld, topic)
	}
	return found
}

// Release assigns topics of [Leader.Withheld] after their handover. The caller authorizes the request.
func (l *Leader) Release(group string, topics []string) {
	g := l.active[group]
	if !g.hasMembers() || slices.ContainsFunc(topics, func(topic string) bool { return !g.withholds(topic) }) {
		return
	}
	defer g.advance()
	g.noteHandover(topics...)
	if g.withheld = nil; g.consumers != nil {
		g.consumers.invalidateTarget()
	} else {
		g.rebalance()
	}
}

// followsSubscriptions reports whether a classic assignor is known to assign only the topics in the subscriptions that it is given.
// That of Kafka Streams assigns its whole topology.
func followsSubscriptions(protocol string) bool {
	return slices.Contains([]string{"range", "roundrobin", "sticky", "cooperative-sticky"}, protocol)
}

// withholdFromLeader removes the topics that need a handover from the subscriptions from which a classic leader computes the assignment.
func (g *activeGroup) withholdFromLeader(result Joined) Joined {
	if len(result.Members) == 0 || result.SkipAssignment {
		return result
	}
	g.withheld, g.knowsWithheld = g.selectSubscribed(g.handoverFilter()), true
	if !followsSubscriptions(result.Protocol) {
		g.noteHandover(g.withheld...) // the members are going to read them
		g.withheld = nil
	}
	if len(g.withheld) == 0 {
		return result
	}
	result.Members = slices.Clone(result.Members)
	for i, m := range result.Members {
		subscription, _ := m.Subscription(result.Protocol)
		result.Members[i].Protocols = []Protocol{{Name: result.Protocol, Metadata: withoutTopics(subscription, g.withheld)}}
	}
	return result
}

// withoutTopics returns a subscription without the sorted topics. A malformed one stays as it is.
func withoutTopics(subscription []byte, omitted []string) []byte {
	r := protocolReader{rest: subscription}
	version := r.uint16()
	topics := slices.DeleteFunc(r.names(), func(topic string) bool {
		_, found := slices.BinarySearch(omitted, topic)
		return found
	})
	if r.failed {
		return subscription
	}
	dst := be.AppendUint32(be.AppendUint16(nil, version), uint32(len(topics)))
	for _, topic := range topics {
		dst = appendProtocolString(dst, topic)
	}
	return append(dst, r.rest...)
}

// withholdingCatalog hides the topics that need a handover from an assignment, and records them there.
type withholdingCatalog struct {
	Catalog

	a *Assignment
}

func (c withholdingCatalog) Topic(name string) (*Topic, int32) {
	a := c.a
	holds := func(m assignee) bool {
		return slices.ContainsFunc(m.previous, func(p AssignedPartition) bool { return p.Topic.Name == name })
	}
	if a.isFollowed(name) && !a.handedOver[name] && !slices.ContainsFunc(a.members, holds) {
		a.withheld = append(a.withheld, name)
		return nil, 0
	}
	return c.Catalog.Topic(name)
}
