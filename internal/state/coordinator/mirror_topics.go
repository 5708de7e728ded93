package coordinator

import (
	"cmp"
	"iter"
	"maps"
	"slices"
)

// Several services may share a group id, and move from a mirror's source at different times. A group therefore moves topic by topic: the
// mirror may replace its offsets in a topic until a member here reads that topic.

// interests yields what each member of g reads. For a pattern, the topics are those that the member holds. A topic that still needs its
// handover is not read. g may be nil.
func (g *activeGroup) interests() iter.Seq[Interest] {
	return func(yield func(Interest) bool) {
		if g == nil {
			return
		}
		needsHandover := g.handoverFilter()
		for _, m := range g.members {
			reads := m.interest(g.protocolType)
			if reads.Topics = slices.DeleteFunc(reads.Topics, needsHandover); !yield(reads) {
				return
			}
		}
		if g.consumers == nil {
			return
		}
		for _, m := range g.consumers.byID {
			reads := Interest{Topics: slices.DeleteFunc(slices.Clone(m.Topics), needsHandover), Pattern: m.Pattern}
			for p := range m.held() {
				if n := len(reads.Topics); n == 0 || reads.Topics[n-1] != p.Topic.Name {
					reads.Topics = append(reads.Topics, p.Topic.Name)
				}
			}
			if !yield(reads) {
				return
			}
		}
	}
}

// topicsInUse returns a function that reports whether a member or an open transaction of a group may commit in the topic of a key. It is
// valid until the group changes.
func (l *Leader) topicsInUse(id string) func(Key) bool {
	var read map[string]bool // built on demand, since most rounds change nothing
	g, all, pending := l.state.groups[id], false, map[topicID]bool{}
	if g != nil {
		all = g.isShare()
		for p := range g.pending {
			pending[p.topic()] = true
		}
	}
	return func(k Key) bool {
		if read == nil {
			read = map[string]bool{}
			for reads := range l.active[id].interests() {
				all = all || reads.Opaque
				for _, name := range reads.Topics {
					read[name] = true
				}
			}
		}
		if used := all || pending[k.topic()]; used || len(read) == 0 {
			return used
		}
		topic, _ := l.machine.cfg.Catalog().TopicOf(k)
		return topic == nil || read[topic.Name]
	}
}

// GroupOrigin tells whether a member has to wait for a mirror.
type GroupOrigin struct {
	// Local means that the group's members in this cluster already read all that the member asks for. Otherwise Added has the rest.
	Local bool
	Added Interest
	// Used means that the group has ever had a member or a commit in this cluster.
	Used bool
	// FirstRead means that Added has [Leader.UnreadTopics], for which even a used group needs an answer of the source. The caller sets it.
	FirstRead bool
}

// UnreadTopics returns those of the topics that a mirror follows, and in which the group has committed no progress in this cluster. A share
// group commits nothing, so for it they are the withheld ones. The caller authorizes the request.
func (l *Leader) UnreadTopics(id string, topics []string) []string {
	g, read := cmp.Or(l.state.groups[id], new(storedGroup)), map[string]bool{}
	cat := l.machine.cfg.Catalog()
	for _, o := range g.offsets {
		if topic, _ := cat.TopicOf(o.Key); topic != nil && !o.isCopy() {
			read[topic.Name] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(topics), func(topic string) bool {
		return read[topic] || l.topicState(id, topic) != TopicFollowed || g.isShare() && !l.active[id].withholds(topic)
	})
}

// Origin authorizes a member that joins or changes its subscription, and returns the origin of its group.
func (l *Leader) Origin(who Caller, id string, reads Interest) (GroupOrigin, error) {
	if err := l.authorize(who, id); err != nil {
		return GroupOrigin{}, err
	}
	added := make(map[string]bool, len(reads.Topics))
	for _, name := range reads.Topics {
		added[name] = true
	}
	for other := range l.active[id].interests() {
		for _, name := range other.Topics {
			delete(added, name)
		}
		if other.Pattern == reads.Pattern {
			reads.Pattern = ""
		}
		if other.Opaque || len(added) == 0 && reads.Pattern == "" {
			return GroupOrigin{Local: true, Used: true}, nil
		}
	}
	if g := l.active[id]; g != nil { // the service that read them may have gone back to the source
		maps.DeleteFunc(g.handedOver, func(topic string, _ bool) bool { return added[topic] })
	}
	reads.Topics = slices.Sorted(maps.Keys(added))
	return GroupOrigin{Added: reads, Used: l.isLocal(id)}, nil
}
