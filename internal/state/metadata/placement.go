package metadata

import (
	"cmp"
	"hash/fnv"
	"slices"

	"github.com/whippetmq/whippet/internal/state/placement"
	"github.com/whippetmq/whippet/wire"
)

// layout is where an entry puts the groups that it creates. The leader chooses the nodes before the log. Preferred primaries are chosen
// when the entry is applied, so that concurrent requests do not all pick the same node.
type layout struct {
	candidates []uint8   // for preferred primaries
	members    [][]uint8 // of each group in turn, repeating
	// defaultFactor is that of a new topic. It is 0 in entries that put every group on all configured nodes, which have the encoding of
	// the versions before 10.
	defaultFactor uint8
}

func (l *layout) append(dst []byte) []byte {
	if l.defaultFactor == 0 {
		var members []uint8
		if len(l.members) > 0 {
			members = l.members[0]
		}
		return appendBytes(appendBytes(dst, l.candidates), members)
	}
	dst = appendBytes(append(appendBytes(dst, nil), l.defaultFactor), l.candidates) // no older entry has an empty first list
	dst = le.AppendUint32(dst, uint32(len(l.members)))
	for _, members := range l.members {
		dst = appendBytes(dst, members)
	}
	return dst
}

func (l *layout) decode(r *reader) {
	if peek := *r; peek.U32() != 0 {
		*l = layout{candidates: r.replicas("candidates"), members: [][]uint8{r.replicas("members")}}
		return
	}
	r.U32()
	*l = layout{defaultFactor: r.U8(), candidates: r.replicas("candidates")}
	for i, n := 0, r.count(5); i < n && r.OK(); i++ {
		l.members = append(l.members, r.replicas("members"))
	}
	if l.defaultFactor == 0 || len(l.members) == 0 {
		r.Failf("empty layout")
	}
}

// place appends n partitions to a topic's. Each gets a preferred primary among the candidates that are its members, or among all its
// members if none is: the one with the fewest preferred partitions of this topic, then of all topics, then the lowest replica id.
// preferred counts those of all topics and is brought up to date.
//
// Partitions before the new ones keep their memory: an older catalog sees its own length of it. That is safe because entries are
// applied one after the other, each on the newest catalog, and because a list that was cut has no capacity left to append into.
func (l *layout) place(partitions []Partition, n uint32, preferred *[256]uint32, index, time uint64) []Partition {
	if n == 0 {
		return partitions
	}
	var own [256]uint32
	for i := range partitions {
		own[partitions[i].Preferred]++
	}
	first := uint32(len(partitions))
	for i := range n {
		members := l.members[int(i)%len(l.members)]
		candidates := l.candidatesAmong(members)
		best := candidates[0]
		for _, id := range candidates[1:] { // lowest first, so that the first of equals stays
			if own[id] < own[best] || own[id] == own[best] && preferred[id] < preferred[best] {
				best = id
			}
		}
		own[best]++
		preferred[best]++
		partitions = append(partitions, Partition{ID: first + i, CreatedAt: time, Created: index, Preferred: best, Members: members})
	}
	return partitions
}

func (l *layout) candidatesAmong(members []uint8) []uint8 {
	if l.defaultFactor == 0 {
		return l.candidates
	}
	among := slices.DeleteFunc(slices.Clone(members), func(id uint8) bool { return !slices.Contains(l.candidates, id) })
	if len(among) == 0 {
		return members
	}
	return among
}

// onAllNodes is the layout of a cluster without a node table.
func (p *proposer) onAllNodes() layout {
	return layout{candidates: p.candidates, members: [][]uint8{p.members}}
}

// activeNodes returns the nodes that may get new replicas.
func (m *Machine) activeNodes(c *Catalog) []uint8 {
	if c.table.Seeded() {
		return c.table.Active()
	}
	return m.proposer.members
}

// ActiveNodes returns the nodes that may get new replicas. It may be called from any goroutine.
func (m *Machine) ActiveNodes() []uint8 { return m.activeNodes(m.Catalog()) }

// NodeCount returns the highest possible replication factor. It may be called from any goroutine.
func (m *Machine) NodeCount() int { return len(m.activeNodes(m.Catalog())) }

