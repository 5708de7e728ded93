package replica

import (
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// conditions holds the health.Condition of each node.
type conditions struct {
	byNode    [membership.MaxNode + 1]atomic.Uint32
	reported  [membership.MaxNode + 1]atomic.Bool // false for the peers of a cluster whose version has no reports
	waiting   [membership.MaxNode + 1]atomic.Bool // see Host.SetWaiting
	fullUntil atomic.Int64                        // Clock.Mono; see Group.refusalForSpace
	stalledAt atomic.Int64                        // Clock.Mono at which this node's disk last became hung or slow

	peerChanged atomic.Bool   // since ReviewLeaderships
	reviewed    atomic.Uint32 // this node's condition at that time
}

// Condition returns the faults of this node, or those that a peer has reported lately. Any goroutine.
func (h *Host) Condition(node uint64) health.Condition {
	if node > membership.MaxNode {
		return 0
	}
	c := health.Condition(h.conditions.byNode[node].Load())
	if node == h.cfg.NodeID && (h.dir.Space.Full() || h.conditions.fullUntil.Load() != 0) {
		c |= health.DiskFull
	}
	return c
}

// SpaceLevel returns the lowest class of writes that this node's disk takes. It does not use the disk. Any goroutine.
func (h *Host) SpaceLevel() nodedir.Class { return h.dir.Space.Level() }

// OutOfInodes reports whether this node's disk is full for lack of inodes. It does not use the disk. Any goroutine.
func (h *Host) OutOfInodes() bool { return h.dir.Space.OutOfInodes() }

// SetFault adds faults to this node's condition, or removes them. Any goroutine.
func (h *Host) SetFault(faults health.Condition, present bool) {
	if own := &h.conditions.byNode[h.cfg.NodeID]; present {
		own.Or(uint32(faults))
	} else {
		own.And(^uint32(faults))
	}
}

// SetCondition records a peer's condition. Any goroutine.
func (h *Host) SetCondition(peer uint64, c health.Condition) {
	before := h.conditions.byNode[peer].Swap(uint32(c))
	if known := h.conditions.reported[peer].Swap(true); !known || before != uint32(c) {
		h.conditions.peerChanged.Store(true)
	}
}

// SetWaiting records whether a peer has long been waiting for its disk, which need not be a fault. Any goroutine.
func (h *Host) SetWaiting(peer uint64, waiting bool) {
	before := h.conditions.waiting[peer].Swap(waiting)
	if before != waiting {
		h.conditions.peerChanged.Store(true)
	}
}

// ReviewLeaderships wakes the sleeping leaders that a changed condition has made unfit, each in its turn. It is called at every tick, and
// never blocks.
func (h *Host) ReviewLeaderships() {
	c := &h.conditions
	if until := c.fullUntil.Load(); until != 0 && h.cfg.Clock.Mono() >= time.Duration(until) {
		c.fullUntil.CompareAndSwap(until, 0)
	}
	own := uint32(h.Condition(h.cfg.NodeID))
	before, peerChanged := c.reviewed.Swap(own), c.peerChanged.Swap(false)
	if health.Condition(own).Stalled() && !health.Condition(before).Stalled() {
		c.stalledAt.Store(int64(h.cfg.Clock.Mono()))
	}
	if own == 0 || own == before && !peerChanged {
		return
	}
	h.doOnShards(func(s *shard) {
		for _, g := range s.groups {
			if g.leadTerm != 0 && g.unfit() {
				g.presence.Review(s.lastTick)
			}
		}
	})
}

// LeadsAny reports whether this node is certain to lead some group. It waits for no shard: one that hangs loses its leases.
func (h *Host) LeadsAny() bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, g := range h.groups {
		if g != nil && (g.members.Load().Quorum() == 1 && g.ready.Load() || h.HoldsLease(g)) {
			return true
		}
	}
	return false
}
