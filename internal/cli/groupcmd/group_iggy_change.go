package groupcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/wire"
)

// groupPart is a group of Iggy's protocol on the partitions of one topic that a command changes.
type groupPart struct {
	topicReader
	pinned  context.Context
	offsets []wire.KafkaOffsetChange // of the selected partitions
}

// pinPart selects some partitions, or all.
func pinPart(inv *core.Invocation, r topicReader, partitions []uint32) (p groupPart, err error) {
	if len(partitions) > 0 && slices.Max(partitions) >= r.partitions {
		return p, fmt.Errorf("%s has no partition %d", r.topic, slices.Max(partitions))
	}
	p.topicReader = r
	for id := range r.partitions {
		o := wire.KafkaOffsetChange{Previous: wire.UnknownOffset}
		o.Topic, o.PartitionID, o.Offset = r.topic.Path(), id, wire.UnknownOffset
		if i := slices.IndexFunc(r.Lags, func(l wire.Lag) bool { return l.PartitionID == id && l.Stored }); i >= 0 {
			o.Previous = int64(r.Lags[i].Next)
		}
		if len(partitions) == 0 || slices.Contains(partitions, id) {
			p.offsets = append(p.offsets, o)
		}
	}
	objects := []wire.Object{r.topic.Object()}
	if group := objects[0]; r.Kind == wire.ConsumerGroup {
		group.Kind, group.Name = wire.ObjectConsumerGroup, wire.Name(r.Name)
		objects = append(objects, group)
	}
	p.pinned, err = inv.PinAlone(objects...)
	return p, err
}

// findParts returns a group's parts on the given topics, or on all of its topics.
func findParts(inv *core.Invocation, kind, name string, topics []wire.KafkaPartitions) (parts []groupPart, _ error) {
	groups, err := findIggyGroups(inv, inv.Ctx, kind, topics, oneOf(name))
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
		p, err := pinPart(inv, r, selected[r.topic.Path()])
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
func checkIdle(inv *core.Invocation, parts ...groupPart) error {
	for _, p := range parts {
		if p.Kind == wire.ConsumerGroup {
			if err := only(p.pinned, inv.Conn, p.topic, core.Named(p.Name), 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// seekIggyGroup determines all new offsets before it stores any. Unlike a Kafka group's, they are stored one by one.
func seekIggyGroup(
	inv *core.Invocation, kind string, q wire.SeekKafkaGroup, accept func(*review.Movement) error,
) (*wire.KafkaGroupChange, error) {
	switch {
	case q.To == wire.SeekGroup || q.To == wire.SeekOffsets:
		return nil, core.BadUsage(`--to-group and --to-file move only Kafka groups; "whippet consumer copy" copies between kinds`)
	case kind == groupKinds[wire.ConsumerExternalGroup]:
		return nil, core.BadUsage(`another system keeps an external group's offsets; "whippet consumer-offset set" overwrites one`)
	}
	parts, err := findParts(inv, kind, q.Name, q.Topics)
	if err != nil {
		return nil, err
	}
	change, positions := &wire.KafkaGroupChange{}, make([][]render.NextView, len(parts))
	for i, p := range parts {
		if change.MembersCount += p.Members; q.To == wire.SeekShift {
			p.keepCommitted()
		}
		for _, o := range p.offsets {
			if err := findTarget(inv, p.topic, q, &o); err != nil {
				return nil, core.Failed(err, "seek group %q in partition %d of %s", q.Name, o.PartitionID, p.topic)
			}
			change.Offsets, positions[i] = append(change.Offsets, o),
				append(positions[i], render.NextView{Partition: o.PartitionID, Next: uint64(o.Offset)})
		}
	}
	var moved review.Movement
	for i, p := range parts {
		moved.AddReader(inv, p.topic, p.Lags, positions[i])
	}
	if q.DryRun {
		return change, accept(&moved)
	}
	if err := checkIdle(inv, parts...); err != nil {
		return nil, err
	}
	err = accept(&moved)
	if err != nil {
		return nil, err
	}
	for i, p := range parts {
		who, name := p.Identity()
		if err := setPositions(p.pinned, inv.Conn, p.topic, who, name, positions[i]); err != nil {
			return nil, fmt.Errorf("%w; other partitions may have moved", err)
		}
	}
	return change, nil
}

// findTarget sets the new offset of a partition.
func findTarget(inv *core.Invocation, t core.TopicArgs, q wire.SeekKafkaGroup, o *wire.KafkaOffsetChange) error {
	log := lookup.OffsetRange{From: lookup.Bound{Kind: lookup.AfterStart}, To: lookup.Bound{Kind: lookup.BeforeEnd}}
	if q.To == wire.SeekTime {
		log.From = lookup.Bound{Kind: lookup.AtTime, N: uint64(q.Value) / 1000}
	}
	s, err := lookup.FindSpan(inv.Ctx, inv.Conn, t, o.PartitionID, log)
	if err != nil {
		return err
	}
	start, end := int64(s.Next), int64(s.End)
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
func deleteOffsets(inv *core.Invocation, p *groupPart) error {
	p.keepCommitted()
	who, name := p.Identity()
	remove := func() error {
		for _, o := range p.offsets {
			if err := inv.Conn.DeleteConsumerOffset(p.pinned, who, p.topic.Stream.Name(), p.topic.Topic.Name(), o.PartitionID); err != nil {
				return core.Failed(err, "delete the offset of %s in partition %d of %s", name, o.PartitionID, p.topic)
			}
		}
		return nil
	}
	if p.Kind == wire.ConsumerGroup {
		return asOnlyMember(p.pinned, inv.Conn, p.topic, name, remove)
	}
	return remove()
}

// deletePart deletes a group from a topic. The other kinds consist only of their offsets.
func deletePart(inv *core.Invocation, p groupPart) error {
	if p.Kind != wire.ConsumerGroup {
		return deleteOffsets(inv, &p)
	}
	if err := checkIdle(inv, p); err != nil {
		return err
	}
	if err := inv.Conn.DeleteConsumerGroup(p.pinned, p.topic.Stream.Name(), p.topic.Topic.Name(), p.Name); err != nil {
		return core.Failed(err, "delete group %q of %s", p.Name, p.topic)
	}
	return nil
}
