package share

import "github.com/whippetmq/whippet/internal/base/scale"

// A key is hot while it has parked messages: those that the cursor has passed although the key had keyDepth messages in the index. A run of
// parked messages takes one place in the window, whatever its length and its keys. When a hot key has drained, which means that it has no
// indexed message left, the keys of parked messages are read again. That scan refills all hot keys that have reached its start.

// keyDepth limits the indexed messages of one key.
const keyDepth = 64

// park moves the cursor past a message without tracking it, if its key is or becomes hot.
func (w *window) park(offset, key uint64) bool {
	s, hot := w.keys.hot[key]
	if !hot {
		if w.keys.chains[key].length < uint64(scale.KeyDepth.Or(keyDepth)) {
			return false
		}
		s.From = offset
	}
	w.keys.setHot(key, Span{s.From, offset + 1})
	w.parked.set(Span{offset, offset + 1}, struct{}{})
	w.cursor = offset + 1
	return true
}

// mayUnpark lets only the lowest parked message into a full window. Any other could split a run, and without this exception a window
// that has nothing but runs would never shrink.
func (d *Dispatcher) mayUnpark(offset, key uint64) bool {
	length := d.keys.chains[key].length
	return length < uint64(scale.KeyDepth.Or(keyDepth)) && d.windowSpace() > 0 || length == 0 && offset == d.parked[0].From
}

// nextParked returns the offsets to scan for the next message of a drained key.
func (d *Dispatcher) nextParked() Span {
	for key := range d.keys.drained {
		if _, ok := d.parked.first(d.keys.hot[key]); !ok { // they were finished while they were parked, for example by a trim
			d.keys.setHot(key, Span{})
		}
	}
	next := Span{d.cursor, d.cursor}
	for key := range d.keys.drained {
		if r, _ := d.parked.first(d.keys.hot[key]); r.From < next.From && d.mayUnpark(r.From, key) {
			next.From = r.From
		}
	}
	return next
}

// unpark tracks those parked messages of a scan that are next for their key, as far as the limits allow.
func (d *Dispatcher) unpark(read Span, keys []Key) {
	if _, ok := d.parked.first(read); !ok {
		return
	}
	refilling := map[uint64]bool{}
	for key, s := range d.keys.hot {
		if _, earlier := d.parked.first(s.below(read.From)); !earlier && s.From < read.To {
			refilling[key] = true
		}
	}
	for _, k := range keys {
		one := Span{k.Offset, k.Offset + 1}
		if !k.Present || !refilling[k.Hash] || d.parked.count(one) == 0 {
			continue
		}
		if !d.mayUnpark(k.Offset, k.Hash) {
			d.keys.setHot(k.Hash, Span{k.Offset, d.keys.hot[k.Hash].To})
			delete(refilling, k.Hash)
			continue
		}
		d.parked.remove(one)
		d.keys.add(k.Offset, k.Hash)
		d.tracked++
		if r, _ := d.ranges.first(one); r.value.idle() {
			d.markReady(one)
		}
	}
	for key := range refilling {
		d.keys.setHot(key, Span{read.To, d.keys.hot[key].To})
	}
}
