// Package controller keeps the placement of replicas in line with the replication factors and the node table. It runs on the metadata
// leader and only sets targets; each group's leader executes them. [Decide] and the operators' actions are pure, and [Loop] is the shell.
package controller

import (
	"iter"
	"slices"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/placement"
	"github.com/whippetmq/whippet/wire"
)

// View is what the catalog does not tell about the cluster.
type View struct {
	// Nodes are keyed by replica ID. A missing node is down.
	Nodes map[uint8]NodeStatus
	// Size returns the bytes of one replica of a group; 0 = unknown. It may be nil.
	Size func(replica.GroupID) uint64
	// Lost reports whether all live voters of a group confirm that their replicas are lost. It may be nil.
	Lost func(metadata.GroupRef) bool
	// Moves has the progress of the running moves. One that is missing is taken to progress.
	Moves map[replica.GroupID]Progress
	// RecentFailure pauses balancing, and makes moves wait for a destination that is down.
	RecentFailure bool
}

// NodeStatus is the condition of a node.
type NodeStatus struct {
	Alive bool
	// FreeBytes is the free disk space; 0 = unknown.
	FreeBytes uint64
	// MaxReplicas is how many replicas of partitions the node has memory for; 0 = unknown.
	MaxReplicas int
	// Unfit is [placement.Node.Unfit].
	Unfit bool
}

// StatusOf describes a node, except for its disk space and memory. One that is shutting down is alive: it must not be declared dead.
func StatusOf(n health.Node) NodeStatus { return NodeStatus{Alive: n.Responds(), Unfit: n.Unfit()} }

// NewView returns a view with the status of each node.
func NewView(nodes []metadata.Node, status func(replica uint8) NodeStatus) View {
	view := View{Nodes: map[uint8]NodeStatus{}}
	for _, n := range nodes {
		view.Nodes[n.ID] = status(n.ID)
	}
	return view
}

func (v *View) size(id replica.GroupID) uint64 {
	if v.Size == nil {
		return 0
	}
	return v.Size(id)
}

// Policy is the configuration of the controller.
type Policy struct {
	// Balance allows moves that only improve the spread of replicas and primaries. Repairs and drains do not depend on it.
	Balance bool
	// KeepPrimaries exempts preferred primaries from balancing.
	KeepPrimaries bool
	// MetadataVoters bounds the voters of the metadata group; 0 = automatic, see metadataVoters.
	MetadataVoters int
	// MovesPerNode bounds the copies from and to each node; 0 = [placement.DefaultMovesPerNode].
	MovesPerNode int
}

// Command is a server operation of the metadata log.
type Command struct {
	Operation wire.Operation
	Body      []byte
}

func setTargets(targets ...metadata.Target) Command {
	return Command{metadata.OpSetTargets, (&metadata.SetTargets{Targets: targets}).Append(nil)}
}

// Decide returns the commands to propose now. Each is conditional on the state that it was based on, so a stale one is harmless.
func Decide(cat *metadata.Catalog, view View, policy Policy) []Command {
	table := cat.NodeTable()
	if !table.Seeded() {
		return nil
	}
	var commands []Command
	if targets := slices.Concat(planMetadata(cat, &view, policy), planGroups(cat, &view, policy)); len(targets) > 0 {
		commands = append(commands, setTargets(targets...))
	}
	if n := nextRemoval(cat); n != nil {
		commands = append(commands, Command{metadata.OpRemoveNode, (&metadata.RemoveNode{ID: n.ID, Joined: n.Joined}).Append(nil)})
	}
	return commands
}

// nextRemoval returns a drained node, or nil. Nodes are removed one at a time, since each removal changes the metadata group.
func nextRemoval(cat *metadata.Catalog) *metadata.Node {
	for _, n := range cat.NodeTable().Nodes {
		if cat.Drained(n.ID) {
			return &n
		}
	}
	return nil
}

// placementNodes returns the nodes that hold replicas or may get some.
func placementNodes(table *metadata.NodeTable, view *View) []placement.Node {
	var nodes []placement.Node
	for _, n := range table.Nodes {
		if status := view.Nodes[n.ID]; n.State != metadata.NodeJoining {
			nodes = append(nodes, placement.Node{
				ID: n.ID, Zone: n.Zone, Alive: status.Alive, Leaving: n.State == metadata.NodeDraining, FreeBytes: status.FreeBytes,
				Unfit: status.Unfit, MaxReplicas: status.MaxReplicas,
			})
		}
	}
	return nodes
}

