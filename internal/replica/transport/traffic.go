package transport

import (
	"sync/atomic"
	"time"
)

// traffic is what moves on the two links between this node and a peer. Times count from Transport.epoch; 0 = never.
type traffic struct {
	received   atomic.Uint64 // bytes of large frames, and of appends that delay control frames
	dataAt     atomic.Int64  // when the last of them arrived
	entriesAt  atomic.Int64  // the same, for raft messages only
	controlAt  atomic.Int64  // when the last control frame arrived
	writeSince atomic.Int64  // when the current write began
}

// noteData records that n bytes of a frame have arrived.
func (f *traffic) noteData(now int64, kind frameKind, n int) {
	f.received.Add(uint64(n))
	f.dataAt.Store(now)
	if kind == frameRaft {
		f.entriesAt.Store(now)
	}
}

// controlOverdue reports whether no control frame has arrived for a quarter of the timeout.
func (f *traffic) controlOverdue(now int64, timeout time.Duration) bool {
	return now-f.controlAt.Load() >= int64(timeout/4)
}

// congested reports whether control frames from the peer, and to it, have waited behind data for a quarter of the timeout. A peer that
// sends nothing is not congested but silent.
func (f *traffic) congested(now int64, timeout time.Duration) (from, to bool) {
	within := func(at *atomic.Int64, d time.Duration) bool {
		t := at.Load()
		return t != 0 && now-t < int64(d)
	}
	from = within(&f.dataAt, timeout/4) && !within(&f.controlAt, timeout/4)
	to = f.writeSince.Load() != 0 && !within(&f.writeSince, timeout/4) && (within(&f.controlAt, timeout) || within(&f.dataAt, timeout))
	return from, to
}

func (t *Transport) now() int64 { return int64(time.Since(t.epoch)) + 1 }

// Congested implements replica.Congestion.
func (t *Transport) Congested(node uint64) (from, to bool) {
	if p := t.peer(node); p != nil {
		return p.traffic.congested(t.now(), t.cfg.SilentTimeout)
	}
	return false, false
}

// Backlogged implements replica.Congestion.
func (t *Transport) Backlogged(node uint64) bool {
	p := t.peer(node)
	if p == nil {
		return false
	}
	now, at := t.now(), p.traffic.entriesAt.Load()
	return at != 0 && now-at < int64(t.cfg.SilentTimeout/4) && p.traffic.controlOverdue(now, t.cfg.SilentTimeout)
}

// Received grows while a large frame of a node arrives, or a long run of small appends (replica.Controls): nothing after it can be here
// yet, so the node's silence means nothing.
func (t *Transport) Received(node uint64) uint64 {
	if p := t.peer(node); p != nil {
		return p.traffic.received.Load()
	}
	return 0
}
