package placementadmin

import (
	"slices"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// placementView combines a catalog with the liveness of the nodes. Its node IDs are replica IDs.
type placementView struct {
	cat   *metadata.Catalog
	peers cluster.Peers
}

func (v placementView) members() []metadata.Node { return broker.Members(v.cat, v.peers) }

func (v placementView) node(id uint8) health.Node { return v.peers.Node(cluster.NodeID(id)) }

func (v placementView) liveness() controller.View {
	return controller.NewView(v.members(), func(id uint8) controller.NodeStatus { return controller.StatusOf(v.node(id)) })
}

func (v placementView) nodes() (nodes []wire.NodePlacement) {
	var replicas [256]uint32
	for _, p := range v.cat.Partitions() {
		for _, node := range p.Holders() {
			replicas[node]++
		}
	}
	for _, n := range v.members() {
		nodes = append(nodes, wire.NodePlacement{
			Name: n.Name, Zone: n.Zone, State: n.State.String(), Reachable: v.node(n.ID).Responds(), Replicas: replicas[n.ID],
		})
	}
	return nodes
}

// draining reports whether a node is being removed.
func (v placementView) draining() bool {
	return slices.ContainsFunc(v.cat.NodeTable().Nodes, func(n metadata.Node) bool { return n.State == metadata.NodeDraining })
}

// addObstacles says in the result of nodes what blocks each drain.
func (v placementView) addObstacles(nodes []wire.NodePlacement, view controller.View) {
	for i, n := range v.cat.NodeTable().Nodes {
		if n.State == metadata.NodeDraining {
			nodes[i].Obstacle = controller.DrainObstacle(v.cat, view, n.ID)
		}
	}
}

// names returns the names of the nodes that are not in except.
func (v placementView) names(nodes, except []uint8) (names []string) {
	for _, id := range nodes {
		if slices.Contains(except, id) {
			continue
		}
		if n := v.cat.NodeTable().Node(id); n != nil {
			names = append(names, n.Name)
		} else {
			names = append(names, v.peers.Name(cluster.NodeID(id)))
		}
	}
	return names
}

func (v placementView) topic(t *metadata.Topic) *wire.TopicPlacement {
	out := &wire.TopicPlacement{ReplicationFactor: uint32(v.cat.ReplicationFactor(t))}
	for _, p := range t.Partitions {
		holders, target := p.Holders(), p.Target()
		out.Partitions = append(out.Partitions, wire.PartitionPlacement{
			ID: p.ID, Replicas: v.names(holders, nil), Adding: v.names(target, p.Members), Removing: v.names(holders, target),
		})
	}
	return out
}

// moving lists the groups that have not reached their target.
func (v placementView) moving() (refs []metadata.GroupRef) {
	if v.cat.NodeTable().Metadata.Moving() {
		refs = append(refs, metadata.MetadataRef)
	}
	for ref, p := range v.cat.Assignments() {
		if p.Moving() {
			refs = append(refs, ref)
		}
	}
	return refs
}

// describeMove combines a group's assignment with its leader's report. It leaves out the names of the stream and the topic.
func (v placementView) describeMove(ref metadata.GroupRef, reports map[group.ID]MoveReport, now uint64) wire.Move {
	p, _ := v.cat.Lookup(ref)
	m := wire.Move{Kind: "coordinator", Partition: ref.Partition, From: v.names(p.Holders(), p.Target()), To: v.names(p.Target(), p.Members)}
	switch {
	case ref.IsPartition():
		m.Kind, m.StreamID, m.TopicID = "partition", ref.Stream, ref.Topic
	case ref == metadata.MetadataRef:
		m.Kind, m.Partition, m.From = "metadata", 0, v.names(p.Members, p.Target()) // all other nodes stay as learners
	}
	if r, ok := reports[ref.Group()]; ok {
		m.Step, m.BytesLeft, m.Stalled = r.Step, r.BytesLeft, r.Stalled
	} else {
		m.Step, m.Stalled = "await leader", controller.StalledUnreported(p.MoveStarted(), now)
	}
	if r := p.Recovery(); r != nil && r.Pending {
		m.Step, m.To = wire.StepRecover, v.names(p.Target(), nil)
	}
	return m
}
