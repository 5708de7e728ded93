package broker

import (
	"slices"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Placements returns the context and the members of each partition in the description of a topic, which the caller was allowed to read.
// A partition that has been deleted since has the zero value. It leaves InSync empty.
func (b *Broker) Placements(stream wire.Identifier, d *wire.TopicDetails) []command.Placement {
	placements, _ := b.findPlacements(stream, d)
	return placements
}

// PlacementsInSync is Placements with the members that are in sync. Without a primary, none is.
func (b *Broker) PlacementsInSync(stream wire.Identifier, d *wire.TopicDetails) []command.Placement {
	placements, t := b.findPlacements(stream, d)
	if t == nil {
		return placements
	}
	for i := range placements {
		if placements[i].Incarnation != 0 {
			mp, _ := t.Partition(d.Partitions[i].ID)
			leader := b.partition(t, mp).Leader().Leader
			placements[i].InSync = slices.DeleteFunc(slices.Sorted(slices.Values(mp.Members)), func(replica uint8) bool {
				return leader == 0 || !b.cfg.Router.InSync(mp.Group(), leader, cluster.NodeID(replica))
			})
		}
	}
	return placements
}

func (b *Broker) findPlacements(stream wire.Identifier, d *wire.TopicDetails) ([]command.Placement, *metadata.Topic) {
	placements, position := make([]command.Placement, len(d.Partitions)), b.position()
	_, t := b.cfg.Metadata.Catalog().Topic(stream, wire.ID(d.ID))
	if t == nil {
		return placements, nil
	}
	for i, p := range d.Partitions {
		if mp, ok := t.Partition(p.ID); ok && mp.CreatedAt == p.CreatedAt {
			placements[i].Context = command.Context{Incarnation: mp.Created, MetadataPosition: max(position, mp.Created)}
			placements[i].Members = mp.Members
		}
	}
	return placements, t
}
