package share

import (
	"cmp"
	"slices"
)

// Pending describes the messages that wait for their delivery time.
type Pending struct {
	Count uint64
	// Next is the earliest of their times, by the wall clock; 0 = unknown, or there are none.
	Next uint64
}

// pending also returns how many of the messages are not among the delayed ones of the window.
func (d *Dispatcher) pending() (p Pending, outsideWindow uint64) {
	if d.cfg.Timetable {
		d.refreshTimes()
		next := uint64(noEnd)
		for _, b := range d.timetable.blocks {
			n, at := b.pending(d.wall)
			p.Count += n
			next = min(next, at)
		}
		if p.Count > 0 {
			p.Next = next
		}
	}
	outsideWindow = p.Count
	for _, r := range d.ranges {
		if !r.value.scheduled() {
			continue
		}
		var members uint64
		if d.cfg.Timetable {
			members = d.timetable.count(r.Span)
		}
		outsideWindow -= min(outsideWindow, members)
		p.Count += r.Len() - members
	}
	return p, outsideWindow
}

// Pending describes the messages that wait for their delivery time.
func (d *Dispatcher) Pending() Pending {
	p, _ := d.pending()
	return p
}

// FirstRetry returns the time until the first delay of a released message ends.
func (d *Dispatcher) FirstRetry() (in uint64, ok bool) {
	first := uint64(noEnd)
	for _, r := range d.ranges {
		if r.value.Due != 0 && r.value.Token == 0 && !r.value.scheduled() {
			first = min(first, r.value.Due)
		}
	}
	return first - min(first, d.now), first != noEnd
}

// Overdue returns the earliest time of a shed message that is due, or 0.
func (d *Dispatcher) Overdue() uint64 {
	if d.timetable.size == 0 || !d.cfg.sheds() {
		return 0
	}
	d.refreshTimes()
	at := min(d.releaseAt, d.readAt)
	if at > d.wall {
		return 0
	}
	return at
}

// FirstUnscheduled returns the lowest unfinished offset of a span, apart from the scheduled messages and those that wait for an earlier
// one with their key. Only its header can tell whether the message is due.
func (d *Dispatcher) FirstUnscheduled(in Span) (offset uint64, ok bool) {
	for s, state := range d.ranges.within(in.below(d.end)) {
		if state.scheduled() {
			continue
		}
		if !state.idle() {
			return s.From, true
		}
		ready, ok := d.ready.first(s)
		if ok {
			return ready.From, true
		}
		untracked := Span{max(s.From, d.cursor), s.To}
		if !d.cfg.sheds() && untracked.Len() > 0 {
			return untracked.From, true
		}
		for gap := range d.timetable.gaps(untracked) {
			return gap.From, true
		}
	}
	return 0, false
}

// dueTime returns the time of a member that is not due, or 0. Without an entry, it is an upper bound.
func (d *Dispatcher) dueTime(offset uint64) uint64 {
	_, b := d.timetable.firstRun(Span{offset, offset + 1})
	if b == nil {
		return 0
	}
	at := cmp.Or(b.entry(b.search(offset)).due(), b.Latest)
	if at <= d.wall {
		return 0
	}
	return at
}

// Blocked counts the due messages of an ordered queue that wait for a scheduled one with their key, and returns the latest time of
// those. Parked messages have lost their keys, so it counts all within the span of a hot key.
func (d *Dispatcher) Blocked() (n, until uint64) {
	if !d.cfg.Timetable || d.timetable.size == 0 {
		return 0, 0
	}
	var parked offsetSet
	for key, chain := range d.keys.chains {
		var later uint64 // due messages after the current one
		var blocked uint64
		hot := d.keys.hot[key]
		for offset := chain.newest; offset != noEnd; offset = d.keys.links[offset].previous {
			at := d.dueTime(offset)
			if at == 0 {
				later++
			} else if later > 0 || d.parkedDue(hot) > 0 {
				blocked = later
				until = max(until, at)
				parked.set(hot, struct{}{})
			}
		}
		n += blocked
	}
	for _, r := range parked {
		n += d.parkedDue(r.Span)
	}
	return n, until
}

// parkedDue counts the parked messages in s that are not members.
func (d *Dispatcher) parkedDue(in Span) (n uint64) {
	for s := range d.parked.within(in) {
		n += s.Len() - d.timetable.count(s)
	}
	return n
}

// Slot is the position of a member in the order of delivery times.
type Slot struct{ Due, Offset uint64 }

// Compare orders slots.
func (s Slot) Compare(other Slot) int {
	return cmp.Or(cmp.Compare(s.Due, other.Due), cmp.Compare(s.Offset, other.Offset))
}

// blocksPerVisit limits the work of one call of List or Search, during which the dispatcher serves nobody else.
const blocksPerVisit = 64

// visit returns the next blocks from an offset on, and the offset after them or noEnd.
func (d *Dispatcher) visit(from uint64) (blocks []*block, next uint64) {
	d.refreshTimes()
	blocks = d.timetable.blocksIn(Span{from, noEnd})
	if len(blocks) <= blocksPerVisit {
		return blocks, noEnd
	}
	return blocks[:blocksPerVisit], blocks[blocksPerVisit].first
}

// Listing collects the first members at or after a slot that are not due. It ignores those without an entry.
type Listing struct {
	From  Slot
	Limit int

	Slots []Slot // ascending
	next  uint64
}

// List continues a listing, and reports whether it is complete.
func (d *Dispatcher) List(l *Listing) (complete bool) {
	var blocks []*block
	blocks, l.next = d.visit(l.next)
	for _, b := range blocks {
		last := Slot{noEnd, noEnd}
		if len(l.Slots) == l.Limit {
			last = l.Slots[l.Limit-1]
		}
		if b.Earliest > last.Due || b.Latest < l.From.Due {
			continue
		}
		for i, e := range b.entries {
			s := Slot{e.due(), b.offset(i)}
			if s.Due > d.wall && s.Compare(l.From) >= 0 && s.Compare(last) < 0 {
				l.Slots = append(l.Slots, s)
			}
		}
		slices.SortFunc(l.Slots, Slot.Compare)
		l.Slots = l.Slots[:min(len(l.Slots), l.Limit)]
	}
	return l.next == noEnd
}

// KeySearch collects the members that may have a key. It ignores those without an entry.
type KeySearch struct {
	Hash uint64

	Offsets []uint64 // ascending
	next    uint64
}

// Search continues a search, and reports whether it is complete.
func (d *Dispatcher) Search(k *KeySearch) (complete bool) {
	var blocks []*block
	blocks, k.next = d.visit(k.next)
	for _, b := range blocks {
		for i, e := range b.entries {
			if e != 0 && e.mayHaveKey(k.Hash) {
				k.Offsets = append(k.Offsets, b.offset(i))
			}
		}
	}
	return k.next == noEnd
}
