package iggyimport

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

type offsetKey struct {
	partition uint32
	kind      wire.ConsumerKind
	id        uint32
}

// consumerState is what the consumers of one topic have on the target.
type consumerState struct {
	groups  map[string]wire.Group
	offsets map[offsetKey]uint64
	// pending means that the source's offsets prevail. The target's are from a failed final run, or a consumer that started too early.
	pending bool
	listed  []wire.Consumer // in the supplement
}

func (s consumerState) used(g wire.Group, partitions int) bool {
	for p := range uint32(partitions) {
		if _, stored := s.offsets[offsetKey{p, wire.ConsumerGroup, g.ID}]; stored {
			return true
		}
	}
	return g.MembersCount > 0
}

// planGroups follows the changes to the source's groups since the topic was copied. It deletes no group with members, and one with
// offsets only if the source has recreated it: any other may belong to a new application.
func planGroups(t *topic, there *metadata.Topic, state consumerState) (remove []uint32, create []wire.Group) {
	ids := map[string]uint32{}
	for _, g := range t.groups {
		ids[g.Name] = g.ID
	}
	for _, g := range there.Groups() {
		id, listed := ids[g.Name]
		recreated := id > g.ID && state.groups[g.Name].MembersCount == 0
		if there.ImportPending() && (recreated || !listed && !state.used(state.groups[g.Name], len(t.partitions))) {
			remove = append(remove, g.ID)
		} else {
			delete(ids, g.Name)
		}
	}
	return remove, slices.DeleteFunc(slices.Clone(t.groups), func(g wire.Group) bool {
		_, absent := ids[g.Name]
		return !absent || !there.ImportPending() && g.ID < there.NextGroupID()
	})
}

// unstarted returns an offset before the first message for each of the source's consumers that has none in a pending partition.
func (s consumerState) unstarted(p *partition) (offsets []offset) {
	if !s.pending {
		return nil
	}
	started := map[wire.Consumer]bool{}
	for _, o := range p.offsets {
		started[o.consumer] = true
	}
	consumers := slices.Clone(s.listed)
	for _, g := range p.topic.groups {
		consumers = append(consumers, wire.GroupConsumer(wire.Name(g.Name)))
	}
	for _, c := range consumers {
		if !started[c] {
			offsets = append(offsets, offset{c, wire.OffsetBeforeFirst})
		}
	}
	return offsets
}

// planOffsets returns the offsets to write. It adds 1 before comparing, which turns [wire.OffsetBeforeFirst] into 0.
func planOffsets(p *partition, state consumerState, n *notes) (write []wire.RestoredOffset, err error) {
	for i, o := range slices.Concat(p.offsets, state.unstarted(p)) {
		restored, members := wire.RestoredOffset{Kind: o.consumer.Kind, Offset: o.value}, uint32(0)
		if restored.ID, _ = o.consumer.OffsetKey(); restored.Kind == wire.ConsumerGroup {
			g, exists := state.groups[o.consumer.ID.String()]
			if !exists {
				continue // the group has a note
			}
			restored.ID, members = g.ID, g.MembersCount
		} else if _, numeric := o.consumer.ID.Number(); !numeric {
			restored.Name = o.consumer.ID.String()
		}
		if restored.Kind != wire.ConsumerExternalGroup && o.value+1 > p.end { // the source lost messages in a crash
			restored.Offset = p.end - 1
			n.add(Adjusted, p.offsetItem(o), "%d is beyond the end, so it continues with the next new message", o.value)
		}
		there, stored := state.offsets[offsetKey{p.ID, restored.Kind, restored.ID}]
		switch ahead := stored && there+1 > restored.Offset+1; {
		case stored && there == restored.Offset, !stored && i >= len(p.offsets):
		case ahead && !state.pending:
			n.add(Kept, p.offsetItem(o), "the target's is ahead: %d instead of %d", there, o.value)
		case members > 0: // they could commit a later offset before this one arrives
			return nil, fmt.Errorf("%s has members on the target: stop them, so that its offset can be copied", consumerItem(o.consumer))
		default:
			if write = append(write, restored); ahead {
				n.add(Adjusted, p.offsetItem(o), "the target's was ahead, at %d, and is rewound", there)
			}
		}
	}
	return write, nil
}
