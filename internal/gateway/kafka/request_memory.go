package kafka

import (
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/gateway"
)

// shortWait limits a long poll, a search by time or the wait for a grant on a connection that holds too much memory to wait.
const shortWait = 50 * time.Millisecond

// requestMemory is what the started requests of one connection hold of the requests account.
//
// Every producer needs that account, so a connection may hold it freely only while it makes progress. Before it waits for something that
// a client controls, such as a rebalance, a long poll or the reading of a response, it calls beginWait. Up to [gateway.SmallBody] then
// count as the connection's own buffers, and are not charged. More must fit into the [waitBudget], or else the wait has to end.
type requestMemory struct {
	account *memory.Account
	waits   *waitBudget
	user    func() uint32 // of the connection

	changed memory.Waiters // the reader

	// mu guards the fields below, which the reader, the writer and the timer of a slow write all change. It is taken before the lock of the
	// waitBudget. charged equals held, except that it is 0 while the connection waits with at most SmallBody.
	mu        sync.Mutex
	held      int64
	charged   int64 // to the account
	share     waitShare
	interrupt func() // ends the current wait, and must not block; nil = the connection does not wait
}

// fits reports whether the connection may hold n more bytes: a quarter of the account if it may pipeline, and always one request.
func (m *requestMemory) fits(n int64, pipelines bool) bool {
	return m.held == 0 || pipelines && m.held+n <= m.account.Size/4
}

// awaitTurn waits until a request of a size may be read. Until then it stays in the socket, where it holds nothing. It returns false if
// gone is closed first.
func (m *requestMemory) awaitTurn(size int64, pipelines bool, gone <-chan struct{}) bool {
	return m.changed.Wait(gone, func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.fits(size, pipelines) && (m.interrupt == nil || m.held == 0 || m.held+size <= gateway.SmallBody)
	})
}

// reserve charges a request that has been read. A small request on an idle connection never waits, so that metadata requests and
// heartbeats continue under load. It returns false if gone is closed first.
func (m *requestMemory) reserve(cost int64, pipelines bool, gone <-chan struct{}) bool {
	var idle bool
	fits := func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		if idle = m.held == 0; m.fits(cost, pipelines) {
			return true
		}
		m.interruptWait() // the request's body holds memory too
		return false
	}
	switch {
	case !m.changed.Wait(gone, fits):
		return false
	case idle && cost <= gateway.SmallBody:
		m.account.Add(cost)
	case !m.account.TakeWhenFree(cost, gone):
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held, m.charged = m.held+cost, m.charged+cost
	return true
}

// shrink lowers the cost of a request to what it retains, and returns the new cost. It must follow each reserve, once the request has
// been started: if the connection waits and now holds too much, it interrupts the wait.
func (m *requestMemory) shrink(cost, retained int64) int64 {
	retained = min(cost, retained)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.held -= cost - retained; !m.updateCharges() {
		m.interruptWait()
	}
	m.changed.Wake()
	return retained
}

// release returns the cost of a request.
func (m *requestMemory) release(cost int64) { m.shrink(cost, 0) }

// beginWait reports whether the connection may wait. If so, endWait must follow, and interrupt may be called until then.
func (m *requestMemory) beginWait(interrupt func()) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.interrupt = interrupt; !m.updateCharges() {
		m.interrupt = nil
	}
	m.changed.Wake()
	return m.interrupt != nil
}

// endWait has no effect on a connection that does not wait.
func (m *requestMemory) endWait() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.interrupt = nil
	m.updateCharges()
	m.changed.Wake()
}

// interruptWait requires m.mu.
func (m *requestMemory) interruptWait() {
	if m.interrupt != nil {
		m.interrupt()
		m.interrupt = nil
		m.updateCharges()
	}
}

// updateCharges brings the account and the wait budget in line with held. It reports false if the latter is too small, and requires m.mu.
func (m *requestMemory) updateCharges() bool {
	charge, share := m.held, waitShare{}
	switch {
	case m.interrupt == nil:
	case m.held <= gateway.SmallBody:
		charge = 0
	default:
		share = waitShare{m.user(), m.held}
	}
	if charge > m.charged {
		m.account.Add(charge - m.charged)
	} else if charge < m.charged {
		m.account.Give(m.charged - charge)
	}
	m.charged = charge
	if share != m.share && !m.waits.replace(m.share, share) {
		return false
	}
	m.share = share
	return true
}

// waitBudget divides memory among users: the part of the requests account that waiting connections may hold, or the fetches account.
type waitBudget struct {
	mu     sync.Mutex
	free   int64
	byUser map[uint32]int64
}

// waitShare is what one connection has of a waitBudget.
type waitShare struct {
	user  uint32
	bytes int64
}

// newWaitBudget takes less than half of the account. With half of it free, a request of any size is admitted ([memory.Fits]).
func newWaitBudget(account *memory.Account) *waitBudget {
	return &waitBudget{free: account.Size * 2 / 5, byUser: map[uint32]int64{}}
}

// replace exchanges a share for another, unless that is larger and does not fit. A user may hold three times as much as stays free, so
// the first can take three quarters of the budget, the second three quarters of the rest, and so on.
func (b *waitBudget) replace(old, next waitShare) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	growth := next.bytes - old.bytes
	if growth > 0 && b.byUser[next.user]+growth > 3*(b.free-growth) {
		return false
	}
	b.free -= growth
	b.add(old.user, -old.bytes)
	b.add(next.user, next.bytes)
	return true
}

func (b *waitBudget) add(user uint32, bytes int64) {
	if b.byUser[user] += bytes; b.byUser[user] == 0 {
		delete(b.byUser, user)
	}
}