// Replicas returns the replication factor that a new topic gets unless it sets one. It may be called from any goroutine.
func (m *Machine) Replicas() int {
	c := m.Catalog()
	if !c.table.Seeded() {
		return len(m.proposer.members)
	}
	return min(int(m.cfg.DefaultFactor), len(c.table.Active()))
}

// planTopic chooses the nodes for the partitions of a new topic.
func (m *Machine) planTopic(name string, explicit wire.Options, n uint32) layout {
	return m.planGroups(m.outlook(), name, nil, n, cmp.Or(factorOf(explicit), m.Replicas()))
}

// planGrowth chooses the nodes for n more partitions of a topic. It is nil if its creation is not applied yet.
func (m *Machine) planGrowth(t *Topic, n uint32) layout {
	switch {
	case t == nil:
		return m.planTopic("", nil, n)
	case !m.current.table.Seeded():
		return m.planTopic(t.Name, t.Explicit, n)
	}
	return m.planGroups(m.outlook(), t.Name, t.Partitions, n, m.current.ReplicationFactor(t))
}

// planGroups chooses the nodes for n groups beside the existing ones of the same topic.
func (m *Machine) planGroups(o outlook, name string, existing []Partition, n uint32, factor int) layout {
	table := o.table
	active := m.activeNodes(o.Catalog)
	if !table.Seeded() {
		return m.proposer.onAllNodes()
	}
	l := layout{candidates: active, members: [][]uint8{active}, defaultFactor: m.cfg.DefaultFactor}
	if m.cfg.Placement == LeaderPlacement {
		l.candidates = m.proposer.candidates
	}
	if factor >= len(active) || n == 0 {
		return l
	}
	var coordinators placement.Load
	countReplicas(&coordinators, o.coordinators, 1)
	nodes := make([]placement.Node, len(active))
	for i, id := range active {
		nodes[i] = placement.Node{ID: id, Alive: true}
		if node := table.Node(id); node != nil {
			nodes[i].Zone = node.Zone
		}
		if m.cfg.NodeStatus != nil {
			nodes[i].Alive, nodes[i].FreeBytes = m.cfg.NodeStatus(id)
		}
		if limit := m.ReplicaLimit(id); limit != 0 {
			nodes[i].MaxReplicas = limit + coordinators[id] // they are in the total, but do not count against the limit
		}
	}
	salt := fnv.New64a()
	_, _ = salt.Write([]byte(name)) // it never fails
	load := o.load.update(o.Catalog)
	request := placement.Request{Groups: int(n), Factor: factor, Total: load.staying, Outgoing: load.outgoing, Salt: salt.Sum64() + o.index}
	countReplicas(&request.Total, o.coordinators, 1)
	countReplicas(&request.Topic, existing, 1)
	l.members = placement.Place(nodes, &request)
	return l
}

// replicaLoad counts the replicas of all partitions by node. It follows the catalog by differences, and only when asked.
type replicaLoad struct {
	catalog  *Catalog
	staying  placement.Load // as they will be after their moves
	outgoing placement.Load
}

func (l *replicaLoad) update(c *Catalog) *replicaLoad {
	for before, after := range c.ChangedTopics(l.catalog) {
		if before.SameStorage(after) {
			continue
		}
		if before != nil {
			l.add(before.Partitions, -1)
		}
		if after != nil {
			l.add(after.Partitions, 1)
		}
	}
	l.catalog = c
	return l
}

func (l *replicaLoad) add(partitions []Partition, sign int) {
	countReplicas(&l.staying, partitions, sign)
	for i := range partitions {
		l.outgoing.Add(partitions[i].Holders(), sign)
		l.outgoing.Add(partitions[i].Target(), -sign) // these are among the holders
	}
}

func (l *replicaLoad) capacity(limit func(node uint8) int) *placement.Capacity {
	return &placement.Capacity{Staying: l.staying, Outgoing: l.outgoing, Limit: limit}
}

func countReplicas(load *placement.Load, groups []Partition, sign int) {
	for i := range groups {
		load.Add(groups[i].Target(), sign)
	}
}
