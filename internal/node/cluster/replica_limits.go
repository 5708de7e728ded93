package cluster

import (
	"maps"
	"sync"
)

// replicaLimit is how many replicas of partitions an occupant of a node ID has memory for; 0 = its release does not say.
type replicaLimit struct {
	Joined   uint64 `json:"joined"`
	Replicas int    `json:"replicas"`
}

// replicaLimits holds what the nodes have announced, by node ID. A node asks each peer once per process (gossip.go). The replies also
// repeat the limits of third nodes, so that a restarted node learns those of the nodes that are down.
type replicaLimits struct {
	mu     sync.Mutex
	byNode map[uint64]replicaLimit
}

func (l *replicaLimits) get(node uint64) replicaLimit {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byNode[node]
}

func (l *replicaLimits) all() map[uint64]replicaLimit {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.byNode)
}

// learn records an announcement. What it says of third nodes may be outdated, and only fills gaps.
func (l *replicaLimits) learn(from location, announced map[uint64]replicaLimit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for node, limit := range announced {
		known, ok := l.byNode[node]
		if !ok || known.Joined < limit.Joined {
			l.byNode[node] = limit
		}
	}
	l.byNode[from.Node] = replicaLimit{Joined: from.Joined, Replicas: announced[from.Node].Replicas}
}

// ReplicaLimit returns how many replicas of partitions a node has memory for, as it last announced; 0 = unknown. It does not block.
func (m *Membership) ReplicaLimit(replica uint8) int {
	limit := m.limits.get(NodeID(replica))
	n := m.table.Load().Node(replica)
	if n != nil && n.Joined != limit.Joined {
		return 0
	}
	return limit.Replicas
}
