package broker

import (
	"slices"

	"github.com/whippetmq/whippet/internal/cluster"
	"github.com/whippetmq/whippet/internal/command"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/internal/route"
	"github.com/whippetmq/whippet/wire"
)

// maxInSyncLag is how many committed entries a follower may lack and still be in sync. Under load it always lacks a few.
const maxInSyncLag = 256

// Placements returns the context and the members of each partition in the description of a topic, which the caller was allowed to read.
// A partition that has been deleted since has the zero value. It does not wait, and leaves InSync empty.
func (b *Broker) Placements(stream wire.Identifier, d *wire.TopicDetails) []command.Placement {
	placements, _ := b.findPlacements(stream, d)
	return placements
}

// PlacementsInSync is Placements that also asks the primaries which members are in sync. Without a primary, none is.
func (b *Broker) PlacementsInSync(stream wire.Identifier, d *wire.TopicDetails) []command.Placement {
	placements, t := b.findPlacements(stream, d)
	if t == nil {
		return placements
	}
	reports := b.cfg.Router.CollectTopicReports(b.ctx, t)
	for i := range placements {
		if placements[i].Incarnation != 0 {
			mp, _ := t.Partition(d.Partitions[i].ID)
			placements[i].InSync = inSync(reports[mp.Group()], b.cfg.Peers)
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

// inSync returns the replica ids of the primary that made the report, and of its followers that are up and not lagging.
func inSync(r route.Report, peers cluster.Peers) (replicas []uint8) {
	if r.Node == 0 {
		return nil
	}
	replicas = append(replicas, uint8(r.Node-1))
	for _, f := range r.Followers {
		node := cluster.NodeID(uint8(f.Node))
		if f.Match+maxInSyncLag >= r.Commit && (node == peers.Self() || peers.Alive(node)) {
			replicas = append(replicas, uint8(f.Node))
		}
	}
	slices.Sort(replicas)
	return replicas
}
