package replica

import (
	"context"
	"slices"
	"sync"
)

// Burst lets shards take requests that have arrived together in one round, so that each log gets one write and each follower one message.
// Between Begin and End its requests enter their inboxes without waking the shards. A shard that runs for another reason still takes them.
//
// One goroutine calls Begin and TrySubmit. End may run concurrently with TrySubmit. The zero value is ready to use.
type Burst struct {
	mu     sync.Mutex
	open   bool
	shards []deferredShard // only End reads it once open is false
}

// deferredShard is a shard that has not been woken for a request.
type deferredShard struct {
	shard  *shard
	inline bool
}

// Begin must not be called before the previous End has returned.
func (b *Burst) Begin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.open = true
}

// TrySubmit is [Group.TrySubmit], or with inline [Group.TrySubmitInline], except that the shard's turn is deferred until End. A nil Burst
// defers nothing.
func (b *Burst) TrySubmit(g *Group, r Request, inline bool) error {
	if deferred, err := b.tryDefer(g, r, inline); deferred {
		return err
	}
	if inline {
		return g.TrySubmitInline(r)
	}
	return g.TrySubmit(r)
}

// tryDefer reports false if the burst is not open.
func (b *Burst) tryDefer(g *Group, r Request, inline bool) (bool, error) {
	if b == nil {
		return false, nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.open {
		return false, nil
	}
	if err := g.admissible(r); err != nil {
		return true, err
	}
	if d := (deferredShard{g.shard, inline}); !slices.Contains(b.shards, d) {
		b.shards = append(b.shards, d)
	}
	var never context.Context // nil = do not wait
	_, err := g.shard.inbox.put(never, g, r, false)
	return true, err
}

// End wakes the shards. It runs the idle ones that have inline requests, under the conditions of [Group.TrySubmitInline].
func (b *Burst) End() {
	b.mu.Lock()
	b.open = false
	b.mu.Unlock()
	for _, d := range b.shards { // these first, because an inline run waits for the disk
		if !d.inline && d.shard.inbox.urge() {
			d.shard.inbox.signal()
		}
	}
	for _, d := range b.shards {
		if d.inline && d.shard.inbox.urge() {
			d.shard.runInline()
		}
	}
	b.shards = b.shards[:0]
}
