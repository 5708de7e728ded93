package model

import "slices"

// Disposal is how a node gives up messages.
type Disposal string

// The kinds of disposal.
const (
	Deleted   Disposal = "deleted the replica with"
	Truncated Disposal = "truncated the log at"
	SetAside  Disposal = "moved away the log with"
)

// discard is a file operation that takes the last copy of some offsets.
type discard struct {
	node      string
	how       Disposal
	partition Partition
	offsets   []uint64
	at        Time
}

// Discard records that a node is giving up offsets of a partition that no other disk has in readable form.
func (h *History) Discard(node string, how Disposal, p Partition, offsets []uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	corrupt := h.damage[p][node] == Corrupt
	verified := how == Deleted && (h.corruptAtRest[p] && h.faults[p] == 1 || h.damagedBeforeVerification(node, p))
	for other, d := range h.damage[p] {
		// Corruption may be unnoticed. A replica that was replaced need not know what became of its successor, and one with a corrupt tail
		// leaves it to the recovery election to find the longest log.
		if other != node && !verified && (d == Corrupt || how == Deleted || how == Truncated && corrupt) {
			h.forfeit(p, offsets)
			return
		}
	}
	if how == Truncated && corrupt && h.tornWrites[node] { // it cannot tell corruption from a torn write
		h.forfeit(p, offsets)
		return
	}
	h.discards = append(h.discards, discard{node, how, p, offsets, h.now()})
}

// Verified records that a node's replica was demoted by a move that began at a time, and has therefore verified the other copies since.
// The time is 0 if there was no such move.
func (h *History) Verified(node string, p Partition, since Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.verified[replica{node, p}] = since
}

// damagedBeforeVerification reports whether all damage to a partition is older than the verification that allowed the removal of a
// node's replica. A lost replica may have been declared dead, and then nothing was verified.
func (h *History) damagedBeforeVerification(node string, p Partition) bool {
	since := h.verified[replica{node, p}]
	return since != 0 && h.lastDamage[p] < since && h.damage[p][node] != Lost
}

// forfeit adds offsets to what the damage to a partition has destroyed.
func (h *History) forfeit(p Partition, offsets []uint64) {
	if h.forfeited[p] == nil {
		h.forfeited[p] = map[uint64]bool{}
	}
	for _, offset := range offsets {
		h.forfeited[p][offset] = true
	}
}

// checkDiscard checks that no committed message was among the offsets. Corruption does not excuse giving up the intact messages beside it.
func (c *checker) checkDiscard(d discard) {
	for _, e := range c.logs[d.partition] {
		if e.stored.To >= d.at || !slices.Contains(d.offsets, e.at) || c.mayBeCleanedUp(e, Read{Span: Span{d.at, d.at}}) {
			continue
		}
		if !c.mayDiscard(d, e) {
			c.report(LastCopy, d.at, "%v: %s %s the last copy of %v, committed at offset %d by %v", d.partition, d.node, d.how, e, e.at, e.stored.To)
			return
		}
	}
}

// mayDiscard reports whether a message may have been lost or deleted before its last copy was given up.
func (h *History) mayDiscard(d discard, e *entry) bool {
	return slices.ContainsFunc(h.excuses, func(x excuse) bool {
		takesIt := x.deliberate || x.permanent && x.partition == Metadata || e.stored.To >= x.settled && !h.survived(e, x)
		return takesIt && x.applies(d.partition, forever, Span{e.stored.From, d.at})
	})
}
