package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

// Why a partition's sealed segments cannot be uploaded.
var (
	ErrHasImage        = errors.New("the partition still has compacted messages: uploads begin when retention has deleted them")
	ErrManifestFull    = fmt.Errorf("the partition has %d objects: further segments stay local until retention deletes some", MaxObjects)
	ErrOpenTransaction = errors.New("an open transaction has messages in the next segment to upload")
)

// Tiers is a consistent view of where a partition's messages are.
type Tiers struct {
	Manifest *Manifest // never nil
	Start    uint64    // the log start
	Ends
	// Local are the segments from the local start on. The last one has the next message to be committed.
	Local []segment.Info

	compacted bool
}

// Tiers may be called from any goroutine. It fails with ErrClosed while the log is being replaced or purged.
func (p *Replica) Tiers() (Tiers, error) {
	for {
		log, generation, m := p.log.Load(), p.generation.Load(), p.manifest.Load()
		if log == nil {
			return Tiers{}, ErrClosed
		}
		t := Tiers{Manifest: m.orEmpty(generation), Start: p.keep.Load(), Ends: p.Ends()}
		t.Local = p.segmentsFrom(log, generation, t.LocalStart(), 0)
		t.compacted = p.image.Load() != nil // after the log, which deletes the segments that an image replaces only later
		switch {
		case p.manifest.Load() != m, p.keep.Load() != t.Start: // segments may have been deleted meanwhile
		case len(t.Local) == 0, p.log.Load() != log, p.generation.Load() != generation:
			return Tiers{}, ErrClosed
		default:
			return t, nil
		}
	}
}

// LocalStart returns the first offset that is read from disk.
func (t Tiers) LocalStart() uint64 { return max(t.Start, t.Manifest.LocalStart) }

// UploadedEnd returns the first offset that has not been uploaded.
func (t Tiers) UploadedEnd() uint64 { return max(t.Start, t.Manifest.End()) }

// Floor returns the position below which no object is needed.
func (t Tiers) Floor() tier.Floor {
	return tier.Floor{Generation: t.Manifest.Generation, Epoch: t.Manifest.Epoch, Start: t.Start}
}

// Missing returns the offset up to which local files are missing, or 0 if none is.
func (t Tiers) Missing() uint64 {
	if first := t.Local[0].BaseOffset; first > t.LocalStart() && !t.compacted {
		return first
	}
	return 0
}

// Pending returns the sealed segments that have not been uploaded.
func (t Tiers) Pending() []segment.Info {
	return slices.DeleteFunc(slices.Clone(t.Local), func(s segment.Info) bool { return !s.Sealed || s.NextOffset <= t.UploadedEnd() })
}

// NextUpload returns the segment that continues the manifest, nil if none is ready, or the reason why none can be uploaded. applied
// must have been read before t: until its last entry is applied, a sealed segment can still be truncated.
func (t Tiers) NextUpload(applied uint64) (*segment.Info, error) {
	switch s := &t.Local[segmentOf(t.Local, t.UploadedEnd())]; {
	case t.compacted:
		return nil, ErrHasImage
	case s.BaseOffset > t.UploadedEnd():
		return nil, fmt.Errorf("the files with offsets %d to %d are missing: restore them, or delete the records before offset %d",
			t.UploadedEnd(), s.BaseOffset-1, s.BaseOffset)
	case !s.Sealed, s.NextOffset <= t.UploadedEnd(), s.LastIndex > applied:
		return nil, nil
	case len(t.Manifest.Objects) >= MaxObjects:
		return nil, ErrManifestFull
	case t.Stable < min(s.NextOffset, t.Next):
		return nil, ErrOpenTransaction
	default:
		return s, nil
	}
}

// Offloadable returns the oldest uploaded segments that exceed the local limits. expired is the newest append time that may be offloaded.
// As in Kafka, a segment exceeds the size limit only if the newer ones reach the limit without it.
func (t Tiers) Offloadable(expired, limit uint64) []segment.Info {
	var newer uint64
	for _, s := range t.Local {
		newer += uint64(s.DataBytes)
	}
	for i, s := range t.Local {
		newer -= uint64(s.DataBytes)
		if old := s.LastTimestamp != 0 && s.LastTimestamp <= expired; !s.Sealed || s.NextOffset > t.Manifest.End() || !old && newer < limit {
			return t.Local[:i]
		}
	}
	return t.Local
}

// SealedEnd returns the offset after the n oldest sealed segments of both tiers, or after all if there are fewer.
func (t Tiers) SealedEnd(n int) uint64 {
	objects, pending := t.Manifest.Objects, t.Pending()
	switch n = min(n, len(objects)+len(pending)); {
	case n == 0:
		return 0
	case n <= len(objects):
		return objects[n-1].Next
	}
	return pending[n-len(objects)-1].NextOffset
}
