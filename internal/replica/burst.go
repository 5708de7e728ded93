package replica

import (
	"slices"
	"sync"
)

// Burst lets a shard take inline requests that have arrived together in one round, so that each log gets one write. Between Begin and End
// they enter their inboxes without running the shards. A shard that runs for another reason still takes them.
//
// End may run concurrently with TrySubmitInline. The zero value is ready to use.
type Burst struct {
	mu     sync.Mutex
	open   bool
	shards []*shard // belongs to End once open is false
}

// Begin must not be called before the previous End has returned.
func (b *Burst) Begin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.open = true
}

// TrySubmitInline is [Group.TrySubmitInline], except that an open burst defers the shard's round. b may be nil.
func (b *Burst) TrySubmitInline(g *Group, r Request) error {
	if deferred, err := b.tryDefer(g, r); deferred {
		return err
	}
	return g.TrySubmitInline(r)
}

// tryDefer reports false if the burst is not open.
func (b *Burst) tryDefer(g *Group, r Request) (bool, error) {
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
	if !slices.Contains(b.shards, g.shard) {
		b.shards = append(b.shards, g.shard)
	}
	_, err := g.shard.inbox.put(waitLimit{}, g, r, false)
	return true, err
}

// End runs the shards that are idle, under the conditions of [Group.TrySubmitInline].
func (b *Burst) End() {
	b.mu.Lock()
	b.open = false
	b.mu.Unlock()
	for _, s := range b.shards {
		if s.inbox.urge() {
			s.runInline()
		}
	}
	b.shards = b.shards[:0]
}
