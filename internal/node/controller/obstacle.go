package controller

import (
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/placement"
)

// DrainObstacle explains why the drain of a node cannot finish at present, and what to do about it. It returns "" if nothing is known to
// block the drain.
func DrainObstacle(cat *metadata.Catalog, view View, node uint8) string {
	table := cat.NodeTable()
	nodes := placementNodes(table, &view)
	if obstacle := replicaObstacle(cat, &view, nodes, node); obstacle != "" {
		return obstacle
	}
	// The node is removed once the metadata group has stopped moving, and no longer needs its vote.
	g := &group{Partition: table.Metadata, ref: metadata.MetadataRef}
	if slices.Contains(g.Members, node) {
		g.factor = min(len(g.Members), metadataVoters(table, Policy{}))
	}
	if obstacle := groupObstacle(cat, &view, nodes, g, node, nil); obstacle != "" || !slices.Contains(g.Members, node) {
		return obstacle
	}
	for _, other := range awaitedVoters(cat, &view) {
		if obstacle := replicaObstacle(cat, &view, nodes, other); obstacle != "" {
			return fmt.Sprintf("its metadata vote moves after node %s is drained, but %s", table.Node(other).Name, obstacle)
		}
	}
	return ""
}

// replicaObstacle explains why a partition or a coordinator cannot leave a node, or returns "".
func replicaObstacle(cat *metadata.Catalog, view *View, nodes []placement.Node, node uint8) string {
	discarded := func(id uint8) bool { return cat.NodeTable().Node(id).Discard && !view.alive(id) }
	capacity := cat.Capacity(view.replicaLimit)
	for g := range groups(cat) {
		if !g.Holds(node) || countNodes(g.Holders(), discarded) == len(g.Holders()) {
			continue
		}
		if obstacle := groupObstacle(cat, view, nodes, g, node, capacity); obstacle != "" {
			return obstacle
		}
	}
	return ""
}

// groupObstacle explains why a group cannot leave a node, or returns "". Only a partition needs capacity.
func groupObstacle(cat *metadata.Catalog, view *View, nodes []placement.Node, g *group, node uint8, capacity *placement.Capacity) string {
	table, progress := cat.NodeTable(), view.Moves[g.Group()]
	explain := func(format string, args ...any) string {
		return fmt.Sprintf(format, append([]any{groupName(cat, g.ref)}, args...)...)
	}
	switch {
	case !view.hasQuorum(g.Members), g.ref != metadata.MetadataRef && !view.keepsQuorum(g.Partition, view.alive):
		return explain("%s has no quorum: start %s, with an empty data directory if its own is lost", view.downNodes(table, g.Holders()))
	case progress.Stalled && progress.Leaderless && g.ref != metadata.MetadataRef && !g.ref.IsPartition():
		return explain(`%s has no leader: the logs of its nodes have the cause, and "whippet partition recover %s %s %d" resumes a lost one`,
			metadata.KafkaStream, OffsetsTopic, g.ID)
	case progress.Stalled && progress.Leaderless:
		return explain(`%s has no leader: the logs of its nodes have the cause, and "whippet partition recover" resumes a lost partition`)
	case progress.Stalled:
		return explain(`the move of %s is stalled: "whippet cluster moves" shows its step, and the logs of its nodes have the cause`)
	case g.Moving():
		return ""
	}
	possible, down := 0, []uint8(nil)
	var full placement.Load // one replica for each node that has no memory for it
	for _, n := range nodes {
		switch {
		case n.Leaving || n.ID == node:
		case g.ref.IsPartition() && !slices.Contains(g.Members, n.ID) && capacity.Full(n.ID):
			full[n.ID] = 1
		case slices.Contains(g.Members, n.ID), n.Alive && (g.ref == metadata.MetadataRef || n.CanReceive(view.size(g.Group()))):
			possible++
		case !n.Alive:
			down = append(down, n.ID)
		}
	}
	switch {
	case possible >= g.factor:
		return ""
	case len(down) > 0:
		return explain("no reachable node can take %s: start %s, or add a node", view.downNodes(table, down))
	case full != placement.Load{}:
		return explain("no node can take %s: %s", cat.ExplainShortage(capacity, &full))
	}
	return explain("no reachable node has enough free disk space for %s: free disk space, or add a node")
}

// downNodes names those of the nodes that are unreachable.
func (v *View) downNodes(table *metadata.NodeTable, ids []uint8) string {
	var names []string
	for _, id := range ids {
		if n := table.Node(id); n != nil && !v.alive(id) {
			names = append(names, n.Name)
		}
	}
	return strings.Join(names, " and ")
}
