package coordinator

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// Topic is a topic as a consumer group assigns it. It is immutable.
type Topic struct {
	ID   [16]byte // Kafka's topic id
	Name string
	// Created is the metadata index of the topic's creation, which identifies it whatever its id and its name become.
	Created uint64
	// Incarnation is the metadata index of the topic's creation or last purge.
	Incarnation uint64
}

// PartitionID names a partition as ConsumerGroupHeartbeat does.
type PartitionID struct {
	Topic [16]byte
	Index int32
}

// AssignedPartition is an element of an assignment. Assignments are sorted by topic name and index, have one topic per name, and are
// replaced, never modified.
type AssignedPartition struct {
	Topic *Topic
	Index int32

	since int32 // the member's epoch when it got the partition
}

func (p AssignedPartition) id() PartitionID { return PartitionID{p.Topic.ID, p.Index} }

// partitionKey names a partition for ownership. Its topic's id would not do: that changes when another partition is deleted or discarded,
// and the partition would then have one owner under each id.
type partitionKey struct {
	topicCreated uint64
	index        int32
}

func (p AssignedPartition) key() partitionKey { return partitionKey{p.Topic.Created, p.Index} }

func (p AssignedPartition) compare(q AssignedPartition) int {
	if p.Topic != q.Topic && p.Topic.Name != q.Topic.Name {
		return cmp.Compare(p.Topic.Name, q.Topic.Name)
	}
	return cmp.Compare(p.Index, q.Index)
}

// is tells the partitions of a renamed topic from those under its old name, because clients keep their positions by name.
func (p AssignedPartition) is(q AssignedPartition) bool {
	return p.Index == q.Index && (p.Topic == q.Topic || *p.Topic == *q.Topic)
}

// findByName returns the partition of an assignment that has the topic name and the index of p.
func findByName(assignment []AssignedPartition, p AssignedPartition) (AssignedPartition, bool) {
	if i, found := slices.BinarySearchFunc(assignment, p, AssignedPartition.compare); found {
		return assignment[i], true
	}
	return p, false
}

func includes(assignment []AssignedPartition, p AssignedPartition) bool {
	q, found := findByName(assignment, p)
	return found && p.is(q)
}

func samePartitions(a, b []AssignedPartition) bool {
	return slices.EqualFunc(a, b, AssignedPartition.is)
}

