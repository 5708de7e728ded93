package controller

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/placement"
	"github.com/whippetmq/whippet/wire"
)

// The actions of operators can be checked on any node. Each returns the command to propose, or a *wire.Refusal.

var errUnseeded = command.Refusef(wire.ErrFeatureUnavailable,
	"nodes and replicas can be changed only in a cluster whose nodes are all upgraded")

func findNode(cat *metadata.Catalog, name string) (*metadata.Node, error) {
	n := cat.NodeTable().ByName(name)
	switch {
	case !cat.NodeTable().Seeded():
		return nil, errUnseeded
	case n == nil:
		return nil, command.Refusef(wire.ErrResourceNotFound, "the cluster has no node named %q", name)
	}
	return n, nil
}

func findGroup(cat *metadata.Catalog, ref metadata.GroupRef) (metadata.Partition, error) {
	p, ok := cat.Lookup(ref)
	switch {
	case !cat.NodeTable().Seeded():
		return p, errUnseeded
	case ref == metadata.MetadataRef:
		return p, command.Refusef(wire.ErrInvalidCommand, "the metadata group is placed automatically")
	case !ok:
		return p, command.Refusef(wire.ErrPartitionNotFound, "partition %d not found", ref.Partition)
	}
	return p, nil
}

// topicOf returns the topic of a group that exists; nil for a coordinator.
func topicOf(cat *metadata.Catalog, ref metadata.GroupRef) *metadata.Topic {
	if !ref.IsPartition() {
		return nil
	}
	return cat.StreamByID(ref.Stream).TopicByID(ref.Topic)
}

func topicName(cat *metadata.Catalog, t *metadata.Topic) string {
	return cat.StreamByID(t.Stream).Name + "/" + t.Name
}

// groupName names a group that exists.
func groupName(cat *metadata.Catalog, ref metadata.GroupRef) string {
	switch {
	case ref == metadata.MetadataRef:
		return "the metadata group"
	case ref.IsPartition():
		return fmt.Sprintf("partition %d of %s", ref.Partition, topicName(cat, topicOf(cat, ref)))
	}
	return fmt.Sprintf("Kafka group coordinator %d", ref.Partition)
}

// RemoveOptions qualify the removal of a node.
type RemoveOptions struct {
	// Dead declares that the node will not return.
	Dead bool
	// Discard permits replacing the partitions that have no other replica by empty ones.
	Discard bool
}

// RemoveNode starts draining a node. The controller removes it when it holds nothing.
func RemoveNode(cat *metadata.Catalog, view View, name string, o RemoveOptions) (Command, error) {
	n, err := findNode(cat, name)
	if err != nil {
		return Command{}, err
	}
	alive := view.Nodes[n.ID].Alive
	if n.Dead && !alive { // repeating a removal does not weaken it
		o.Dead, o.Discard = true, o.Discard || n.Discard
	}
	switch {
	case o.Discard && !o.Dead:
		err = command.Refusef(wire.ErrInvalidCommand, "only the partitions of a dead node can be discarded")
	case o.Dead && alive:
		err = command.Refusef(wire.ErrInvalidCommand, "node %s is running: remove it without --dead, or stop it first", name)
	case !o.Dead && !alive && n.State == metadata.NodeActive:
		err = command.Refusef(wire.ErrInvalidCommand,
			"node %s is unreachable: start it, or use --dead to rebuild its replicas from the others", name)
	case n.State == metadata.NodeActive:
		err = checkCapacity(cat, &view, n, o.Dead)
	}
	if err == nil && o.Dead {
		err = checkSurvivors(cat, &view, n, o.Discard)
	}
	if err != nil {
		return Command{}, err
	}
	drain := metadata.DrainNode{ID: n.ID, Joined: n.Joined, Dead: o.Dead, Discard: o.Discard}
	return Command{metadata.OpDrainNode, drain.Append(nil)}, nil
}

