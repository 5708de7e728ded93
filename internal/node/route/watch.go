package route

import (
	"context"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

const (
	// WatchTimeout is how long a primary holds a watch. It bounds what a node that has gone leaves behind.
	WatchTimeout = 30 * time.Second
	// WatchRetry delays the notification of a failed watch, which would otherwise make its waiters spin.
	WatchRetry = 50 * time.Millisecond
)

// remoteWatch is a partition's one call of cluster.CodeWatch, whose body is the readable end u64.
type remoteWatch struct {
	mu      sync.Mutex
	pending *watchCall // nil = none
}

type watchCall struct {
	node, next uint64
	notify     func()
}

// Watch has notify called, on any goroutine, when a partition without a local replica may no longer end at next: after new messages, a
// purge, a change of the primary, a failure or a timeout. Calls for the same offset share one request and the first call's notify.
//
// The primary compares the offset when the request arrives, so no message is missed, wherever the partition has moved since the read.
func (p *Partition) Watch(next uint64, notify func()) {
	w := &p.watch
	w.mu.Lock()
	if w.pending != nil && w.pending.next == next {
		w.mu.Unlock()
		return
	}
	dest := p.r.Locate(p, ReadyLeader, new(Cursor)) // under the mutex, so that leaderChanged sees the call or precedes this
	c := &watchCall{dest.Node, next, notify}
	w.pending = c
	w.mu.Unlock()
	failed := func() { time.AfterFunc(WatchRetry, func() { w.complete(c) }) }
	if dest.Kind != Remote {
		failed()
		return
	}
	req := p.r.clientRequest(p, store.Origin{}, cluster.CodeWatch, 0, le.AppendUint64(nil, next))
	req.Wait = store.ReadWait
	p.r.cfg.Peers.Call(dest.Node, req, func(reply *cluster.Reply, err error) {
		if statusOf(reply, err) == 0 {
			w.complete(c)
		} else {
			failed()
		}
	})
}

// Watching reports whether a watch for an offset is pending, which means that the partition is not known to have grown.
func (p *Partition) Watching(next uint64) bool {
	p.watch.mu.Lock()
	defer p.watch.mu.Unlock()
	return p.watch.pending != nil && p.watch.pending.next == next
}

// complete notifies also for a call that has been superseded: its waiters saw another end than those of the pending one.
func (w *remoteWatch) complete(c *watchCall) {
	w.mu.Lock()
	if w.pending == c {
		w.pending = nil
	}
	w.mu.Unlock()
	c.notify()
}

// leaderChanged ends a watch on a node that has been replaced, and may never answer.
func (w *remoteWatch) leaderChanged(leader uint64) {
	w.mu.Lock()
	c := w.pending
	w.mu.Unlock()
	if c != nil && c.node != leader {
		w.complete(c)
	}
}

// Parker holds the watch of another node, without a goroutine, until the end has passed or WatchTimeout is over. Then it calls done. It
// returns false if it cannot take the watch.
type Parker func(end store.End, done func()) bool

// HandleWatches sets the Parker. It must be called before the router serves.
func (r *Router) HandleWatches(park Parker) { r.park = park }

// WatchHandler is a Handler that may return nil, and pass its reply to answer later. It occupies no request slot meanwhile.
type WatchHandler func(ctx context.Context, req *cluster.Request, answer func(*cluster.Reply)) *cluster.Reply

// HandleQueueWatches sets the handler of cluster.CodeWatchQueue. It must be called before the router serves.
func (r *Router) HandleQueueWatches(h WatchHandler) { r.serveQueueWatch = h }

func (r *Router) serveWatch(ctx context.Context, req *cluster.Request, answer func(*cluster.Reply)) *cluster.Reply {
	c, rejected := r.ledConsumer(ctx, req, wire.Consumer{})
	switch {
	case rejected != nil:
		return rejected
	case len(req.Body) != 8:
		return invalidRequest()
	case !r.park(c.EndAt(le.Uint64(req.Body)), func() { answer(&cluster.Reply{}) }):
		return rejection(c.Part, wire.ErrTransientNotAccepted)
	}
	return nil
}