func placementGroup(table *metadata.NodeTable, p metadata.Partition, factor int) placement.Group {
	g := placement.Group{ID: p.Group(), Factor: factor, Members: p.Members, Preferred: p.TargetPreferred(), Pinned: table.Pinned(p)}
	if p.Moving() {
		g.Target = p.Target()
		g.Destinations = slices.DeleteFunc(slices.Clone(p.Holders()), func(id uint8) bool { return slices.Contains(g.Members, id) })
	}
	return g
}

// group is a partition or a coordinator.
type group struct {
	metadata.Partition
	ref    metadata.GroupRef
	topic  int // a sequence number
	factor int
}

// coordinatorsTopic is the group.topic of the coordinators.
const coordinatorsTopic = 0

// groups yields all partitions and coordinators.
func groups(cat *metadata.Catalog) iter.Seq[*group] {
	return func(yield func(*group) bool) {
		var g group
		for t := range cat.Topics() {
			g.topic, g.factor = g.topic+1, cat.ReplicationFactor(t)
			for _, p := range t.Partitions {
				if g.Partition, g.ref = p, t.Ref(p); !yield(&g) {
					return
				}
			}
		}
		g.topic, g.factor = coordinatorsTopic, cat.ReplicationFactor(nil)
		for _, p := range cat.Coordinators() {
			if g.Partition, g.ref = p, metadata.CoordinatorRef(p); !yield(&g) {
				return
			}
		}
	}
}

func planGroups(cat *metadata.Catalog, view *View, policy Policy) []metadata.Target {
	table, count := cat.NodeTable(), cat.PartitionCount()+len(cat.Coordinators())
	v := placement.View{Nodes: placementNodes(table, view), Groups: make([]placement.Group, 0, count), RecentFailure: view.RecentFailure}
	refs := make([]metadata.GroupRef, 0, count)
	discarding := slices.ContainsFunc(table.Nodes, func(n metadata.Node) bool { return n.Discard })
	kept := func(id uint8) bool { return !table.Node(id).Discard || view.Nodes[id].Alive }
	var targets []metadata.Target
	for g := range groups(cat) {
		if discarding && !slices.ContainsFunc(g.Holders(), kept) {
			if len(targets) < maxDiscards {
				targets = append(targets, discardTarget(v.Nodes, g.ref, g.Partition, g.factor))
			}
			continue
		}
		pg := placementGroup(table, g.Partition, g.factor)
		pg.Topic, pg.Size, pg.Stalled = g.topic, view.size(pg.ID), view.Moves[pg.ID].Stalled
		v.Groups, refs = append(v.Groups, pg), append(refs, g.ref)
	}
	limits := placement.Limits{
		MovesPerNode: policy.MovesPerNode, BalanceReplicas: policy.Balance, BalancePrimaries: policy.Balance && !policy.KeepPrimaries,
	}
	// Coordinators hold almost no data, so they are spread separately and never make up for a node's share of the partitions.
	all, partitions := v.Groups, len(v.Groups)
	for partitions > 0 && all[partitions-1].Topic == coordinatorsTopic {
		partitions--
	}
	for _, class := range [...]struct{ first, end int }{{0, partitions}, {partitions, len(all)}} {
		v.Groups = all[class.first:class.end]
		for _, m := range placement.Plan(&v, limits) {
			ref := refs[class.first+m.Group]
			p, _ := cat.Lookup(ref)
			targets = append(targets, metadata.Target{Group: ref, Epoch: p.Epoch(), Voters: m.Voters, Preferred: m.Preferred})
		}
	}
	return targets
}

// maxDiscards bounds the groups that one entry recreates.
const maxDiscards = 256

// discardTarget replaces a group by an empty one. Balancing evens out the result later.
func discardTarget(nodes []placement.Node, ref metadata.GroupRef, p metadata.Partition, factor int) metadata.Target {
	voters := placement.Place(nodes, &placement.Request{Groups: 1, Factor: factor, Salt: uint64(p.Group())})[0]
	return metadata.Target{Group: ref, Epoch: p.Epoch(), Voters: voters, Preferred: voters[int(p.ID)%len(voters)], Discard: true}
}

