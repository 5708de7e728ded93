package store

import (
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
)

// requireGap keeps a sole replica that has just become ready from reusing the offsets that a power failure may have taken from its log.
func (p *Partition) requireGap() {
	if !p.raft.Truncated() {
		return
	}
	s, cat := p.store, p.store.Catalog()
	t, _, exists := p.find(cat)
	if !exists || !cat.Supports(metadata.Transactions) { // older nodes cannot read a gap
		p.raft.ClearTruncated()
		return
	}
	err := p.machine.RequireGap(len(t.Groups()) > 0, func(first, count uint64) {
		if p.raft.ClearTruncated(); count > 0 {
			s.startLog.Log(s.cfg.Logger.Info, "skipped offsets that may have been used before a power failure",
				p.Labels("first", first, "count", count)...)
		}
	})
	if err != nil {
		s.startLog.Log(s.cfg.Logger.Warn, "cannot estimate the offsets lost in a power failure", p.Labels("error", err)...)
	}
}

// writeDueGap must precede a move, because only this replica knows of the gap. It does not block.
func (p *Partition) writeDueGap() {
	if p.machine.GapDue() {
		_ = p.raft.TrySubmit(new(partition.Gap)) // after an error the gap stays due
	}
}
