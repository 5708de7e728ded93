package queue

import (
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// primaries is this node's view of who leads the partitions of a topic. It is replaced, never modified.
type primaries struct {
	sources []*queueSource
	// id is the same on all nodes that have the same view. It is 0 if a partition has no reachable primary.
	id uint64
}

// locatePrimaries groups a topic's partitions by their primaries. It leaves out those without a reachable one.
func (s *Service) locatePrimaries(t *metadata.Topic) (p primaries) {
	leaders := make([]byte, 0, 128)
	for _, mp := range t.Partitions {
		part := s.cfg.Router.Partition(store.KeyOf(t, mp))
		dest := s.cfg.Router.Locate(part, route.ReadyLeader, new(route.Cursor))
		if dest.Kind != route.Local && !s.cfg.Router.Reachable(dest.Node) {
			part.PrioritizeStart()
			continue
		}
		at := p.indexOf(dest.Node)
		if at < 0 {
			at, p.sources = len(p.sources), append(p.sources, &queueSource{node: dest.Node})
		}
		p.sources[at].partitions = append(p.sources[at].partitions, mp.ID)
		leaders = le.AppendUint64(leaders, dest.Node)
	}
	if len(leaders) == 8*len(t.Partitions) {
		p.id = max(1, xxh3.Hash(leaders))
	}
	return p
}

// indexOf returns -1 if the node leads no partition.
func (p primaries) indexOf(node uint64) int {
	return slices.IndexFunc(p.sources, func(s *queueSource) bool { return s.node == node })
}

// rotate appends the sources to dst in the order of a turn. The node first, if it is among them, precedes the others.
func (p primaries) rotate(dst []*queueSource, turn uint32, first uint64) []*queueSource {
	if at := p.indexOf(first); at >= 0 {
		dst = append(dst, p.sources[at])
	}
	for i, n := uint32(0), uint32(len(p.sources)); i < n; i++ {
		if s := p.sources[(turn%n+i)%n]; s.node != first {
			dst = append(dst, s)
		}
	}
	return dst
}

// Primaries returns those that the last call of Receive has found, or nil if they have the known id or are incomplete.
func (q *Queue) Primaries(known uint64) *wire.QueuePrimaries {
	p := q.receivers.lastPrimaries()
	if p.id == 0 || p.id == known {
		return nil
	}
	list := &wire.QueuePrimaries{ID: p.id}
	for _, s := range p.sources {
		list.Nodes = append(list.Nodes, wire.QueuePrimary{Name: q.s.cfg.Peers.Name(s.node), Partitions: s.partitions})
	}
	return list
}
