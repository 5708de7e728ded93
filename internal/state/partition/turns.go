package partition

import (
	"sync"

	"github.com/whippetmq/whippet/wire"
)

// turns keep the members of consumer groups apart on the partition's primary: one member's operations have ended before another's
// begin. Without that a poll that was let in just before the partition went to another member could hand out the same messages, and an
// offset could be stored over the new owner's.
//
// They are not replicated. Whoever begins to lead knows nothing of what the primary before it served.
type turns struct {
	mu     sync.Mutex
	since  uint64           // metadata position when this node began to lead, see CaughtUp
	before uint64           // offset up to which another may have served until then
	last   map[uint32]*Turn // by group
}

// Turn is what a member of a consumer group does on a partition from the moment that it owns it.
type Turn struct {
	of      *turns
	member  wire.U128
	running int
	known   bool   // what it has is known: it was served here, or is through
	next    uint64 // offset behind the last message that was served
}

func (t *turns) reset(position, next uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since, t.before, t.last = position, next, nil
}

// CaughtUp says that the metadata here has all that was committed when this node began to lead. It may have lacked members then, whom
// the primary before has served; Drained must not be asked before.
func (p *Replica) CaughtUp() {
	p.turns.mu.Lock()
	defer p.turns.mu.Unlock()
	p.turns.since = p.cfg.Position()
}

// Begin begins an operation of a group's member. allowed asks whether the partition is the member's: what it says holds until the
// operation ends. Nil = it is not, or the member before has not ended.
func (p *Replica) Begin(group uint32, member wire.U128, allowed func() bool) *Turn {
	t := &p.turns
	t.mu.Lock()
	defer t.mu.Unlock()
	last := t.last[group]
	if last != nil && last.member != member && last.running > 0 || !allowed() {
		return nil
	}
	if last == nil || last.member != member {
		if t.last == nil {
			t.last = map[uint32]*Turn{}
		}
		last = &Turn{of: t, member: member}
		t.last[group] = last
	}
	last.running++
	return last
}

// forgotten reports whether an operation began before this node began to lead, and has waited since. Nobody waits for it any more, and
// the partition may have had another owner meanwhile.
func (t *Turn) forgotten(group uint32) bool {
	if t == nil {
		return false
	}
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	return t.of.last[group] != t
}

// End ends an operation, which may be of nobody's (nil). next is the offset behind the last message that it served, 0 = it served none.
func (t *Turn) End(next uint64) {
	if t == nil {
		return
	}
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	t.running--
	if next > 0 {
		t.known, t.next = true, max(t.next, next)
	}
}

// Leave ends an operation by which a member says that it is through with the partition: what it was served and has not committed is for
// the next one. False = another operation of it is under way, and may serve more.
func (t *Turn) Leave() bool {
	if t == nil {
		return true
	}
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	if t.running--; t.running > 0 {
		return false
	}
	t.known, t.next = true, 0
	return true
}

// Drained reports whether a member that may not poll any more is through with the partition: what it was served is committed. One that
// joined before this node led may have been served all that there was, as long as nothing was served to the group here: a poll that failed
// or found nothing says nothing about what the primary before this one has served.
func (p *Replica) Drained(group uint32, member wire.U128, joined uint64) bool {
	t := &p.turns
	t.mu.Lock()
	defer t.mu.Unlock()
	var served uint64
	switch last := t.last[group]; {
	case last != nil && last.running > 0:
		return false
	case last != nil && last.member != member: // it has had its turn since this node leads, and this member was not heard of
	case last != nil && last.known:
		served = last.next
	case joined <= t.since:
		served = t.before
	}
	stored, ok := p.Offset(wire.ConsumerGroup, group)
	return served == 0 || ok && stored+1 >= min(served, p.Ends().Readable) // a purge takes back what was served
}