// ByTopic yields each topic of an assignment with its partitions.
func ByTopic(assignment []AssignedPartition) iter.Seq2[*Topic, []AssignedPartition] {
	return func(yield func(*Topic, []AssignedPartition) bool) {
		for rest := assignment; len(rest) > 0; {
			topic, n := rest[0].Topic, 1
			for n < len(rest) && (rest[n].Topic == topic || *rest[n].Topic == *topic) {
				n++
			}
			if !yield(topic, rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// ConsumerMember is a member of a consumer group (KIP-848). It is replaced, never modified.
type ConsumerMember struct {
	// Member has no Assignment, and Protocols only if the member uses the classic protocol.
	Member
	// User and Host decide which topics the member may read. The user of a classic member is zero from the group's conversion until the
	// member's next request.
	User     User
	Rack     string
	Assignor string
	Topics   []string // sorted, without repeats
	Pattern  string   // a regular expression for further topics; empty = none

	Epoch         int32 // 0 until the first reply
	PreviousEpoch int32 // the one that the member still has if it missed the replies with Epoch
	Away          bool  // it is a static member that has left, and whose partitions wait for its successor

	Assigned []AssignedPartition
	Revoking []AssignedPartition // no longer assigned, and not yet released by the member

	// hasGroups says that the member's login has a claim for groups. They decide too, but are not logged: a new leader learns them from
	// the member's next request.
	hasGroups bool
	groups    acl.Groups
}

// setCaller records whose permissions apply to the member.
func (m *ConsumerMember) setCaller(who Caller) {
	m.User = who.User
	m.groups = who.Groups
	m.hasGroups = !who.Groups.IsZero()
}

// awaitsGroups reports whether the member's permissions are unknown until its next request.
func (m *ConsumerMember) awaitsGroups() bool { return m.hasGroups && m.groups.IsZero() }

func (m *ConsumerMember) login() Login { return Login{m.User, m.Host, m.groups} }

// IsClassic reports whether the member uses JoinGroup, SyncGroup and Heartbeat.
func (m *ConsumerMember) IsClassic() bool { return len(m.Protocols) > 0 }

// held yields the partitions that no other member may have.
func (m *ConsumerMember) held() iter.Seq[AssignedPartition] {
	return func(yield func(AssignedPartition) bool) {
		for _, list := range [...][]AssignedPartition{m.Assigned, m.Revoking} {
			for _, p := range list {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// Estimates of memory, without strings.
const (
	consumerOverhead   = 256 // in addition to that of a classic member
	subscribedOverhead = 16  // per topic name
	partitionOverhead  = 56  // in an assignment, a target and the index of held partitions
)

// size excludes the member's partitions, which are charged to its group.
func (m *ConsumerMember) size() int {
	size := m.Member.size() + consumerOverhead + len(m.Rack) + len(m.Assignor) + len(m.Pattern)
	for _, name := range m.Topics {
		size += subscribedOverhead + len(name)
	}
	return size
}

// consumerTable is the membership of a consumer group. No two members have the same instance id or hold the same partition.
type consumerTable struct {
	members   map[string]*ConsumerMember
	instances map[string]string // member ids by instance id
	held      map[partitionKey]struct{}
	classic   int // members that use the classic protocol
	size      int // of the members

	share    bool // it belongs to a share group, whose members hold nothing
	assigned int  // in a share group, the sum of the members' partitions
}

func newConsumerTable() *consumerTable {
	return &consumerTable{members: map[string]*ConsumerMember{}, instances: map[string]string{}, held: map[partitionKey]struct{}{}}
}

func (t *consumerTable) clone() *consumerTable {
	return &consumerTable{maps.Clone(t.members), maps.Clone(t.instances), maps.Clone(t.held), t.classic, t.size, t.share, t.assigned}
}

// partitionCount returns the number of partitions that the group is charged for.
func (t *consumerTable) partitionCount() int { return len(t.held) + t.assigned }

func (t *consumerTable) isHeld(p AssignedPartition) bool {
	_, held := t.held[p.key()]
	return held
}

func (t *consumerTable) sorted() []*ConsumerMember {
	return slices.SortedFunc(maps.Values(t.members), func(a, b *ConsumerMember) int { return cmp.Compare(a.ID, b.ID) })
}

// put adds a member, in place of those with its id or its instance id. It takes its partitions from any other member, so that even a
// lost record leaves one owner.
func (t *consumerTable) put(m *ConsumerMember) {
	if previous, ok := t.instances[m.Instance]; ok && previous != m.ID {
		t.remove(previous)
	}
	if old := t.members[m.ID]; old != nil && samePartitions(old.Assigned, m.Assigned) && samePartitions(old.Revoking, m.Revoking) {
		t.unlist(old)
	} else {
		t.remove(m.ID)
		t.hold(m)
	}
	t.members[m.ID], t.size = m, t.size+m.size()
	if m.Instance != "" {
		t.instances[m.Instance] = m.ID
	}
	if m.IsClassic() {
		t.classic++
	}
}

// hold marks the partitions of a member that is not in the table.
func (t *consumerTable) hold(m *ConsumerMember) {
	if t.share {
		t.assigned += len(m.Assigned)
		return
	}
	contested := map[partitionKey]bool{}
	for p := range m.held() {
		if t.isHeld(p) {
			contested[p.key()] = true
		}
		t.held[p.key()] = struct{}{}
	}
	if len(contested) == 0 {
		return
	}
	isContested := func(p AssignedPartition) bool { return contested[p.key()] }
	for id, other := range t.members {
		next := *other
		next.Assigned = slices.DeleteFunc(slices.Clone(other.Assigned), isContested)
		next.Revoking = slices.DeleteFunc(slices.Clone(other.Revoking), isContested)
		t.members[id] = &next
	}
}

func (t *consumerTable) remove(id string) {
	if m := t.members[id]; m != nil {
		for p := range m.held() {
			delete(t.held, p.key())
		}
		if t.unlist(m); t.share {
			t.assigned -= len(m.Assigned)
		}
	}
}

// unlist removes a member but leaves its partitions held.
func (t *consumerTable) unlist(m *ConsumerMember) {
	delete(t.members, m.ID)
	delete(t.instances, m.Instance)
	if t.size -= m.size(); m.IsClassic() {
		t.classic--
	}
}

// applyToConsumers applies a record of a consumer group. The group epoch is the number of a generation without members, so it continues
// when the group changes its type.
func (s *state) applyToConsumers(g *storedGroup, r *logRecord) {
	if g.consumers == nil || r.kind == recordConsumerGroup || g.consumers.share != r.share {
		g.consumers = newConsumerTable()
		g.consumers.share = r.share
	}
	for _, id := range r.removed {
		g.consumers.remove(id)
	}
	for _, m := range r.consumers {
		g.consumers.put(m)
	}
	g.generation, g.changed, s.byAssignedTopic = Generation{Number: r.epoch, ProtocolType: consumerProtocol}, r.time, nil
}

func (g *storedGroup) memberCount() int {
	if g.consumers != nil {
		return len(g.consumers.members)
	}
	return len(g.generation.Members)
}
