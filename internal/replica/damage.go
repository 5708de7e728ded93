package replica

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/storage/segment"
)

// Damage is a segment of this node that is corrupt or unreadable, and has not been repaired.
type Damage struct {
	Group GroupID
	File  string
	// Offset and NextOffset enclose the affected messages. They are equal if there is none, or if the file could not be inspected.
	Offset, NextOffset uint64
	NoCopy             bool // no source has the data, so a retry is unlikely to help
}

// damageTable has the outcomes of all repairs of a node, whoever found the corruption.
type damageTable struct {
	repaired atomic.Uint64 // ranges and index files

	mu     sync.Mutex
	byFile map[string]Damage
}

// record replaces what is known of a segment. A nil error means that it is intact.
func (t *damageTable) record(id GroupID, file string, left []segment.CorruptRange, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		delete(t.byFile, file)
		return
	}
	d := Damage{Group: id, File: file, NoCopy: errors.Is(err, ErrNoCopy)}
	if len(left) > 0 {
		d.Offset, d.NextOffset = left[0].Offset, left[len(left)-1].NextOffset
	}
	if t.byFile == nil {
		t.byFile = map[string]Damage{}
	}
	t.byFile[file] = d
}

// forget drops what is known of a group whose files have been replaced.
func (t *damageTable) forget(id GroupID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byFile, func(_ string, d Damage) bool { return d.Group == id })
}

// Damage lists the damaged segments of the running groups, ordered by file. It does no I/O. Any goroutine.
func (h *Host) Damage() []Damage {
	t := &h.damage
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byFile, func(file string, d Damage) bool {
		g := h.Group(d.Group)
		return g == nil || !g.Log().HasSegment(file)
	})
	return slices.SortedFunc(maps.Values(t.byFile), func(a, b Damage) int { return cmp.Compare(a.File, b.File) })
}

// Repaired counts the corrupt ranges and index files that this node has repaired since it started.
func (h *Host) Repaired() uint64 { return h.damage.repaired.Load() }

// needsFreshSegment reports whether the leader of the metadata or a coordinator should seal a segment that is corrupt everywhere.
// The state in memory is complete, and the checkpoint that follows the seal replaces the segment.
func (g *Group) needsFreshSegment() bool {
	if !g.stateOnly() {
		return false
	}
	t := &g.host.damage
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.byFile) == 0 {
		return false
	}
	segments := g.log.Segments()
	return t.byFile[segments[len(segments)-1].File].NoCopy
}
