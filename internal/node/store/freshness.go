package store

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// MaxStaleness bounds how far a replica can be behind when it serves state that changes: compacted messages and committed offsets.
// Without the bound, a replica that was paused or restarted would serve values whose tombstones have expired since.
const MaxStaleness = time.Second

// ErrNotCurrent means that the local replica cannot confirm that it is current. The primary may be able to serve the read.
var ErrNotCurrent = fmt.Errorf("the replica cannot confirm that it is current: %w", wire.ErrTransientNotAccepted)

// freshness is the outcome of the last attempts of a partition to catch up for a read.
type freshness struct {
	until    atomic.Int64  // Clock.Mono at which the last confirmation expires
	index    atomic.Uint64 // applied at that confirmation; a repair can take the replica back before it
	failedIn atomic.Uint64 // the term of the last attempt plus one, or 0 if that succeeded
}

// authoritative reports whether the replica has every acknowledged write without asking: it is the only one, or leads under a lease.
func (p *Partition) authoritative() bool { return p.Sole() || p.store.cfg.Host.HoldsLease(p.raft) }

// recent reports whether the replica was confirmed to be current at most MaxStaleness ago.
func (p *Partition) recent() bool {
	return p.store.cfg.Clock.Mono() < time.Duration(p.fresh.until.Load()) && p.raft.Status().Applied >= p.fresh.index.Load()
}

// catchUp is Sync for a client's read. After a failure it fails at once while the cause remains, so that a partition without a primary
// or a lagging replica delays one read, and not each.
func (p *Partition) catchUp(ctx context.Context) bool {
	if p.Sole() {
		return true
	}
	p.PrioritizeElection()
	f, st := &p.fresh, p.raft.Status()
	if f.failedIn.Load() == st.Term+1 && (st.Leader == 0 || st.Applied < p.readIndex.latest.Load()) {
		return false
	}
	began := p.store.cfg.Clock.Mono()
	if !p.Sync(ctx) {
		if ctx.Err() == nil {
			f.failedIn.Store(st.Term + 1)
		}
		return false
	}
	f.failedIn.Store(0)
	f.index.Store(p.raft.Status().Applied)
	f.until.Store(int64(began + MaxStaleness))
	return true
}

// currency is what a poll knows of its replica.
type currency uint8

const (
	unconfirmed       currency = iota // it has just failed to catch up
	recentlyConfirmed                 // it is behind by at most MaxStaleness
	upToDate                          // it has everything that was acknowledged before the poll
)

// checkCurrency has the replica catch up if the poll needs that. A poll that needs the primary has verified the leadership.
func (q *Poll) checkCurrency(ctx context.Context) currency {
	switch p, last := q.Part, q.Request.Strategy.Kind == wire.StrategyLast; {
	case !last && (q.needsPrimary() || p.authoritative()):
	case !last && p.recent():
		return recentlyConfirmed
	case !p.catchUp(ctx) && !q.MayBeEmpty():
		return unconfirmed
	}
	return upToDate
}

// readsImmutable reports whether any messages that the poll finds are right however far the replica is behind: they are committed, and
// no later write replaces them or moves the start of the read.
func (q *Poll) readsImmutable() bool {
	if kind := q.Request.Strategy.Kind; kind == wire.StrategyLast || kind == wire.StrategyNext {
		return false
	}
	return !q.Part.Compacted()
}
