package client

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/whippetmq/whippet/wire"
)

// resends lists the partitions in which a lane is retrying a write of unknown outcome. The partition's other lanes send nothing new under
// that identity meanwhile: a server remembers only its last 64 offset writes, for all consumers together, and cannot decide an older one.
// Before cluster version 15, its sends count among them.
type resends struct {
	count atomic.Int64 // len(open), for the lanes of a client that retries nothing

	mu   sync.Mutex // a lane's lock comes first
	open map[resendKey]*resend
}

type resendKey struct {
	ident     *identity
	partition laneKey // without a kind and a consumer
}

type resend struct {
	lanes int
	ended chan struct{}
}

func (r *resends) begin(key resendKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open == nil {
		r.open = map[resendKey]*resend{}
	}
	if r.open[key] == nil {
		r.open[key] = &resend{ended: make(chan struct{})}
		r.count.Add(1)
	}
	r.open[key].lanes++
}

func (r *resends) end(key resendKey) {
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
func (r *resends) ended(key resendKey) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	open := r.open[key]
	if open == nil {
		return nil
	}
	return open.ended
}

func (ln *lane) resendKey(ident *identity) resendKey {
	key := resendKey{ident, ln.key}
	key.partition.kind = 0
	key.partition.consumer = wire.Consumer{}
	return key
}

// resending returns the identity of the retry for which other lanes should wait, or nil. If the server still answers 57 after the write's
// deadline, it has forgotten that write, and waiting would only block them too.
func (k *laneCore) resending() *identity {
	w := k.pending()
	if w == nil || w.isTold && errors.Is(w.last, wire.ErrTransientNotCommitted) {
		return nil
	}
	return w.ident
}

// publishResend updates the lane's entry in the client's resends. It requires ln.mu.
func (ln *lane) publishResend() {
	ident := ln.core.resending()
	if ident == ln.resending {
		return
	}
	if ln.resending != nil {
		ln.c.resends.end(ln.resendKey(ln.resending))
	}
	if ident != nil {
		ln.c.resends.begin(ln.resendKey(ident))
	}
	ln.resending = ident
}

// otherResends returns a channel that closes when the lane may send on a link, or nil if it may now. A lane that retries waits for no
// other, so two cannot block each other. It requires ln.mu.
func (ln *lane) otherResends(l *link) <-chan struct{} {
	if l == nil || ln.resending != nil || ln.c.resends.count.Load() == 0 {
		return nil
	}
	return ln.c.resends.ended(ln.resendKey(l.ident))
}
