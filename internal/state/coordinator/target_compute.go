package coordinator

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/assignor"
)

// DefaultAssignor is used unless most members that name an assignor name another.
const DefaultAssignor = assignor.UniformName

// Catalog is one version of the topics and the permissions. It is immutable.
type Catalog interface {
	// Index is the metadata index of the version.
	Index() uint64
	// Names yields the Kafka names of all topics.
	Names() iter.Seq[string]
	// Topic returns the topic with a Kafka name and the number of its partitions, or nil.
	Topic(name string) (*Topic, int32)
	// RenamedSince returns the Kafka names that topics have got by a rename since an older version, each with the rename's index.
	// With nil, it returns all of them.
	RenamedSince(Catalog) map[string]uint64
	// TopicOf returns the topic of an offset, or nil if the offset is void. recent means that the partition did not exist
	// under an earlier id of the topic.
	TopicOf(Key) (t *Topic, recent bool)
	// Reader returns a function that reports whether a member may consume the topic with a Kafka name.
	Reader(Login) func(name string) bool
	// Subscriber is Reader for naming a topic in a subscription, for which Kafka's Describe is enough.
	Subscriber(Login) func(name string) bool
}

// Login is what decides the topics that a member may read.
type Login struct {
	User   User
	Host   string
	Groups acl.Groups
}

// Assignment is the computation of a consumer group's targets, which runs outside the machine's lock.
type Assignment struct {
	// NeedsSync means that the node must first catch up with the metadata. With an older catalog than the previous leader's, it would
	// revoke partitions.
	NeedsSync bool

	group   *consumerGroup // not for Compute
	queue   *ownerQueue    // not for Compute
	version uint64
	began   time.Duration
	share   bool
	members []assignee

	isFollowed func(topic string) bool // see [TopicFollowed]
	handedOver map[string]bool
	withheld   []string

	computed     bool
	catalogIndex uint64
	assignor     string
	size         int
	changed      bool
}

// assignee is a member as it was when an assignment began.
type assignee struct {
	*ConsumerMember

	active           *activeConsumer // not for Compute
	previous, target []AssignedPartition
}

// Compute resolves the subscriptions and runs the assignor. It gives up when ctx ends.
func (a *Assignment) Compute(ctx context.Context, cat Catalog) {
	slices.SortFunc(a.members, func(m, n assignee) int { return cmp.Compare(m.ID, n.ID) })
	topics := resolveTopics(ctx, withholdingCatalog{cat, a}, a.members)
	input := make([]assignor.Member, len(a.members))
	for i, m := range a.members {
		if ctx.Err() != nil {
			return
		}
		readable := topics.readableBy(i, m.ConsumerMember)
		input[i] = assignor.Member{ID: m.ID, InstanceID: m.Instance, Topics: readable, Owned: topics.locate(m.previous)}
	}
	topics.addUnread(a.members, input)
	a.assignor = electAssignor(a.members)
	assign, _ := assignor.Named(a.assignor)
	if a.share {
		a.assignor, assign = assignor.ShareName, assignor.Share
	}
	for i, partitions := range assign(topics.sizes, input) {
		m := &a.members[i]
		m.target = make([]AssignedPartition, len(partitions))
		for k, p := range partitions {
			m.target[k] = AssignedPartition{Topic: topics.list[p.Topic], Index: p.Index}
		}
		slices.SortFunc(m.target, AssignedPartition.compare)
		a.size += len(m.target)
		a.changed = a.changed || m.Epoch == 0 || !samePartitions(m.target, m.previous)
	}
	a.catalogIndex, a.computed = cat.Index(), true
}

// electAssignor returns the assignor that most members name.
func electAssignor(members []assignee) string {
	votes, elected := map[string]int{}, DefaultAssignor
	for _, m := range members {
		votes[m.Assignor]++
	}
	for _, name := range slices.Sorted(maps.Keys(votes)) {
		if _, known := assignor.Named(name); known && votes[name] > votes[elected] {
			elected = name
		}
	}
	return elected
}

// subscribedTopics are the existing topics of a group's subscriptions. Members with equal subscriptions share the work and the memory.
type subscribedTopics struct {
	catalog  Catalog
	list     []*Topic // by name
	sizes    []int32
	index    map[string]int
	byMember []*sharedSubscription
	read     []bool // some member may read the topic
}

