package cluster

import (
	"time"

	"github.com/whippetmq/whippet/internal/base/health"
)

// Node returns the view of a node, which may be this one.
func (m *Mesh) Node(id uint64) health.Node { return health.NodeOf((*signals)(m), id) }

// signals implements [health.Signals], without offering them to the users of a Mesh.
type signals Mesh

func (m *signals) Up(node uint64) bool {
	t := m.t.Load()
	return node == m.self || t != nil && t.Up(node)
}

func (m *signals) Alive(node uint64) bool {
	h := m.host.Load()
	return node == m.self || h != nil && h.Alive(node)
}

func (m *signals) DownFor(node uint64, period time.Duration) bool {
	h := m.host.Load()
	return h != nil && h.DownFor(node, period)
}

func (m *signals) Unreachable(node uint64) bool {
	t := m.t.Load()
	return t != nil && t.Unreachable(node)
}

func (m *signals) Stopped(node uint64) bool {
	t := m.t.Load()
	return t != nil && t.Stopped(node)
}

func (m *signals) Departed(node uint64) bool {
	h := m.host.Load()
	return h != nil && h.Departed(node)
}

func (m *signals) Condition(node uint64) health.Condition {
	if h := m.host.Load(); h != nil {
		return h.Condition(node)
	}
	return 0
}
