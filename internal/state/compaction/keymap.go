package compaction

import "github.com/zeebo/xxh3"

// slotBytes is the memory of one slot of a keyMap.
const slotBytes = 16 + 4

// keyMap maps the hashes of keys to the position of their newest message. It has a fixed size and uses linear probing.
type keyMap struct {
	hashes    []xxh3.Uint128
	positions []uint32 // plus one; 0 = the slot is free
	free      int      // keys that still fit
}

// newKeyMap returns a map for up to keys keys that takes at most limit bytes.
func newKeyMap(keys, limit uint64) *keyMap {
	slots := max(2, min(keys+keys/4+2, limit/slotBytes))
	m := &keyMap{hashes: make([]xxh3.Uint128, slots), positions: make([]uint32, slots)}
	m.reset()
	return m
}

func (m *keyMap) reset() {
	clear(m.positions)
	m.free = m.capacity()
}

func (m *keyMap) capacity() int { return len(m.positions) - len(m.positions)/6 - 1 }

// load returns the used share of the capacity. It is never 0.
func (m *keyMap) load() float64 {
	return max(0.5, float64(m.capacity()-m.free)) / float64(m.capacity())
}

// find returns the slot of a hash, or the free slot in which it belongs.
func (m *keyMap) find(h xxh3.Uint128) int {
	i := int(h.Lo % uint64(len(m.hashes)))
	for m.positions[i] != 0 && m.hashes[i] != h {
		if i++; i == len(m.hashes) {
			i = 0
		}
	}
	return i
}

func (m *keyMap) has(h xxh3.Uint128) bool { return m.positions[m.find(h)] != 0 }

// put stores a position. It returns the one that it replaces or -1, and false if the key is new and the map is full.
func (m *keyMap) put(h xxh3.Uint128, position uint32) (previous int64, ok bool) {
	i := m.find(h)
	if previous = int64(m.positions[i]) - 1; previous < 0 {
		if m.free == 0 {
			return -1, false
		}
		m.free--
	}
	m.hashes[i], m.positions[i] = h, position+1
	return previous, true
}

// bitset has one bit per message.
type bitset []uint64

func newBitset(n uint64) bitset { return make(bitset, (n+63)/64) }

func (b bitset) has(i uint64) bool { return b[i/64]&(1<<(i%64)) != 0 }

// add sets a bit, and returns 1 if it was not set before.
func (b bitset) add(i uint64) (added uint64) {
	added = ^b[i/64] >> (i % 64) & 1
	b[i/64] |= 1 << (i % 64)
	return added
}
