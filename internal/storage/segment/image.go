package segment

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// Image is what the log must know of a partition's compacted or offloaded messages. The zero value means that there are none.
type Image struct {
	Generation uint64 // purge generation
	Boundary   uint64 // the image replaces all messages below this offset
	FirstIndex uint64 // of its oldest kept record
	LocalStart uint64 // the messages below this offset are in the object store, or deleted
}

// imageSince is the image of the applied state from an index on.
type imageSince struct {
	Image

	index     uint64
	abandoned bool // a snapshot was to replace it, or see AbandonPurged. A download can fail, so this does not apply to later images.
}

// images tracks which segments compaction or offloading has made obsolete, and which ones compaction needs although they have no other
// messages. Files are deleted and copied according to the image of a checkpoint: a power failure can lose a record that none covers, and a
// snapshot does not include it.
type images struct {
	history []imageSince // oldest first; only the first can be at or before the checkpoint
	lost    bool         // the loss of the oldest files was accepted
}

// at returns the image at an index.
func (m *images) at(index uint64) Image {
	for _, h := range slices.Backward(m.history) {
		if h.index <= index {
			return h.Image
		}
	}
	return Image{}
}

func (m *images) current() Image { return m.at(^uint64(0)) }

// prune forgets the images from before a checkpoint.
func (m *images) prune(checkpoint uint64) {
	for len(m.history) > 1 && m.history[1].index <= checkpoint {
		m.history = m.history[1:]
	}
}

// start returns the offset below which the messages of segments are not needed.
func (i Image) start() uint64 { return max(i.Boundary, i.LocalStart) }

// replaces reports whether all messages of a segment are below the start.
func (i Image) replaces(s *seg) bool {
	return i.start() != 0 && s.start.Generation == i.Generation && s.end.Offset <= i.start()
}

// pins reports whether a segment is at or after the first kept record of the image at a checkpoint, or of a later one.
func (m *images) pins(s *seg) bool {
	return slices.ContainsFunc(m.history, func(h imageSince) bool {
		return !h.abandoned && h.FirstIndex != 0 && h.Generation == s.start.Generation && s.end.Index >= h.FirstIndex
	})
}

// SetImage tells the log which image the applied state has from an index on. Owner.
func (l *Log) SetImage(index uint64, image Image) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if image != l.images.current() {
		l.images.history = append(l.images.history, imageSince{Image: image, index: index})
		l.images.prune(l.checkpointed)
	}
}

// AwaitsCheckpoint reports whether the image has changed since the last checkpoint, so that a new one would free segments. Owner.
func (l *Log) AwaitsCheckpoint() bool {
	n := len(l.images.history)
	return n > 0 && l.images.history[n-1].index > l.checkpointed
}

// AbandonPurged lets the segments of purged images go before a checkpoint covers the purge. Use it only if the disk has no space for that
// checkpoint: after a restart, the log cannot serve a snapshot until the purge is applied again. Owner.
func (l *Log) AbandonPurged() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.images.history {
		h := &l.images.history[i]
		h.abandoned = h.abandoned || h.Generation < l.readGen
	}
}

// obsolete reports whether a sealed segment before a checkpoint is part of no image, and has no messages that are served; l.mu is held.
func (l *Log) obsolete(s *seg, checkpoint uint64) bool {
	purged := s.start.Generation < l.readGen
	return !l.images.pins(s) && (purged || l.trimmed(s) || l.images.at(checkpoint).replaces(s) || s.end.Offset == s.start.Offset)
}

// checkImage returns a *record.CorruptionError if the oldest kept records are missing; l.mu is held.
func (l *Log) checkImage() error {
	first, image := l.segs[0], l.images.current()
	if image.FirstIndex == 0 || image.FirstIndex >= first.firstIndex() || l.images.lost {
		return nil
	}
	return &record.CorruptionError{File: first.path + logSuffix, Index: first.firstIndex(),
		Reason: fmt.Sprintf("the files before it are missing (compacted messages below offset %d)", image.Boundary)}
}