// checkCapacity refuses a drain that the other active nodes cannot absorb. Their memory is no reason for a dead node: the replicas that
// fit must be rebuilt, and the drain names the obstacle for the rest.
func checkCapacity(cat *metadata.Catalog, view *View, n *metadata.Node, dead bool) error {
	others := slices.DeleteFunc(cat.NodeTable().Active(), func(id uint8) bool { return id == n.ID })
	if len(others) == 0 {
		return command.Refusef(wire.ErrInvalidReplicationFactor, "node %s is the last active node", n.Name)
	}
	if t := cat.TopicNeedingMoreThan(len(others)); t != nil {
		factor, _ := t.ExplicitFactor()
		return command.Refusef(wire.ErrInvalidReplicationFactor,
			"topic %s has replication factor %d, but only %d nodes would remain: add a node or "+
				"lower the factor first", topicName(cat, t), factor, len(others))
	}
	if shortage := drainShortage(cat, view, n.ID, others); shortage != "" && !dead {
		return command.Refusef(wire.ErrInvalidCommand, "the replicas of node %s do not fit on the other nodes: %s", n.Name, shortage)
	}
	var needed, free uint64
	for _, id := range others {
		if view.Nodes[id].FreeBytes == 0 {
			return nil
		}
		free += view.Nodes[id].FreeBytes
	}
	for g := range groups(cat) {
		if slices.Contains(g.Target(), n.ID) && len(g.Target()) <= min(g.factor, len(others)) {
			needed += view.size(g.Group())
		}
	}
	if needed > free {
		return command.Refusef(wire.ErrInvalidCommand, "the replicas of node %s need %d MiB, but the other nodes have %d MiB of free disk space",
			n.Name, needed>>20, free>>20)
	}
	return nil
}

// drainShortage explains why the other active nodes lack the memory for the partitions of a node and of those that are draining already,
// or returns "".
func drainShortage(cat *metadata.Catalog, view *View, node uint8, others []uint8) string {
	capacity := cat.Capacity(view.replicaLimit)
	leaving := func(id uint8) bool { return id == node || !slices.Contains(others, id) }
	var added placement.Load
	for g := range groups(cat) {
		if slices.ContainsFunc(g.Target(), leaving) && g.ref.IsPartition() {
			capacity.Spread(&added, g.factor, others, g.Holders(), g.Target())
		}
	}
	return cat.ExplainShortage(capacity, &added)
}

// checkSurvivors refuses to declare a node dead if a group could not be rebuilt from its other replicas.
func checkSurvivors(cat *metadata.Catalog, view *View, n *metadata.Node, discard bool) error {
	survives := func(id uint8) bool { return id != n.ID && !cat.NodeTable().Node(id).Dead }
	const noQuorum = "without node %s there is no quorum for %s: start a node named %[1]s with an empty data directory, and remove it " +
		"once it has resynchronized"
	if !health.Majority(cat.NodeTable().Metadata.Members, survives) {
		return command.Refusef(wire.ErrInvalidReplicationFactor, noQuorum, n.Name, groupName(cat, metadata.MetadataRef))
	}
	var lost, uncopied, stuck []metadata.GroupRef
	for g := range groups(cat) {
		switch {
		case !g.Holds(n.ID):
		case !slices.ContainsFunc(g.Holders(), survives):
			lost = append(lost, g.ref)
		case !slices.ContainsFunc(g.Members, survives):
			uncopied = append(uncopied, g.ref)
		case !view.keepsQuorum(g.Partition, survives):
			stuck = append(stuck, g.ref)
		}
	}
	switch {
	case len(uncopied) > 0:
		return command.Refusef(wire.ErrInvalidReplicationFactor,
			"node %s may have the only complete replica of %s, whose move has not finished: "+
				`bring the node back, or resume such a partition with "whippet partition recover"`, n.Name, listGroups(cat, uncopied))
	case slices.ContainsFunc(stuck, func(ref metadata.GroupRef) bool { return !ref.IsPartition() }): // see DiscardCoordinator
		return command.Refusef(wire.ErrInvalidReplicationFactor, noQuorum, n.Name, listGroups(cat, stuck))
	case len(stuck) > 0:
		return command.Refusef(wire.ErrInvalidReplicationFactor, noQuorum+`; or resume such a partition with "whippet partition recover"`,
			n.Name, listGroups(cat, stuck))
	case len(lost) > 0 && !discard:
		return command.Refusef(wire.ErrInvalidReplicationFactor, "node %s has the only replica of %s: bring the node back, or use --discard to "+
			"lose these messages", n.Name, listGroups(cat, lost))
	}
	return nil
}

