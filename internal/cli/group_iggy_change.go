package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/wire"
)

// groupPart is a group of Iggy's protocol on the partitions of one topic that a command changes.
type groupPart struct {
	topicReader
	pinned  context.Context
	offsets []wire.KafkaOffsetChange // of the selected partitions
}

// identity refers to the reader by its name if it has one, since a number may have passed to another before the pin.
func (r *reader) identity() (wire.Consumer, ident) {
	id := ident{Identifier: r.ID, text: fmt.Sprint(r.id)}
	if r.name != "" {
		id = named(r.name)
	}
	return wire.Consumer{Kind: r.Kind, ID: id.Identifier}, id
}

// pinPart selects some partitions, or all.
func (inv *invocation) pinPart(r topicReader, partitions []uint32) (p groupPart, err error) {
	if len(partitions) > 0 && slices.Max(partitions) >= r.partitions {
		return p, fmt.Errorf("%s has no partition %d", r.topic, slices.Max(partitions))
	}
	p.topicReader = r
	for id := range r.partitions {
		o := wire.KafkaOffsetChange{Previous: wire.UnknownOffset}
		o.Topic, o.PartitionID, o.Offset = r.topic.path(), id, wire.UnknownOffset
		if i := slices.IndexFunc(r.lags, func(l wire.Lag) bool { return l.PartitionID == id && l.Stored }); i >= 0 {
			o.Previous = int64(r.lags[i].Next)
		}
		if len(partitions) == 0 || slices.Contains(partitions, id) {
			p.offsets = append(p.offsets, o)
		}
	}
	objects := []wire.Object{r.topic.object()}
	if group := objects[0]; r.Kind == wire.ConsumerGroup {
		group.Kind, group.Name = wire.ObjectConsumerGroup, wire.Name(r.name)
		objects = append(objects, group)
	}
	p.pinned, err = inv.pinAlone(objects...)
	return p, err
}

// findParts returns a group's parts on the given topics, or on all of its topics.
func (inv *invocation) findParts(kind, name string, topics []wire.KafkaPartitions) (parts []groupPart, _ error) {
	groups, err := inv.findIggyGroups(inv.ctx, kind, topics, oneOf(name))
	if err != nil {
		return nil, err
	} else if len(groups) == 0 {
		return nil, groupNotFound(name)
	}
	selected := map[string][]uint32{}
	for _, t := range topics {
		if !slices.Contains(groups[0].summary().Topics, t.Topic) {
			return nil, fmt.Errorf("group %q does not consume topic %s", name, t.Topic)
		}
		selected[t.Topic] = t.Partitions
	}
	for _, r := range groups[0].parts {
		p, err := inv.pinPart(r, selected[r.topic.path()])
		if err != nil {
			return nil, err
		}
		parts = append(parts, p)
	}
	return parts, nil
}

func (p *groupPart) keepCommitted() {
	p.offsets = slices.DeleteFunc(p.offsets, func(o wire.KafkaOffsetChange) bool { return o.Previous == wire.UnknownOffset })
}

// checkIdle fails if the group has members on one of the topics.
func (inv *invocation) checkIdle(parts ...groupPart) error {
	for _, p := range parts {
		if p.Kind == wire.ConsumerGroup {
			if err := only(p.pinned, inv.conn, p.topic, named(p.name), 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// seekIggyGroup determines all new offsets before it stores any. Unlike a Kafka group's, they are stored one by one.
func (inv *invocation) seekIggyGroup(kind string, q wire.SeekKafkaGroup, review func(*movement) error) (*wire.KafkaGroupChange, error) {
	switch {
	case q.To == wire.SeekGroup || q.To == wire.SeekOffsets:
		return nil, badUsage(`--to-group and --to-file move only Kafka groups; "whippet consumer copy" copies between kinds`)
	case kind == groupKinds[wire.ConsumerExternalGroup]:
		return nil, badUsage(`another system keeps an external group's offsets; "whippet consumer-offset set" overwrites one`)
	}
	parts, err := inv.findParts(kind, q.Name, q.Topics)
	if err != nil {
		return nil, err
	}
	change, positions := &wire.KafkaGroupChange{}, make([][]nextView, len(parts))
	for i, p := range parts {
		if change.MembersCount += p.members; q.To == wire.SeekShift {
			p.keepCommitted()
		}
		for _, o := range p.offsets {
			if err := inv.findTarget(p.topic, q, &o); err != nil {
				return nil, failed(err, "seek group %q in partition %d of %s", q.Name, o.PartitionID, p.topic)
			}
			change.Offsets, positions[i] = append(change.Offsets, o), append(positions[i], nextView{o.PartitionID, uint64(o.Offset)})
		}
	}
	var moved movement
	for i, p := range parts {
		moved.addReader(inv, p.topic, p.lags, positions[i])
	}
	if q.DryRun {
		return change, review(&moved)
	}
	if err := inv.checkIdle(parts...); err != nil {
		return nil, err
	}
	err = review(&moved)
	if err != nil {
		return nil, err
	}
	for i, p := range parts {
		who, name := p.identity()
		if err := setPositions(p.pinned, inv.conn, p.topic, who, name, positions[i]); err != nil {
			return nil, fmt.Errorf("%w; other partitions may have moved", err)
		}
	}
	return change, nil
}

// findTarget sets the new offset of a partition.
func (inv *invocation) findTarget(t topicArgs, q wire.SeekKafkaGroup, o *wire.KafkaOffsetChange) error {
	log := offsetRange{from: bound{kind: afterStart}, to: bound{kind: beforeEnd}}
	if q.To == wire.SeekTime {
		log.from = bound{atTime, uint64(q.Value) / 1000}
	}
	s, err := findSpan(inv.ctx, inv.conn, t, o.PartitionID, log)
	if err != nil {
		return err
	}
	start, end := int64(s.next), int64(s.end)
	target := start
	switch q.To {
	case wire.SeekEnd:
		target = end
	case wire.SeekShift:
		target = o.Previous + min(q.Value, end+1)
	case wire.SeekOffset:
		if target = q.Value; target > end {
			return fmt.Errorf("offset %d is past the end offset %d", target, end)
		}
	}
	o.Offset = min(max(target, start), end)
	o.Clamped = o.Offset != target
	return nil
}

// deleteOffsets deletes the committed offsets of a part, and leaves those in it.
func (inv *invocation) deleteOffsets(p *groupPart) error {
	p.keepCommitted()
	who, name := p.identity()
	remove := func() error {
		for _, o := range p.offsets {
			if err := inv.conn.DeleteConsumerOffset(p.pinned, who, p.topic.Stream.name(), p.topic.Topic.name(), o.PartitionID); err != nil {
				return failed(err, "delete the offset of %s in partition %d of %s", name, o.PartitionID, p.topic)
			}
		}
		return nil
	}
	if p.Kind == wire.ConsumerGroup {
		return asOnlyMember(p.pinned, inv.conn, p.topic, name, remove)
	}
	return remove()
}

// deletePart deletes a group from a topic. The other kinds consist only of their offsets.
func (inv *invocation) deletePart(p groupPart) error {
	if p.Kind != wire.ConsumerGroup {
		return inv.deleteOffsets(&p)
	}
	if err := inv.checkIdle(p); err != nil {
		return err
	}
	if err := inv.conn.DeleteConsumerGroup(p.pinned, p.topic.Stream.name(), p.topic.Topic.name(), p.name); err != nil {
		return failed(err, "delete group %q of %s", p.name, p.topic)
	}
	return nil
}