// metadataVoters returns the number of voters that the metadata group is to have. A configured limit takes precedence over zones.
func metadataVoters(table *metadata.NodeTable, policy Policy) int {
	switch limit, active := policy.MetadataVoters, len(table.Active()); {
	case limit != 0:
		return usefulVoters(min(limit, active))
	case !table.TopologyChanged(): // the founders keep their votes, unless their zones require fewer
		return zoneTolerantVoters(table, len(table.Metadata.Members))
	case len(table.Metadata.Founders()) >= 5:
		return zoneTolerantVoters(table, usefulVoters(min(5, active)))
	default:
		return usefulVoters(min(3, active))
	}
}

// usefulVoters rounds down to an odd number, since an even one tolerates no more failures. Two nodes both vote nevertheless: a learner
// cannot be elected, so the loss of a sole voter's disk would be final.
func usefulVoters(nodes int) int {
	if nodes == 2 {
		return nodes
	}
	return (nodes - 1) | 1
}

// zoneTolerantVoters returns the largest number of voters, up to limit, that the active nodes can provide without giving half of the votes
// to one zone. If there is no such number, it returns limit.
func zoneTolerantVoters(table *metadata.NodeTable, limit int) int {
	zones := map[string]int{}
	for _, id := range table.Active() {
		zones[table.Node(id).Zone]++
	}
	for voters := limit; voters >= 3; voters = usefulVoters(voters - 1) {
		eligible := 0
		for _, nodes := range zones {
			eligible += min(nodes, (voters-1)/2)
		}
		if eligible >= voters {
			return voters
		}
	}
	return limit
}

// planMetadata moves the votes of the metadata group. A draining node gives up its vote last. Moving a vote copies nothing, so the
// voters are spread over zones even if balancing is off.
func planMetadata(cat *metadata.Catalog, view *View, policy Policy) []metadata.Target {
	table := cat.NodeTable()
	p := table.Metadata
	if len(awaitedVoters(cat, view)) > 0 {
		return nil
	}
	g := placementGroup(table, p, metadataVoters(table, policy))
	g.Pinned = false
	v := placement.View{Nodes: placementNodes(table, view), Groups: []placement.Group{g}, RecentFailure: view.RecentFailure}
	for i := range v.Nodes {
		v.Nodes[i].FreeBytes = 0 // every node has a replica already
	}
	for _, m := range placement.Plan(&v, placement.Limits{BalanceReplicas: true}) {
		if m.Reason == placement.Redirect || m.Reason != placement.Primary && len(m.Voters) == g.Factor {
			return []metadata.Target{{Group: metadata.MetadataRef, Epoch: p.Epoch(), Voters: m.Voters, Preferred: m.Voters[0]}}
		}
	}
	return nil
}

// awaitedVoters returns the draining metadata voters that still hold replicas. No vote moves before they are empty, unless a voter is down.
func awaitedVoters(cat *metadata.Catalog, view *View) (awaited []uint8) {
	table := cat.NodeTable()
	if slices.ContainsFunc(table.Metadata.Target(), func(id uint8) bool { return !view.alive(id) }) {
		return nil
	}
	for _, id := range table.Metadata.Members {
		if table.Node(id).State == metadata.NodeDraining && holdsAny(cat, id) {
			awaited = append(awaited, id)
		}
	}
	return awaited
}

func holdsAny(cat *metadata.Catalog, node uint8) bool {
	for p := range cat.Replicated() {
		if p.Holds(node) {
			return true
		}
	}
	return false
}

func (v *View) replicaLimit(id uint8) int { return v.Nodes[id].MaxReplicas }

func (v *View) alive(id uint8) bool { return v.Nodes[id].Alive }

// hasQuorum reports whether a majority of a group's voters is alive.
func (v *View) hasQuorum(voters []uint8) bool { return health.Majority(voters, v.alive) }

func countNodes(nodes []uint8, selected func(uint8) bool) (n int) {
	for _, id := range nodes {
		if selected(id) {
			n++
		}
	}
	return n
}
