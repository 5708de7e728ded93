package compaction

import (
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// Action is the next step of a partition's compaction.
type Action uint8

// Actions.
const (
	None    Action = iota
	Seal           // end the active segment, whose oldest message has waited long enough
	Compact        // seal, then run a pass
)

// Decide returns the next step at a time in µs. As in Kafka, only sealed segments make a pass due. offsetAt is
// partition.Replica.OffsetAtTime.
func Decide(policy metadata.Compaction, l partition.Layout, now uint64, offsetAt func(uint64) (uint64, error)) (Action, error) {
	if l.Image != nil {
		for _, r := range l.Image.Records {
			if r.Tombstone != 0 && expired(policy, r.Tombstone, now) {
				return Compact, nil
			}
		}
	}
	return decideByMessages(policy, l, now, offsetAt)
}

// OnlyTombstones reports whether a pass should leave the new messages alone, because they would not have made it due. Their tombstones
// would cause the next pass, and so on for as long as keys are deleted.
//
// Such a pass cannot free the previous image, which shares its segments with new messages. So at most two of those are left behind.
func OnlyTombstones(policy metadata.Compaction, l partition.Layout, now uint64, offsetAt func(uint64) (uint64, error)) (bool, error) {
	if l.Image == nil || 2*l.ControlBytes > 5*l.Image.Bytes {
		return false, nil
	}
	action, err := decideByMessages(policy, l, now, offsetAt)
	return action != Compact, err
}

func decideByMessages(policy metadata.Compaction, l partition.Layout, now uint64, offsetAt func(uint64) (uint64, error)) (Action, error) {
	// aged reports whether the message at an offset has reached an age.
	aged := func(offset, age uint64) (bool, error) {
		if offset >= l.Next || age > now {
			return false, nil
		}
		younger, err := offsetAt(now - age + 1)
		return younger > offset, err
	}
	boundary, dirty := cleanable(policy, l, now)
	clean := uint64(0)
	if l.Image != nil {
		clean, dirty = l.Image.Bytes, dirty+l.Image.Trimmed
	}
	if dirty > 0 && float64(dirty) >= policy.MinDirtyRatio*float64(dirty+clean) {
		return Compact, nil
	}
	if boundary > dirtyStart(l) {
		if overdue, err := aged(dirtyStart(l), policy.MaxLag); overdue || err != nil {
			return Compact, err
		}
	}
	if last := l.Segments[len(l.Segments)-1]; !last.Sealed && l.SealDelay.Over(min(policy.SegmentAge, policy.MaxLag)) {
		if old, err := aged(max(last.BaseOffset, l.Start), min(policy.SegmentAge, policy.MaxLag)); old || err != nil {
			return Seal, err
		}
	}
	return None, nil
}

// SealCut returns the request that ends the active segment, or nil if that is empty or has been sealed already. Sealing before a pass
// lets the pass free the previous image.
func SealCut(l partition.Layout) *partition.Cut {
	last := l.Segments[len(l.Segments)-1]
	if last.Sealed || last.FileBytes <= record.SegmentHeaderSize {
		return nil
	}
	return &partition.Cut{Kind: partition.SealSegment, Value: last.FirstIndex - 1}
}

// dirtyStart is the first offset that no pass has seen.
func dirtyStart(l partition.Layout) uint64 { return max(l.Start, l.Image.Boundary()) }

// cleanable returns the end and the size of the sealed segments whose messages are all committed and old enough, and belong to no
// open transaction.
func cleanable(policy metadata.Compaction, l partition.Layout, now uint64) (boundary, bytes uint64) {
	boundary = dirtyStart(l)
	for _, s := range l.Segments {
		// Without a lag the clock is not consulted: append times can be ahead of it.
		if !s.Sealed || s.NextOffset > l.Stable || policy.MinLag > 0 && (s.LastTimestamp > now || now-s.LastTimestamp < policy.MinLag) {
			break
		}
		boundary, bytes = s.NextOffset, bytes+uint64(s.DataBytes)
	}
	return boundary, bytes
}

// expired reports whether a tombstone that entered an image at a time may be deleted.
func expired(policy metadata.Compaction, cleaned, now uint64) bool {
	return now >= cleaned && now-cleaned >= policy.DeleteRetention
}
