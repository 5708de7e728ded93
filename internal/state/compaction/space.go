package compaction

import "github.com/whippetmq/whippet/internal/state/partition"

// A pass that is due only to low disk space must be able to free minGain bytes, and one part in minGainShare of what it reads. This bounds
// the write amplification and the number of segments.
const (
	minGain      = 16 << 10
	minGainShare = 16
)

// spaceUsage divides the bytes that a partition has on disk.
type spaceUsage struct {
	image    uint64
	messages uint64 // that no pass has seen
	obsolete uint64 // earlier images, trimmed kept records and other control records
}

func measureSpace(l partition.Layout) (u spaceUsage) {
	for _, s := range l.Segments {
		u.messages += uint64(s.DataBytes)
	}
	if l.Image != nil {
		u.image = l.Image.Bytes
		u.obsolete = max(l.Image.Trimmed, l.ControlBytes-min(l.ControlBytes, u.image))
	}
	return u
}

// safeHeadroom returns the free space below which a pass must not wait for the dirty ratio. That is the pass's reservation if every message
// survives, plus twice what it could free, so that it still fits if the partition grows before it starts.
func (u spaceUsage) safeHeadroom() uint64 {
	return addMargin(u.image+u.messages) + 2*(u.messages+u.obsolete)
}

// justifiesPass reports whether some bytes that might be freed are worth a pass when disk space is low.
func (u spaceUsage) justifiesPass(bytes uint64) bool {
	return bytes >= max(minGain, (u.image+u.messages)/minGainShare)
}

// addMargin adds space for the messages that arrive during a pass.
func addMargin(bytes uint64) uint64 { return bytes + bytes/4 }

// TombstonePassHeadroom returns the free space that a pass with Config.OnlyTombstones requires. It frees nothing and makes the current
// image obsolete, and a full pass must still fit safely afterwards.
func TombstonePassHeadroom(l partition.Layout) uint64 {
	u := measureSpace(l)
	u.obsolete += u.image
	return u.image + u.safeHeadroom()
}
