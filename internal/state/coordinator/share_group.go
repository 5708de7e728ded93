package coordinator

import (
	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/state/assignor"
)

// shareProtocol is Kafka's name for both the type and the protocol type of a share group.
const shareProtocol = "share"

// groupKind says what a group id is in use for.
type groupKind uint8

const (
	unusedGroup groupKind = iota
	offsetGroup           // a classic or consumer group
	shareGroup
)

// kindOf consults the catalog only for an id that the coordinator does not know: a share group without members expires here, but its
// queue stays. If a queue and a consumer group are created with one name at the same time, the consumer group keeps working.
func (l *Leader) kindOf(who Caller, id string) groupKind {
	active, stored := l.active[id], l.state.groups[id]
	switch {
	case active != nil && active.consumers.isShare(), active == nil && stored.isShare():
		return shareGroup
	case active != nil, stored != nil, l.widening[id] > 0:
		return offsetGroup
	}
	if exists, _ := who.queue(acl.Describe, id); exists {
		return shareGroup
	}
	return unusedGroup
}

// IsShare reports whether an id belongs to a share group. It checks no permission.
func (l *Leader) IsShare(who Caller, id string) bool { return l.kindOf(who, id) == shareGroup }

// isShare reports whether c, which may be nil, is a share group.
func (c *consumerGroup) isShare() bool { return c != nil && c.table.share }

// isShare reports whether g, which may be nil, is a share group.
func (g *storedGroup) isShare() bool { return g != nil && g.consumers != nil && g.consumers.share }

func (who Caller) queue(op acl.Operation, name string) (exists, allowed bool) {
	if who.Queue == nil {
		return false, false
	}
	return who.Queue(op, name)
}

// shareVerdict applies the permissions of a share group's queue. Until the first fetch has created that, any user may join.
func (l *Leader) shareVerdict(who Caller, op acl.Operation, id string) Verdict {
	if !l.IsShare(who, id) {
		return ByOwnership
	}
	switch exists, allowed := who.queue(op, id); {
	case exists && !allowed:
		return Denied
	case exists, op == acl.Read:
		return Allowed
	}
	return ByOwnership
}

// checkKind refuses a request for one kind of group if its id is in use for the other.
func (l *Leader) checkKind(who Caller, id string, want groupKind) error {
	switch l.kindOf(who, id) {
	case unusedGroup, want:
		return nil
	case shareGroup:
		return ErrShareGroup
	}
	return ErrNotShareGroup
}

// ShareHeartbeat is a ShareGroupHeartbeat request. The leader keeps its slices.
type ShareHeartbeat struct {
	Group, MemberID string
	Epoch           int32
	ClientID, Host  string
	Rack            string   // empty = unchanged
	Topics          []string // sorted, without repeats; nil = unchanged
	HandedOver      []string // see [ConsumerHeartbeat]
}

// ShareHeartbeat is [Leader.ConsumerHeartbeat] for a share group, whose members own no partition and so have nothing to release.
func (l *Leader) ShareHeartbeat(who Caller, h ShareHeartbeat, reply func(ConsumerReply, error)) {
	l.serveHeartbeat(who, shareGroup, ConsumerHeartbeat{
		Membership: Membership{Group: h.Group, MemberID: h.MemberID, Generation: h.Epoch}, ClientID: h.ClientID, Host: h.Host, Rack: h.Rack,
		Topics: h.Topics, HandedOver: h.HandedOver, RebalanceTimeout: ConsumerSessionTimeout, Owned: map[PartitionID]bool{},
	}, reply)
}

// reconcileShare gives a member its target at once. Its epoch stays unless its partitions change, so a join logs few other members.
func (c *consumerGroup) reconcileShare(m *activeConsumer, knownEpoch int32) {
	if m.Epoch != 0 && (!m.hasTarget || m.hasReachedTarget()) {
		return
	}
	next := *m.ConsumerMember
	next.Assigned, next.Epoch, next.PreviousEpoch = m.target, max(m.Epoch+1, c.g.generation), knownEpoch
	c.g.generation, m.informed = next.Epoch, false
	c.put(m, &next)
}

// DescribeShare returns a share group, without its members in the classic form.
func (l *Leader) DescribeShare(who Caller, id string) (Description, error) {
	if err := l.authorizeFor(who, acl.Describe, id); err != nil {
		return Description{}, err
	}
	switch l.kindOf(who, id) {
	case unusedGroup:
		return Description{}, ErrGroupNotFound
	case offsetGroup:
		return Description{}, ErrNotShareGroup
	}
	d := Description{ID: id, Consumer: new(ConsumerDescription)}
	d.ProtocolType, d.Protocol = shareProtocol, assignor.ShareName
	if c := l.activeConsumers(id); c != nil {
		d.Number = c.g.generation
		for _, m := range c.table.sorted() {
			d.Phase, d.Consumer.Members = Stable, append(d.Consumer.Members, DescribedConsumer{ConsumerMember: m})
		}
	} else if stored := l.state.groups[id]; stored != nil {
		d.Number = stored.generation.Number
	}
	return d, nil
}

// ListShare returns the share groups that the caller may describe, by id. queues has the names of this coordinator's queues.
func (l *Leader) ListShare(who Caller, queues []string) (groups []Description) {
	for _, id := range l.groupIDs(queues...) {
		if !l.IsShare(who, id) {
			continue
		}
		if d, err := l.DescribeShare(who, id); err == nil {
			groups = append(groups, d)
		}
	}
	return groups
}
