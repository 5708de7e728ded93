package client

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/whippetmq/whippet/wire"
)

// replays lists the partitions in which a lane is retrying a write of unknown outcome. The partition's other lanes send nothing new under
// that identity meanwhile: a server remembers only its last 64 offset writes, for all consumers together, and cannot decide an older one.
// Before cluster version 15, its sends count among them.
type replays struct {
	count atomic.Int64 // len(open), for the lanes of a client that retries nothing

	mu   sync.Mutex // a lane's lock comes first
	open map[replayKey]*replay
}

type replayKey struct {
	ident     *identity
	partition laneKey // without a kind and a consumer
}

type replay struct {
	lanes int
	ended chan struct{}
}

func (r *replays) begin(key replayKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open == nil {
		r.open = map[replayKey]*replay{}
	}
	if r.open[key] == nil {
		r.open[key] = &replay{ended: make(chan struct{})}
		r.count.Add(1)
	}
	r.open[key].lanes++
}

func (r *replays) end(key replayKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	open := r.open[key]
	open.lanes--
	if open.lanes == 0 {
		close(open.ended)
		delete(r.open, key)
		r.count.Add(-1)
	}
}

// ended returns a channel that closes when no lane retries any more, or nil if none does.
func (r *replays) ended(key replayKey) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	open := r.open[key]
	if open == nil {
		return nil
	}
	return open.ended
}

func (ln *lane) replayKey(ident *identity) replayKey {
	key := replayKey{ident, ln.key}
	key.partition.kind = 0
	key.partition.consumer = wire.Consumer{}
	return key
}

// replaying returns the identity of the retry for which other lanes should wait, or nil. If the server still answers 57 after the write's
// deadline, it has forgotten that write, and waiting would only block them too.
func (k *laneCore) replaying() *identity {
	w := k.pending()
	if w == nil || w.isTold && errors.Is(w.last, wire.ErrTransientNotCommitted) {
		return nil
	}
	return w.ident
}

// publishReplay updates the lane's entry in the client's replays. It requires ln.mu.
func (ln *lane) publishReplay() {
	ident := ln.core.replaying()
	if ident == ln.replaying {
		return
	}
	if ln.replaying != nil {
		ln.c.replays.end(ln.replayKey(ln.replaying))
	}
	if ident != nil {
		ln.c.replays.begin(ln.replayKey(ident))
	}
	ln.replaying = ident
}

// otherReplays returns a channel that closes when the lane may send on a link, or nil if it may now. A lane that retries waits for no
// other, so two cannot block each other. It requires ln.mu.
func (ln *lane) otherReplays(l *link) <-chan struct{} {
	if l == nil || ln.replaying != nil || ln.c.replays.count.Load() == 0 {
		return nil
	}
	return ln.c.replays.ended(ln.replayKey(l.ident))
}
