package partition

import (
	"errors"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

// ErrTierGap is the error of a read of offsets that are neither offloaded nor in this replica's files.
var ErrTierGap = errors.New("partition: the oldest local segments are missing")

// markTierGap keeps a local view from skipping lost files. The log start of a partition with objects does not rise with such a loss, so a
// consumer would take the gap for compaction, and a backup for retention of everything before it.
func (p *Replica) markTierGap(s readState) {
	if m := s.manifest; m.End() > 0 && s.view.Missing == nil && s.view.Start > max(m.LocalStart, p.keep.Load()) {
		s.view.Missing = ErrTierGap
	}
}

// Offloaded returns the objects that serve the offsets below the local start. It may be called from any goroutine.
func (p *Replica) Offloaded() tier.Log { return p.offloaded(p.manifest.Load()) }

func (p *Replica) offloaded(m *Manifest) tier.Log {
	if m == nil {
		return tier.Log{}
	}
	objects := m.Objects[:m.Find(m.LocalStart)]
	return tier.Log{Cache: p.cfg.Remote, Group: p.cfg.Group, Generation: m.Generation, Epoch: m.Epoch, Objects: objects}
}

// offsetAtTime returns the first offset in either tier that was appended at or after a time, or end. Like reader.OffsetAtTime, it skips
// timestamps beyond the horizon if a later message is older than that time.
func (p *Replica) offsetAtTime(s readState, at, end uint64) (uint64, error) {
	remote, horizon := p.offloaded(s.manifest), p.horizon()
	o, found := objectAtTime(remote.Objects, at, horizon)
	if !found || at <= horizon && o.LastTime > horizon {
		if offset, err := p.localOffsetAtTime(s, at, end); !found || err != nil || offset > remote.End() {
			return offset, err
		}
	}
	block, err := remote.BlockAtTime(o, at)
	if err != nil {
		return 0, err
	}
	if start := p.keep.Load(); block.Next <= start {
		return start, nil
	}
	for from := block.Base; ; from = s.view.End { // the cache may have split the block since
		if err := remote.View(s.view, from, 1, 0); err != nil {
			return 0, err
		}
		if offset, found, err := s.reader.OffsetAtTime(localReads, s.view, at, horizon); found || err != nil || s.view.End >= block.Next {
			return offset, err
		}
	}
}

// objectAtTime returns the object with the first message that was appended at or after a time.
func objectAtTime(objects []tier.Object, at, horizon uint64) (match tier.Object, found bool) {
	for _, o := range objects {
		if !found || o.FirstTime < at {
			match, found = o, o.LastTime >= at
		}
		if found && (match.LastTime <= horizon || at > horizon) {
			break
		}
	}
	return match, found
}

// abortsInView is Aborts for a range within the current view. An object's footer has the aborts that the partition has forgotten.
func (p *Replica) abortsInView(s readState, from, to uint64) (aborts []txn.Abort, err error) {
	if !s.view.Remote {
		return p.Aborts(from, to)
	}
	for _, a := range s.view.Aborts {
		if a.FirstOffset < to && a.MarkerOffset >= from {
			aborts = append(aborts, a)
		}
	}
	return aborts, nil
}