func listGroups(cat *metadata.Catalog, refs []metadata.GroupRef) string {
	const named = 5
	list := groupName(cat, refs[0])
	for _, ref := range refs[1:min(named, len(refs))] {
		list += ", " + groupName(cat, ref)
	}
	if len(refs) > named {
		list += fmt.Sprintf(" and %d more", len(refs)-named)
	}
	return list
}

// UndoRemoveNode returns a draining node to service.
func UndoRemoveNode(cat *metadata.Catalog, name string) (Command, error) {
	n, err := findNode(cat, name)
	if err != nil {
		return Command{}, err
	}
	if n.State != metadata.NodeDraining {
		return Command{}, command.Refusef(wire.ErrInvalidCommand, "node %s is not being removed", name)
	}
	return Command{metadata.OpDrainNode, (&metadata.DrainNode{ID: n.ID, Joined: n.Joined, Undo: true}).Append(nil)}, nil
}

// StartMove moves a group's replica from one node to another. Balancing leaves the group alone until the nodes change.
func StartMove(cat *metadata.Catalog, view View, ref metadata.GroupRef, from, to string) (Command, error) {
	p, err := findGroup(cat, ref)
	if err != nil {
		return Command{}, err
	}
	source, err := findNode(cat, from)
	if err != nil {
		return Command{}, err
	}
	destination, err := findNode(cat, to)
	if err != nil {
		return Command{}, err
	}
	name, status := groupName(cat, ref), view.Nodes[destination.ID]
	reason := ""
	switch {
	case p.Moving():
		reason = name + " is already being moved"
	case !p.Holds(source.ID):
		reason = fmt.Sprintf("node %s has no replica of %s", from, name)
	case p.Holds(destination.ID):
		reason = fmt.Sprintf("node %s already has a replica of %s", to, name)
	case destination.State != metadata.NodeActive:
		reason = fmt.Sprintf("node %s is %s", to, destination.State)
	case !status.Alive:
		reason = fmt.Sprintf("node %s is unreachable", to)
	case !(placement.Node{Alive: true, FreeBytes: status.FreeBytes}).CanReceive(view.size(p.Group())):
		reason = fmt.Sprintf("node %s has too little free disk space for %s", to, name)
	case !view.hasQuorum(p.Members):
		reason = name + " has no quorum"
	}
	if reason != "" {
		return Command{}, &wire.Refusal{Code: wire.ErrInvalidCommand, Reason: reason}
	}
	t := metadata.Target{Group: ref, Epoch: p.Epoch(), Voters: slices.Clone(p.Members), Preferred: p.Preferred, Manual: true}
	t.Voters[slices.Index(t.Voters, source.ID)] = destination.ID
	if slices.Sort(t.Voters); t.Preferred == source.ID {
		t.Preferred = destination.ID
	}
	return setTargets(t), nil
}

