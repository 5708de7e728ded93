package coordinator

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/base/cursor"
	"github.com/whippetmq/whippet/internal/replica"
)

// The types of groups whose members are logged one by one.
const (
	consumerGroupType = 1
	shareGroupType    = 2
)

// consumerFields are the fields of the records from recordConsumer on.
type consumerFields struct {
	epoch     int32             // of the group
	consumers []*ConsumerMember // one in recordConsumer, all in recordConsumerGroup
	removed   []string          // of recordRemoveConsumers
	share     bool              // the group is a share group
}

func (k recordKind) ofConsumerGroup() bool { return k >= recordConsumer && k <= recordConsumerGroup }

func (r *logRecord) appendConsumerFields(dst []byte) []byte {
	groupType := byte(consumerGroupType)
	if r.share {
		groupType = shareGroupType
	}
	dst = le.AppendUint32(append(dst, groupType), uint32(r.epoch))
	switch r.kind {
	case recordConsumer:
		return appendConsumer(dst, r.consumers[0])
	case recordRemoveConsumers:
		return appendList(dst, r.removed, appendBytes[string])
	}
	return appendList(dst, r.consumers, appendConsumer)
}

func appendConsumer(dst []byte, m *ConsumerMember) []byte {
	dst = appendBytes(appendBytes(appendUser(appendMember(dst, m.Member), m.User), m.Rack), m.Assignor)
	dst = appendBytes(appendList(dst, m.Topics, appendBytes[string]), m.Pattern)
	dst = le.AppendUint32(le.AppendUint32(dst, uint32(m.Epoch)), uint32(m.PreviousEpoch))
	dst = cursor.AppendFlagPair(dst, m.Away, m.hasGroups)
	return appendAssigned(appendAssigned(dst, m.Assigned), m.Revoking)
}

func appendAssigned(dst []byte, assignment []AssignedPartition) []byte {
	countAt, count := len(dst), uint32(0)
	dst = le.AppendUint32(dst, 0)
	for t, partitions := range ByTopic(assignment) {
		count++
		dst = le.AppendUint64(le.AppendUint64(appendBytes(append(dst, t.ID[:]...), t.Name), t.Created), t.Incarnation)
		dst = appendList(dst, partitions, func(dst []byte, p AssignedPartition) []byte {
			return le.AppendUint32(le.AppendUint32(dst, uint32(p.Index)), uint32(p.since))
		})
	}
	le.PutUint32(dst[countAt:], count)
	return dst
}

func (d *decoder) consumerFields(r *logRecord) {
	groupType := d.U8()
	if r.share = groupType == shareGroupType; d.OK() && !r.share && groupType != consumerGroupType {
		d.Fail(fmt.Errorf("coordinator record of group type %d: %w", groupType, replica.ErrUnknownEntry))
	}
	r.epoch = int32(d.U32())
	switch r.kind {
	case recordConsumer:
		r.consumers = []*ConsumerMember{d.consumer()}
	case recordRemoveConsumers:
		r.removed = decodeList(d, d.string)
	default:
		r.consumers = decodeList(d, d.consumer)
	}
}

func (d *decoder) consumer() *ConsumerMember {
	m := &ConsumerMember{
		Member: d.member(), User: d.user(), Rack: d.string(), Assignor: d.string(), Topics: decodeList(d, d.string), Pattern: d.string(),
		Epoch: int32(d.U32()), PreviousEpoch: int32(d.U32()),
	}
	m.Away, m.hasGroups = d.FlagPair()
	m.Assigned = d.assigned()
	m.Revoking = d.assigned()
	return m
}

func (d *decoder) assigned() (assignment []AssignedPartition) {
	for topics := d.U32(); topics > 0 && d.OK(); topics-- {
		t := new(Topic)
		copy(t.ID[:], d.Take(len(t.ID)))
		t.Name, t.Created, t.Incarnation = d.string(), d.U64(), d.U64()
		for n := d.U32(); n > 0 && d.OK(); n-- {
			assignment = append(assignment, AssignedPartition{t, int32(d.U32()), int32(d.U32())})
		}
	}
	return assignment
}
