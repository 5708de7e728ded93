package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// Members are the nodes of a roster, ascending.
func Members(nodes []config.Node) []nodedir.Member {
	ms := make([]nodedir.Member, 0, len(nodes))
	for _, n := range nodes {
		ms = append(ms, nodedir.Member{Node: NodeID(n.ReplicaID), Name: n.Name})
	}
	slices.SortFunc(ms, func(a, b nodedir.Member) int { return int(a.Node) - int(b.Node) })
	return ms
}

// CheckMembers compares a roster with the members that a node's data knows. Another list must not be used: partitions would count a
// node as a copy that never gets anything, and one dead node more would stop their writes.
func CheckMembers(known, roster []nodedir.Member) error {
	find := func(ms []nodedir.Member, node uint64) *nodedir.Member {
		if i := slices.IndexFunc(ms, func(m nodedir.Member) bool { return m.Node == node }); i >= 0 {
			return &ms[i]
		}
		return nil
	}
	var differs, list []string
	for _, k := range known {
		list = append(list, show(k))
		switch r := find(roster, k.Node); {
		case r == nil:
			differs = append(differs, fmt.Sprintf("node %s is missing", show(k)))
		case k.Name != "" && k.Name != r.Name:
			differs = append(differs, fmt.Sprintf("node %s is called %q", show(k), r.Name))
		}
	}
	for _, r := range roster {
		if find(known, r.Node) == nil {
			differs = append(differs, fmt.Sprintf("node %s is new", show(r)))
		}
	}
	if len(known) == 0 || len(differs) == 0 {
		return nil
	}
	return fmt.Errorf("cluster.nodes: %s. The list names the founders and never changes: restore the list, which had the nodes %s. "+
		"Add nodes with --join, and remove them with \"whippet cluster remove-node\". A replacement node keeps the replica_id and the name; "+
		"addresses and ports may change", strings.Join(differs, ", "),
		strings.Join(list, ", "))
}

// show names a member as the roster does: by replica id and name.
func show(m nodedir.Member) string {
	if m.Name == "" {
		return fmt.Sprint(m.Node - 1)
	}
	return fmt.Sprintf("%d (%q)", m.Node-1, m.Name)
}
