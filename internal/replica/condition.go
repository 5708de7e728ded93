package replica

import (
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/health"
)

// conditions holds a health.Condition for each node ID. Replica IDs have one byte.
type conditions [257]atomic.Uint32

// Condition returns the faults of this node, or those that a peer has reported lately. Any goroutine.
func (h *Host) Condition(node uint64) health.Condition {
	if node >= uint64(len(h.conditions)) {
		return 0
	}
	c := health.Condition(h.conditions[node].Load())
	if node == h.cfg.NodeID && h.dir.Space.Full() {
		c |= health.DiskFull
	}
	return c
}

// SetFault adds faults to this node's condition, or removes them. Any goroutine.
func (h *Host) SetFault(faults health.Condition, present bool) {
	if own := &h.conditions[h.cfg.NodeID]; present {
		own.Or(uint32(faults))
	} else {
		own.And(^uint32(faults))
	}
}

// SetCondition records a peer's condition. Any goroutine.
func (h *Host) SetCondition(peer uint64, c health.Condition) { h.conditions[peer].Store(uint32(c)) }
