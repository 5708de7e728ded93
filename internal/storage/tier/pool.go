package tier

import (
	"container/list"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/memory"
)

const (
	// maxProtection is how long a demanded entry cannot be evicted, unless it is read.
	maxProtection = 5 * time.Second
	// readGrace is how long the protection lasts after a read. One request may read a block twice, and a consumer polls it in slices.
	readGrace = 50 * time.Millisecond
	// idleTime is how long an entry or a stream can be unused before it counts as abandoned.
	idleTime = 10 * time.Second
	// A pool above modestSize drops a block spentTime after its reader has passed it. One long read would otherwise fill the account, and
	// take that memory from the page cache.
	modestSize = 64 << 20
	spentTime  = 500 * time.Millisecond
	// entryOverhead estimates the memory of an entry without its content.
	entryOverhead = 1 << 10
)

// part is the footer of an object, or one of its blocks.
type part struct {
	name   Name
	object Object
	Block  // of a footer, only Pos and Size
}

type partKey struct {
	name      Name
	pos, size int64
}

func (p *part) key() partKey { return partKey{p.name, p.Pos, p.Size} }

func (p *part) isFooter() bool { return p.Pos == p.object.footerPos() }

// content is the result of a load. It has a footer, a block or an error.
type content struct {
	footer *Footer
	layout []Block // the footer's blocks, some of which may have been split; it is replaced, never changed
	block  *blockSource
	err    error
}

// entry is a part that is queued, loading, loaded or has failed. Cache.mu guards all but part and pending, which are immutable.
type entry struct {
	part
	content

	pending *Pending
	read    bool  // a view has begun in it
	charged int64 // bytes of the pool; 0 while it is queued

	demandedAt     time.Time // when a reader began to wait; zero for read-ahead
	filledAt       time.Time
	usedAt         time.Time
	protectedUntil time.Time

	list  *list.List // nil until the load has ended, and after the eviction
	place *list.Element
}

func (e *entry) loaded() bool { return e.footer != nil || e.block != nil }

// cost returns the memory of the loaded entry.
func (e *entry) cost() int64 {
	if e.isFooter() {
		return entryOverhead + 2*e.Size // decoded
	}
	return entryOverhead + e.Size
}

// moveTo makes the entry the last of a list, or with nil removes it from its list.
func (e *entry) moveTo(l *list.List) {
	if e.list == l && l != nil {
		l.MoveToBack(e.place)
		return
	}
	if e.list != nil {
		e.list.Remove(e.place)
	}
	if e.list = l; l != nil {
		e.place = l.PushBack(e)
	}
}

// pool is a set of entries within a memory limit. It decides what is evicted, and has no clock, lock or I/O.
type pool struct {
	account     *memory.Account
	limit, used int64
	protection  time.Duration // at most maxProtection
	entries     map[partKey]*entry
	queue       fairQueue
	// Entries whose load has ended, least recently used first. spent has the failures, and the blocks that their reader has passed.
	active, spent list.List
	// interrupted is called before a block is evicted that its reader has not passed. It is nil in the pool of footers.
	interrupted func(*entry)
}

func (p *pool) init(account *memory.Account, limit int64) {
	p.account, p.limit, p.entries, p.queue.waiting = account, limit, map[partKey]*entry{}, map[group.ID][]*entry{}
}

// find returns an entry in any state, or nil. It forgets an old failure.
func (p *pool) find(k partKey, now time.Time) *entry {
	e := p.entries[k]
	if e != nil && e.err != nil && now.Sub(e.filledAt) >= FailureTime {
		p.remove(e)
		return nil
	}
	return e
}

func (p *pool) insert(of part) *entry {
	e := &entry{part: of, pending: &Pending{make(chan struct{})}}
	p.entries[of.key()] = e
	return e
}

// remove drops an entry that is not loading. Reads in progress keep its content until they return.
func (p *pool) remove(e *entry) {
	delete(p.entries, e.key())
	e.moveTo(nil)
	e.content = content{} // a stream may still refer to the entry
	p.charge(e, 0)
}

func (p *pool) charge(e *entry, bytes int64) {
	p.used += bytes - e.charged
	p.account.Add(bytes - e.charged)
	e.charged = bytes
}