// sharedSubscription is a distinct pair of topic names and pattern.
type sharedSubscription struct {
	names    []string
	topics   []int           // ascending
	readable map[Login][]int // the subset that each reader may consume
	unread   []int           // the subset that no member may; nil = not computed
}

func resolveTopics(ctx context.Context, cat Catalog, members []assignee) *subscribedTopics {
	type key struct{ names, pattern string }
	t := &subscribedTopics{catalog: cat, index: map[string]int{}}
	distinct, names := map[key]*sharedSubscription{}, map[string]bool{}
	for _, m := range members {
		k := key{strings.Join(m.Topics, "\x00"), m.Pattern}
		if distinct[k] == nil {
			distinct[k] = &sharedSubscription{names: append(MatchTopics(ctx, cat.Names(), m.Pattern), m.Topics...), readable: map[Login][]int{}}
			for _, name := range distinct[k].names {
				names[name] = true
			}
		}
		t.byMember = append(t.byMember, distinct[k])
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if topic, size := cat.Topic(name); topic != nil {
			t.index[name], t.list, t.sizes = len(t.list), append(t.list, topic), append(t.sizes, size)
		}
	}
	t.read = make([]bool, len(t.list))
	for _, s := range distinct {
		for _, name := range s.names {
			if i, exists := t.index[name]; exists {
				s.topics = append(s.topics, i)
			}
		}
		slices.Sort(s.topics)
		s.names, s.topics = nil, slices.Compact(s.topics)
	}
	return t
}

// readableBy returns the topics of the i-th member's subscription that it may consume.
func (t *subscribedTopics) readableBy(i int, m *ConsumerMember) []int {
	s, r := t.byMember[i], m.login()
	if m.awaitsGroups() {
		return t.heldBy(s, m)
	}
	topics, known := s.readable[r]
	if !known {
		mayRead := t.catalog.Reader(r)
		denied := func(topic int) bool { return m.User != nobody && !mayRead(t.list[topic].Name) }
		if topics = s.topics; slices.ContainsFunc(topics, denied) {
			topics = slices.DeleteFunc(slices.Clone(topics), denied)
		}
		s.readable[r] = topics
		for _, topic := range topics {
			t.read[topic] = true
		}
	}
	return topics
}

// heldBy returns the topics of a subscription in which a member has partitions. It keeps those while its permissions are unknown, so that a
// new leader causes no rebalance.
func (t *subscribedTopics) heldBy(s *sharedSubscription, m *ConsumerMember) (topics []int) {
	held := map[string]bool{}
	for topic := range ByTopic(m.Assigned) {
		held[topic.Name] = true
	}
	for _, topic := range s.topics {
		if held[t.list[topic].Name] {
			topics = append(topics, topic)
			t.read[topic] = true
		}
	}
	return topics
}

// addUnread gives a topic that no member may read to those that name it and may subscribe to it. Fetch then tells them what they lack,
// whereas an empty assignment would tell them nothing.
func (t *subscribedTopics) addUnread(members []assignee, input []assignor.Member) {
	for _, s := range t.byMember {
		if s.unread == nil {
			s.unread = append([]int{}, slices.DeleteFunc(slices.Clone(s.topics), func(topic int) bool { return t.read[topic] })...)
		}
	}
	for i, m := range members {
		var added []int
		for _, topic := range t.byMember[i].unread {
			name := t.list[topic].Name
			if _, named := slices.BinarySearch(m.Topics, name); named && t.catalog.Subscriber(m.login())(name) {
				added = append(added, topic)
			}
		}
		if added != nil {
			input[i].Topics = slices.Concat(input[i].Topics, added)
			slices.Sort(input[i].Topics)
		}
	}
}

// locate translates an assignment for the assignor. A topic that was purged or recreated keeps its owners.
func (t *subscribedTopics) locate(assignment []AssignedPartition) (located []assignor.Partition) {
	for topic, partitions := range ByTopic(assignment) {
		i, subscribed := t.index[topic.Name]
		for _, p := range partitions {
			if subscribed && p.Index < t.sizes[i] {
				located = append(located, assignor.Partition{Topic: i, Index: p.Index})
			}
		}
	}
	return located
}
