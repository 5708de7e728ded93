package broker

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
)

// maxRoutedLoadWait bounds the wait of a poll for the object store if its client routes. Such a client abandons a read after five seconds,
// and a later auto-commit would skip messages that it never got.
const maxRoutedLoadWait = 4 * time.Second

// AwaitLoads is [store.AwaitLoads] with the node's timeout. It is for a gateway whose requests share a Conn, and whose polls therefore
// return [store.ErrLoading] instead of waiting.
func (b *Broker) AwaitLoads(ctx context.Context, read func() error) error {
	return store.AwaitLoads(ctx, b.cfg.Store.TierReadTimeout(), read)
}

// resumeLoaded is resume, repeated while the messages are being loaded from the object store.
func (p *poll) resumeLoaded() (later bool, err error) {
	limit := p.c.b.cfg.Store.TierReadTimeout()
	if p.c.extended.Load() {
		limit = min(limit, maxRoutedLoadWait)
	}
	err = store.AwaitLoads(p.c.ctx, limit, func() error {
		later, err = p.resume(p.c.ctx)
		return err
	})
	return later, err
}

// detachLoading continues a poll on a goroutine of its own. In the partition's queue it would delay commits and reads of recent messages.
func (p *poll) detachLoading(finish pollFinisher) {
	run := func() {
		later, err := p.resumeLoaded()
		p.conclude(finish, later, err)
	}
	if !p.c.b.spawn(func() { p.c.Detached.guarded(run) }) {
		p.conclude(finish, false, store.ErrStoreUnavailable)
	}
}