// CancelMove returns a group to the members that it had. A move that the controller would have to start again cannot be cancelled.
func CancelMove(cat *metadata.Catalog, ref metadata.GroupRef) (Command, error) {
	p, err := findGroup(cat, ref)
	if err != nil {
		return Command{}, err
	}
	target, err := cancellation(cat, ref, p)
	if err != nil {
		return Command{}, err
	}
	if factor := cat.ReplicationFactor(topicOf(cat, ref)); len(p.Members) != factor {
		return Command{}, command.Refusef(wire.ErrInvalidReplicationFactor,
			"the move gives %s its replication factor of %d: change the factor first",
			groupName(cat, ref), factor)
	}
	return setTargets(target), nil
}

// cancellation returns the target that cancels a move, whatever the replication factor.
func cancellation(cat *metadata.Catalog, ref metadata.GroupRef, p metadata.Partition) (none metadata.Target, _ error) {
	name := groupName(cat, ref)
	if !p.Moving() {
		return none, command.Refusef(wire.ErrInvalidCommand, "%s is not being moved", name)
	}
	for _, id := range p.Members {
		if n := cat.NodeTable().Node(id); n.State == metadata.NodeDraining && !slices.Contains(p.Target(), id) {
			return none, command.Refusef(wire.ErrInvalidCommand, "the move of %s drains node %s: undo the removal of the node first", name, n.Name)
		}
	}
	return metadata.Target{Group: ref, Epoch: p.Epoch(), Voters: p.Members, Preferred: p.Preferred, Manual: true}, nil
}

// DiscardPartition replaces a group by an empty one, and so deletes its messages and offsets. It is for a group that has lost its
// quorum for good, or whose replicas were all lost.
func DiscardPartition(cat *metadata.Catalog, view View, ref metadata.GroupRef) (Command, error) {
	if !cat.NodeTable().Seeded() {
		return Command{}, command.Refusef(wire.ErrFeatureUnavailable,
			"a partition can be discarded only in a cluster whose nodes are all upgraded; "+
				`on a standalone node, use "whippet partition recover"`)
	}
	p, err := findGroup(cat, ref)
	if err != nil {
		return Command{}, err
	}
	if view.keepsQuorum(p, view.alive) && (view.Lost == nil || !view.Lost(ref)) {
		return Command{}, command.Refusef(wire.ErrInvalidCommand,
			`%s has a quorum of running nodes, and one of them has a log: if it gets no leader, `+
				`run "whippet partition recover"`, groupName(cat, ref))
	}
	t := discardTarget(placementNodes(cat.NodeTable(), &view), ref, p, cat.ReplicationFactor(topicOf(cat, ref)))
	t.Manual = true
	return setTargets(t), nil
}

// OffsetsTopic stands for the coordinators in an operator's command. In Kafka they are the partitions of this topic.
const OffsetsTopic = "__consumer_offsets"

// DiscardCoordinator is DiscardPartition for a coordinator that elects no leader. logs says of each node that has answered whether its
// replica has a log. One log restores the other replicas, unless the quorum was lost with dead nodes or during a move.
func DiscardCoordinator(cat *metadata.Catalog, view View, p metadata.Partition, logs map[uint8]bool) (Command, error) {
	ref, hasLog := metadata.CoordinatorRef(p), func(id uint8) bool { return logs[id] }
	quorumLost := !view.keepsQuorum(p, view.alive) || view.Moves[p.Group()].Stalled && !view.keepsQuorum(p, hasLog)
	for _, id := range p.Holders() {
		n, reason := cat.NodeTable().Node(id), ""
		switch _, answered := logs[id]; {
		case n == nil, n.Dead && !view.alive(id):
		case !view.alive(id):
			reason = "start it, with an empty data directory if its own is lost"
		case !answered:
			reason = "its replica is starting or does not answer"
		case logs[id] && !quorumLost:
			reason = "its replica has data; check the logs of the nodes for a full or failed disk"
		}
		if reason != "" {
			return Command{}, command.Refusef(wire.ErrInvalidCommand, "%s may recover with node %s: %s", groupName(cat, ref), n.Name, reason)
		}
	}
	view.Lost = func(metadata.GroupRef) bool { return true }
	return DiscardPartition(cat, view, ref)
}
