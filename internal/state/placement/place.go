// Package placement decides which nodes hold the replicas of raft groups: [Place] for new groups and [Plan] for existing ones. Both are
// pure and deterministic. They run before the metadata log, whose entries carry the result, so the policy can change between releases.
package placement

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/internal/base/group"
)

// reserveBytes is the free space that a node must keep after receiving a replica.
const reserveBytes = 64 << 20

// Node is a member of the cluster that holds replicas or may get some.
type Node struct {
	ID uint8
	// Zone is the failure domain. Nodes without one form a zone together.
	Zone  string
	Alive bool
	// Leaving nodes get no replicas and lose those that they have.
	Leaving bool
	// FreeBytes is the free disk space; 0 = unknown.
	FreeBytes uint64
	// MaxReplicas is how many replicas the node has memory for; 0 = unknown.
	MaxReplicas int
	// Unfit means that the node could not serve a group well. It is avoided, and pauses balancing.
	Unfit bool
}

// CanReceive reports whether the node is up and has the disk space for a replica.
func (n Node) CanReceive(size uint64) bool {
	return n.Alive && (n.FreeBytes == 0 || n.FreeBytes >= size+reserveBytes)
}

// Load counts replicas or primaries by node ID.
type Load [256]int

// Add adds a number to the count of each node.
func (l *Load) Add(nodes []uint8, n int) {
	for _, id := range nodes {
		l[id] += n
	}
}

// Request asks for the placement of new groups of one topic.
type Request struct {
	Groups, Factor int
	// Total and Topic count the existing replicas of all topics and of this one.
	Total, Topic Load
	// Outgoing counts the replicas that are moving to another node. They are not in Total, but still need their memory.
	Outgoing Load
	// Salt breaks ties, so that concurrent requests choose different nodes.
	Salt uint64
}

// Place returns the nodes of each new group, in ascending order. A group gets fewer than Factor only if fewer nodes are staying. Nodes
// that are down or out of disk space are used last, and those at their MaxReplicas only if there is no other.
func Place(nodes []Node, r *Request) [][]uint8 {
	c := newCluster(nodes)
	c.total, c.topic = r.Total, r.Topic
	c.outgoing = r.Outgoing
	placed := make([][]uint8, r.Groups)
	for i := range placed {
		chosen := make([]uint8, 0, r.Factor)
		for range r.Factor {
			id, ok := c.bestDestination(chosen, group.ID(r.Salt+uint64(i)), 0)
			if !ok {
				break
			}
			chosen = append(chosen, id)
			c.total[id]++
			c.topic[id]++
		}
		slices.Sort(chosen)
		placed[i] = chosen
	}
	return placed
}

// cluster is the nodes and their load, indexed by node ID.
type cluster struct {
	node     [256]Node
	staying  []uint8
	zone     [256]uint8
	total    Load
	outgoing Load        // see [Request.Outgoing]
	topic    Load        // of the topic that is being placed
	inbound  [256]uint64 // bytes on their way to each node
}

func newCluster(nodes []Node) *cluster {
	c := new(cluster)
	for id := range c.node {
		c.node[id].Leaving = true
	}
	zones := map[string]uint8{}
	for _, n := range nodes {
		if _, known := zones[n.Zone]; !known {
			zones[n.Zone] = uint8(len(zones))
		}
		c.node[n.ID], c.zone[n.ID] = n, zones[n.Zone]
		if !n.Leaving {
			c.staying = append(c.staying, n.ID)
		}
	}
	slices.Sort(c.staying)
	return c
}

// inZoneOf counts the voters that are in the zone of a node.
func (c *cluster) inZoneOf(id uint8, voters []uint8) int {
	n := 0
	for _, v := range voters {
		if c.zone[v] == c.zone[id] {
			n++
		}
	}
	return n
}

// canReceive is [Node.CanReceive] that allows for the replicas on their way, and for the node's memory.
func (c *cluster) canReceive(id uint8, size uint64) bool {
	return c.node[id].CanReceive(c.inbound[id]+size) && !c.atLimit(id)
}

func (c *cluster) atLimit(id uint8) bool {
	limit := c.node[id].MaxReplicas
	return limit != 0 && c.total[id]+c.outgoing[id] >= limit
}

// fitness orders the nodes for a replica of one group; lower is better.
type fitness struct{ unusable, inZone, topic, total int }

func (c *cluster) fitness(id uint8, voters []uint8, size uint64) fitness {
	f := fitness{inZone: c.inZoneOf(id, voters), topic: c.topic[id], total: c.total[id]}
	switch {
	case c.atLimit(id) && !slices.Contains(voters, id):
		f.unusable = 4
	case !c.node[id].Alive:
		f.unusable = 3
	case !c.node[id].CanReceive(c.inbound[id] + size):
		f.unusable = 2
	case c.node[id].Unfit:
		f.unusable = 1
	}
	return f
}

func (f fitness) compare(g fitness) int {
	switch {
	case f.unusable != g.unusable:
		return f.unusable - g.unusable
	case f.inZone != g.inZone:
		return f.inZone - g.inZone
	case f.topic != g.topic:
		return f.topic - g.topic
	}
	return f.total - g.total
}

// bestDestination returns the staying node that is best for another replica of a group, even if it cannot receive one now.
func (c *cluster) bestDestination(voters []uint8, g group.ID, size uint64) (best uint8, found bool) {
	var lowest fitness
	for _, id := range c.staying {
		// Most nodes are ruled out by their load alone, which is cheaper than their fitness.
		busier := c.topic[id] > lowest.topic || c.topic[id] == lowest.topic && c.total[id] > lowest.total
		if found && busier && lowest.unusable+lowest.inZone == 0 || slices.Contains(voters, id) {
			continue
		}
		f := c.fitness(id, voters, size)
		if order := f.compare(lowest); !found || order < 0 || order == 0 && g.Rank(uint64(id)) > g.Rank(uint64(best)) {
			best, lowest, found = id, f, true
		}
	}
	return best, found
}

// worstVoter returns the voter that a group can best do without. Among equals it keeps the preferred primary.
func (c *cluster) worstVoter(voters []uint8, preferred uint8) uint8 {
	spare := func(id uint8) int {
		if id == preferred {
			return 0
		}
		return 1
	}
	return slices.MaxFunc(voters, func(a, b uint8) int {
		return cmp.Or(c.fitness(a, voters, 0).compare(c.fitness(b, voters, 0)), spare(a)-spare(b))
	})
}
