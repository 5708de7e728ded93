package partition

import (
	"slices"
	"sort"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/storage/tier"
)

const (
	// MaxObjects bounds a manifest, and so a checkpoint, at 8 MiB. Further segments stay local.
	MaxObjects = 128 << 10
	// listedObjects is how many of the oldest objects a retention check looks at singly.
	listedObjects = 256
)

// Manifest lists a partition's segments in the object store. It is immutable. A partition has one from its first upload until a purge.
//
// Every offset from the log start on is in Objects, in the local log, or in both. A partition never has both objects and an image.
type Manifest struct {
	Generation uint64 // of purges
	Epoch      uint32 // counts the resets within a generation
	// LocalStart is the offset below which messages are only in the store. It is at a segment boundary, and may be below the log start.
	LocalStart uint64
	Objects    []tier.Object // contiguous; the first has the log start
	Keys       []tier.KeyUse // in the order of their first use

	Bytes          uint64 // the size of Objects
	DataBytes      uint64 // of their batches
	OffloadedBytes uint64 // of the batches below LocalStart
}

// Manifest returns the applied manifest, or nil. It may be called from any goroutine.
func (p *Replica) Manifest() *Manifest { return p.manifest.Load() }

// End returns the offset after the last object, or 0 if there is none. m may be nil.
func (m *Manifest) End() uint64 {
	if m == nil || len(m.Objects) == 0 {
		return 0
	}
	return m.Objects[len(m.Objects)-1].Next
}

// Offloaded returns LocalStart. m may be nil.
func (m *Manifest) Offloaded() uint64 {
	if m == nil {
		return 0
	}
	return m.LocalStart
}

// Find returns the position of the first object that ends after an offset, or the number of objects.
func (m *Manifest) Find(offset uint64) int {
	return sort.Search(len(m.Objects), func(i int) bool { return m.Objects[i].Next > offset })
}

// Name returns the name of an object of the partition with a group id.
func (m *Manifest) Name(id group.ID, o tier.Object) tier.Name {
	return tier.Name{Group: id, Generation: m.Generation, Epoch: m.Epoch, Base: o.Base, Next: o.Next, Sum: o.Sum}
}

// orEmpty returns m if it belongs to a generation, and otherwise the manifest with which that begins.
func (m *Manifest) orEmpty(generation uint64) *Manifest {
	if m == nil || m.Generation != generation {
		return &Manifest{Generation: generation}
	}
	return m
}

// count adds an object to the totals, or with a sign of -1 subtracts it.
func (m *Manifest) count(o tier.Object, sign int64) {
	m.Bytes += uint64(sign * int64(o.Size))
	m.DataBytes += uint64(sign * int64(o.DataBytes))
	if o.Next <= m.LocalStart {
		m.OffloadedBytes += uint64(sign * int64(o.DataBytes))
	}
}

// with returns the manifest with an object that continues it, has the log start of an empty one, or replaces one that is still local.
// For any other it returns nil. Only the newest version of a manifest may be extended, since they share their memory.
func (m *Manifest) with(o tier.Object, keys []record.KeyID, start uint64) *Manifest {
	next, n := *m, len(m.Objects)
	switch at := m.Find(o.Base); {
	case o.Next <= start, o.Base < m.LocalStart:
		return nil
	case n == 0 && o.Base <= start, n > 0 && n < MaxObjects && o.Base == m.End():
		next.Objects = append(m.Objects, o)
	case at < n && m.Objects[at].Base == o.Base && m.Objects[at].Next == o.Next:
		next.count(m.Objects[at], -1)
		next.Objects = slices.Clone(m.Objects)
		next.Objects[at] = o
	default:
		return nil
	}
	next.count(o, 1)
	next.Keys = tier.AddKeyUses(slices.Clone(m.Keys), keys, o.Next)
	return &next
}

// giveUp returns the manifest with a placeholder in place of the offloaded object that has its offsets, or nil if there is none.
func (m *Manifest) giveUp(placeholder tier.Object) *Manifest {
	at := m.Find(placeholder.Base)
	if at >= m.Find(m.LocalStart) || m.Objects[at].Base != placeholder.Base || m.Objects[at].Next != placeholder.Next {
		return nil
	}
	next := *m
	next.count(m.Objects[at], -1)
	next.count(placeholder, 1)
	next.Objects = slices.Clone(m.Objects)
	next.Objects[at] = placeholder
	return &next
}

// offload returns the manifest with the local start after the last object that ends at or below an offset, or nil if it would not rise.
func (m *Manifest) offload(below uint64) *Manifest {
	from, to := m.Find(m.LocalStart), m.Find(below)
	if to <= from {
		return nil
	}
	next := *m
	for _, o := range m.Objects[from:to] {
		next.LocalStart, next.OffloadedBytes = o.Next, next.OffloadedBytes+uint64(o.DataBytes)
	}
	return &next
}

// trim returns the manifest without the objects that are entirely below the log start. m may be nil.
func (m *Manifest) trim(start uint64) *Manifest {
	if m == nil || m.Find(start) == 0 {
		return m
	}
	next, n := *m, m.Find(start)
	for _, o := range m.Objects[:n] {
		next.count(o, -1)
	}
	if next.Objects = m.Objects[n:]; n >= len(next.Objects) {
		next.Objects = append([]tier.Object(nil), next.Objects...) // releases the array
	}
	next.Keys = slices.DeleteFunc(slices.Clone(m.Keys), func(k tier.KeyUse) bool { return k.Next <= start })
	return &next
}

// segments describes the objects as sealed segments, which is how retention treats them. Those after the first listedObjects are merged
// into one.
func (m *Manifest) segments() []segment.Info { return m.segmentsUpTo(listedObjects) }

func (m *Manifest) segmentsUpTo(listed int) (segs []segment.Info) {
	rest := int64(m.DataBytes)
	for i, o := range m.Objects {
		s := segment.Info{BaseOffset: o.Base, NextOffset: o.Next, LastTimestamp: o.LastTime, DataBytes: int64(o.DataBytes), Sealed: true}
		if i == listed {
			s.NextOffset, s.LastTimestamp, s.DataBytes = m.End(), m.Objects[len(m.Objects)-1].LastTime, rest
			return append(segs, s)
		}
		segs, rest = append(segs, s), rest-s.DataBytes
	}
	return segs
}

// sizes is segments for the size limits. It omits the oldest objects that are below an offset or have expired, since they would count if
// they were merged with others. The merged segment covers no offsets, so a limit that falls within it deletes none of its objects.
func (m *Manifest) sizes(below, expired, horizon uint64) []segment.Info {
	for _, o := range m.Objects[m.Find(below):] {
		if o.LastTime != 0 && o.LastTime <= expired {
			below = o.Next
		} else if o.LastTime <= horizon { // otherwise it expires with its successor: see redate
			break
		}
	}
	segs := m.trim(below).segments()
	if len(segs) > listedObjects {
		segs[listedObjects].NextOffset = segs[listedObjects].BaseOffset
	}
	return segs
}
