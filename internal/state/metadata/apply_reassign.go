package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// ReassignTopic is the body of [OpReassignTopic]: manual targets of one size for partitions of one topic. That size becomes the topic's
// replication factor. With two entries, the controller could undo the first or preempt the second.
type ReassignTopic struct{ SetTargets }

func (o *ReassignTopic) decode(r *reader) {
	o.SetTargets.decode(r)
	if len(o.Targets) == 0 || slices.ContainsFunc(o.Targets, func(t Target) bool {
		first := &o.Targets[0]
		sameTopic := t.Group.IsPartition() && t.Group.Stream == first.Group.Stream && t.Group.Topic == first.Group.Topic
		return !sameTopic || !t.Manual || t.Discard || len(t.Voters) != len(first.Voters)
	}) {
		r.Failf("invalid targets for a topic")
	}
}

func (o *ReassignTopic) apply(c *change) wire.ErrorCode {
	ref, factor := o.Targets[0].Group, len(o.Targets[0].Voters)
	patch := optionPatch{topicOptions{explicit: wire.Options{{Key: OptReplicationFactor, Value: wire.Uint32Value(uint32(factor))}}}}
	if factor > maxReplicationFactor || c.exceedsNodes(patch.explicit) {
		return wire.ErrInvalidReplicationFactor
	}
	if code := o.SetTargets.apply(c); code != 0 {
		return code
	}
	s := c.catalog.StreamByID(ref.Stream)
	next := *s.TopicByID(ref.Topic)
	patch.apply(&next)
	c.putStream(s.with(&next))
	return 0
}

// MovedManually reports whether the group is moving to a target that an operator has set.
func (p Partition) MovedManually() bool { return p.Moving() && p.pinned == p.Epoch() }
