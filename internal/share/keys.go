package share

// keyIndex links the unfinished messages of each key in ascending order. Keys are hashes: a collision only orders more messages.
type keyIndex struct {
	links  map[uint64]keyLink // by offset
	newest map[uint64]uint64  // offset by key
	peak   int                // the most links since the maps were allocated; maps do not shrink
}

// keyLink has the neighbours of a message, or noEnd.
type keyLink struct{ key, previous, next uint64 }

const (
	// keyBytes is the approximate memory of one message in both maps.
	keyBytes = 112
	// keptKeys is the size up to which an empty index keeps its maps.
	keptKeys = 2048
)

// add appends a message to its key.
func (k *keyIndex) add(offset, key uint64) {
	if k.links == nil {
		k.links, k.newest = map[uint64]keyLink{}, map[uint64]uint64{}
	}
	link := keyLink{key, noEnd, noEnd}
	if previous, ok := k.newest[key]; ok {
		link.previous = previous
		k.links[previous] = keyLink{key, k.links[previous].previous, offset}
	}
	k.links[offset], k.newest[key] = link, offset
	k.peak = max(k.peak, len(k.links))
}

// blocked reports whether an earlier message has the same key.
func (k *keyIndex) blocked(offset uint64) bool {
	link, ok := k.links[offset]
	return ok && link.previous != noEnd
}

// remove deletes a message, and returns the one that this unblocks.
func (k *keyIndex) remove(offset uint64) (unblocked uint64, ok bool) {
	link, ok := k.links[offset]
	if !ok {
		return 0, false
	}
	delete(k.links, offset)
	if link.previous != noEnd {
		k.links[link.previous] = keyLink{link.key, k.links[link.previous].previous, link.next}
	}
	switch {
	case link.next != noEnd:
		k.links[link.next] = keyLink{link.key, link.previous, k.links[link.next].next}
		return link.next, link.previous == noEnd
	case link.previous != noEnd:
		k.newest[link.key] = link.previous
	case len(k.links) == 0 && k.peak > keptKeys:
		*k = keyIndex{}
	default:
		delete(k.newest, link.key)
	}
	return 0, false
}
