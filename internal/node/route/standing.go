package route

import (
	"context"
	"sync/atomic"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
)

// catalogAge remembers that this node was cut off. The end of that state proves nothing: it also ends if the other voters fail.
type catalogAge struct {
	outdated atomic.Bool // see cluster.Standing.Outdated
	syncing  atomic.Bool // a goroutine is catching up
}

// Standing returns how this node relates to its cluster.
func (r *Router) Standing() cluster.Standing {
	s := r.cfg.Peers.Standing(r.metadata())
	s.Leaving = r.sends.closed(r.now)
	s.Outdated = r.catalog.outdated.Load()
	return s
}

// ReviewStanding keeps [cluster.Standing.Outdated] current. It must be called periodically, and does not block.
func (r *Router) ReviewStanding() {
	switch s := r.Standing(); {
	case s.CutOff():
		r.catalog.outdated.Store(true)
	case s.Outdated && r.catalog.syncing.CompareAndSwap(false, true):
		r.tasks.Run(r.syncCatalog)
	}
}

func (r *Router) syncCatalog(ctx context.Context) {
	defer r.catalog.syncing.Store(false)
	ctx, cancel := context.WithTimeout(ctx, store.ReadWait)
	defer cancel()
	if r.cfg.Store.SyncMetadata(ctx) {
		r.catalog.outdated.Store(false)
	}
}