// reserve evicts entries until e fits, and reports whether it does. A demanded entry of any size fits into an empty pool.
func (p *pool) reserve(e *entry, now time.Time) bool {
	p.dropSpent(now)
	demanded := !e.demandedAt.IsZero()
	for p.used+e.cost() > p.limit && (p.used > 0 || !demanded) {
		victim := p.findUnneeded(now)
		if victim == nil && demanded {
			victim = p.findUnprotected(now)
		}
		if victim == nil {
			return false
		}
		if victim.read && victim.list == &p.active {
			p.interrupted(victim)
		}
		p.remove(victim)
	}
	p.charge(e, e.cost())
	return true
}

func (p *pool) dropSpent(now time.Time) {
	for p.used > modestSize {
		e := firstUnprotected(&p.spent, now)
		if e == nil || now.Sub(e.usedAt) < spentTime {
			return
		}
		p.remove(e)
	}
}

// findUnneeded returns an entry that no reader is expected to use, or nil. Read-ahead may evict only those. An idle entry may belong to a
// slow reader, so it goes after a spent one, unless a second reader may be about to need that.
func (p *pool) findUnneeded(now time.Time) *entry {
	spent := firstUnprotected(&p.spent, now)
	if spent != nil && now.Sub(spent.usedAt) >= spentTime {
		return spent
	}
	if oldest := p.active.Front(); oldest != nil && now.Sub(oldest.Value.(*entry).usedAt) >= idleTime {
		return oldest.Value.(*entry)
	}
	return spent
}

// findUnprotected prefers the block that was read last. Readers take turns, so the least recently used one is needed next, and evicting
// it would make every read a miss.
func (p *pool) findUnprotected(now time.Time) *entry {
	for at := p.active.Back(); at != nil && p.interrupted != nil; at = at.Prev() {
		if e := at.Value.(*entry); e.read && !now.Before(e.protectedUntil) {
			return e
		}
	}
	return firstUnprotected(&p.active, now)
}

func firstUnprotected(l *list.List, now time.Time) *entry {
	for at := l.Front(); at != nil; at = at.Next() {
		if e := at.Value.(*entry); !now.Before(e.protectedUntil) {
			return e
		}
	}
	return nil
}

// fill stores the result of a load.
func (p *pool) fill(e *entry, result content, now time.Time) {
	unasked := now.Sub(e.usedAt)
	e.content, e.filledAt, e.usedAt = result, now, now
	if e.err != nil {
		p.charge(e, entryOverhead)
		e.protectedUntil = now.Add(FailureTime)
		e.moveTo(&p.spent)
		return
	}
	if e.moveTo(&p.active); !e.demandedAt.IsZero() {
		// The protection counts from the last request. Otherwise each reader that gave up in the queue would delay the others until they
		// gave up too. One that still waits is woken now.
		e.protectedUntil = now.Add(max(p.protection-unasked, p.protection/10))
	}
}

// touch records a read of a loaded entry.
func (p *pool) touch(e *entry, now time.Time) {
	e.moveTo(&p.active)
	if e.usedAt = now; now.Sub(e.filledAt) < p.protection {
		e.protectedUntil = now.Add(readGrace)
	}
}

// release records that a reader has passed an entry, which may have been evicted.
func (p *pool) release(e *entry, now time.Time) {
	if e.loaded() {
		e.usedAt, e.protectedUntil = now, time.Time{}
		e.moveTo(&p.spent)
	}
}

// fairQueue is a queue of entries in which partitions take turns.
type fairQueue struct {
	waiting map[group.ID][]*entry
	turns   []group.ID
	len     int
}

func (q *fairQueue) push(e *entry) {
	id := e.name.Group
	if q.waiting[id] == nil {
		q.turns = append(q.turns, id)
	}
	q.waiting[id], q.len = append(q.waiting[id], e), q.len+1
}

func (q *fairQueue) peek() *entry { return q.waiting[q.turns[0]][0] }

func (q *fairQueue) pop() *entry {
	e, id := q.peek(), q.turns[0]
	q.waiting[id], q.turns, q.len = q.waiting[id][1:], q.turns[1:], q.len-1
	if len(q.waiting[id]) > 0 {
		q.turns = append(q.turns, id)
	} else {
		delete(q.waiting, id)
	}
	return e
}
