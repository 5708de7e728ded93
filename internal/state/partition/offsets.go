package partition

import (
	"cmp"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/wire"
)

// external is the kind of a group that is managed elsewhere. Its offset may be any number, and does not hold back retention.
const external = wire.ConsumerExternalGroup

func validKind(k wire.ConsumerKind) bool { return k >= wire.ConsumerSingle && k <= external }

// DefaultOffsetKeys is how many keys of one kind a partition stores by default (partition.consumer_offsets_max).
const DefaultOffsetKeys = 4096

type offsetKey struct {
	kind wire.ConsumerKind
	key  uint32
}

func (a offsetKey) compare(b offsetKey) int {
	if c := cmp.Compare(a.kind, b.kind); c != 0 {
		return c
	}
	return cmp.Compare(a.key, b.key)
}

// storedOffset is the committed offset of a consumer, and when it was written last: an entry time, 0 = not known yet.
type storedOffset struct {
	offset, touched uint64
	name            string // of a single consumer or external group that has one: its key is a hash of it
	copied          bool   // a mirror has stored it, and may replace it
}

// next is the offset that the consumer reads next: 0 for wire.OffsetBeforeFirst.
func (s storedOffset) next() uint64 { return s.offset + 1 }

// offsetTable holds the committed offsets. The shard's goroutine is its only writer; it reads without the lock, everybody
// else with it.
type offsetTable struct {
	mu     sync.RWMutex
	stored map[offsetKey]storedOffset // guarded by mu for readers of other goroutines; nil until the first store

	// Shard goroutine only.
	counts  [external + 1]int32 // keys by kind
	undated bool                // some come from a checkpoint that did not say when they were written
}

// get may be called from any goroutine.
func (t *offsetTable) get(k offsetKey) (uint64, bool) {
	t.mu.RLock()
	o, ok := t.stored[k]
	t.mu.RUnlock()
	return o.offset, ok
}

// nameOf may be called from any goroutine.
func (t *offsetTable) nameOf(k offsetKey) string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.stored[k].name
}

// keysOf are the consumers of a kind with a stored offset, in no order, from any goroutine.
func (t *offsetTable) keysOf(kind wire.ConsumerKind) (keys []uint32) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for k := range t.stored {
		if k.kind == kind {
			keys = append(keys, k.key)
		}
	}
	return keys
}

// count is the number of keys of a kind; shard goroutine only.
func (t *offsetTable) count(kind wire.ConsumerKind) int { return int(t.counts[kind]) }

// store keeps the name that is known when none is given.
func (t *offsetTable) store(k offsetKey, o storedOffset) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stored == nil {
		t.stored = make(map[offsetKey]storedOffset)
	}
	old, ok := t.stored[k]
	if !ok {
		t.counts[k.kind]++
	}
	o.name = cmp.Or(o.name, old.name)
	t.stored[k] = o
}

func (t *offsetTable) remove(k offsetKey) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.stored[k]; !ok {
		return false
	}
	delete(t.stored, k)
	t.counts[k.kind]--
	return true
}

// reset replaces the content.
func (t *offsetTable) reset(stored map[offsetKey]storedOffset) {
	clear(t.counts[:])
	t.undated = false
	for k, s := range stored {
		t.counts[k.kind]++
		t.undated = t.undated || s.touched == 0
	}
	t.mu.Lock()
	t.stored = stored
	t.mu.Unlock()
}

// date has offsets of which nobody knows when they were written count as written at a time.
func (t *offsetTable) date(at uint64) {
	if !t.undated {
		return
	}
	t.undated = false
	t.mu.Lock()
	defer t.mu.Unlock()
	for k, s := range t.stored {
		if s.touched == 0 {
			s.touched = at
			t.stored[k] = s
		}
	}
}

// keys lists all keys in order; shard goroutine only.
func (t *offsetTable) keys() []offsetKey {
	if len(t.stored) == 0 {
		return nil
	}
	ks := make([]offsetKey, 0, len(t.stored))
	for k := range t.stored {
		ks = append(ks, k)
	}
	slices.SortFunc(ks, offsetKey.compare)
	return ks
}
