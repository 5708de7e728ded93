package servercmd

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// planNodes decides which of the directory's nodes to start, and which to add.
func (c *UpCmd) planNodes() error {
	held, err := localnode.InitialNodes(c.Data)
	if err != nil {
		return err
	}
	if held == 0 {
		if c.Nodes = 1; c.Asked != nil && *c.Asked > 1 {
			c.Nodes, c.founders = *c.Asked, *c.Asked
		}
		return nil
	}
	if held > 1 {
		c.founders = held
	}
	used := localnode.Used(c.Data)
	members, clustered := storedMembers(c.Data, used)
	if !clustered {
		for i := range held {
			members = append(members, i)
		}
	}
	if c.Nodes = len(members); c.Asked != nil {
		c.Nodes = *c.Asked
	}
	if len(members) == 0 {
		return fmt.Errorf("all nodes in %s were removed from their cluster: choose another directory with --data", c.Data)
	}
	if c.Nodes < len(members) {
		return fmt.Errorf("the cluster in %s has %d nodes: start it without --nodes, then remove nodes with \"whippet cluster remove-node %s\"",
			c.Data, len(members), localnode.NodeName(members[len(members)-1]))
	}
	if !clustered && c.Nodes == held {
		return nil
	}
	c.growth = &localnode.Growth{Members: members, HTTP: freeDefaultHTTPPort()}
	// A name is not used again: the directory of a removed node may still exist.
	for i := slices.Max(slices.Concat(used, members, []int{held - 1})) + 1; len(members)+len(c.growth.Joining) < c.Nodes; i++ {
		c.growth.Joining = append(c.growth.Joining, i)
	}
	return nil
}

// storedMembers returns the numbers of the nodes in the newest node table that the directories have, and false if none has one.
// Nodes that were started by hand, and have no files in dir, are left out.
func storedMembers(dir string, used []int) (members []int, found bool) {
	var newest *metadata.NodeTable
	for _, i := range used {
		if table := storedTable(filepath.Join(dir, localnode.NodeName(i))); table != nil && (newest == nil || table.Index > newest.Index) {
			newest = table
		}
	}
	if newest == nil {
		return nil, false
	}
	for _, n := range newest.Nodes {
		if i, ok := localnode.NodeNumber(n.Name); ok && !n.Dead && slices.Contains(used, i) {
			members = append(members, i)
		}
	}
	slices.Sort(members)
	return members, true
}

func (c *UpCmd) clustered() bool { return c.founders > 0 || c.growth != nil }

// nextNumber is above the numbers of all founders, and of all nodes that will run.
func (c *UpCmd) nextNumber() int {
	if c.growth == nil {
		return c.Nodes
	}
	return max(c.founders, slices.Max(slices.Concat(c.growth.Members, c.growth.Joining))+1)
}

// storedTable returns nil if the directory has no readable node table. A node reports what is wrong with its directory when it starts.
func storedTable(data string) *metadata.NodeTable {
	m, err := nodedir.ReadMembership(vfs.OS(), data)
	if err != nil || m == nil {
		return nil
	}
	if table, err := metadata.DecodeNodeTable(m.Table); err == nil && table.Seeded() {
		return table
	}
	return nil
}

func wasRemoved(n *localnode.Node) bool {
	m, err := nodedir.ReadMembership(vfs.OS(), n.Data())
	return err == nil && m != nil && m.Removed
}
