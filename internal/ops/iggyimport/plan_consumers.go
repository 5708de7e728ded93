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
}

func (s consumerState) used(g wire.Group, partitions int) bool {
	for p := range uint32(partitions) {
		if _, stored := s.offsets[offsetKey{p, wire.ConsumerGroup, g.ID}]; stored {
			return true
		}
	}
	return g.MembersCount > 0
}

// planGroups follows the changes to the source's groups since the topic was copied. It deletes only groups without offsets or members.
func planGroups(t *topic, there *metadata.Topic, state consumerState) (remove []uint32, create []wire.Group) {
	ids := map[string]uint32{}
	for _, g := range t.groups {
		ids[g.Name] = g.ID
	}
	for _, g := range there.Groups() {
		if id, listed := ids[g.Name]; (!listed || id > g.ID) && there.ImportPending() && !state.used(state.groups[g.Name], len(t.partitions)) {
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

// planOffsets returns the offsets that advance a consumer. It adds 1 before comparing, which turns [wire.OffsetBeforeFirst] into 0.
func planOffsets(p *partition, state consumerState, n *notes) (advance []wire.RestoredOffset, err error) {
	for _, o := range p.offsets {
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
		switch there, stored := state.offsets[offsetKey{p.ID, restored.Kind, restored.ID}]; {
		case stored && there == restored.Offset:
		case stored && there+1 > restored.Offset+1:
			n.add(Kept, p.offsetItem(o), "the target's is ahead: %d instead of %d", there, o.value)
		case members > 0: // they could commit a later offset before this one arrives
			return nil, fmt.Errorf("%s has members on the target: stop them, so that its offset can be copied", consumerItem(o.consumer))
		default:
			advance = append(advance, restored)
		}
	}
	return advance, nil
}
