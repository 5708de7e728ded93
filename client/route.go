package client

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Bounds and times of the router.
const (
	maxLookups    = 16
	lookupTimeout = 2 * time.Second
	// suspectAfter is how long a write may be unanswered before its route is looked
	// up: longer than a healthy commit, shorter than an election.
	suspectAfter = time.Second
)

// routeKey names a partition. Streams and topics are numeric where they are known,
// and created tells a topic from an earlier one with the same numbers.
type routeKey struct {
	stream, topic wire.Identifier
	created       uint64
	partition     uint32
}

// spelling is how a request refers to a topic: by names, by ids, or by one of each.
type spelling struct{ stream, topic wire.Identifier }

// routeTable is an LRU cache of routes. An evicted route serves its current users until they are idle, so that every request makes progress
// however small the table is.
type routeTable struct {
	r  *router
	mu sync.Mutex
	m  map[routeKey]*route
	ll list.List
}

// get finds or makes a route. stream and topic are the spelling to ask with.
func (t *routeTable) get(key routeKey, stream, topic wire.Identifier) *route {
	t.mu.Lock()
	defer t.mu.Unlock()
	if rt := t.m[key]; rt != nil {
		t.ll.MoveToFront(rt.elem)
		if rt.stream != stream || rt.topic != topic {
			rt.respelled.Store(true)
		}
		return rt
	}
	rt := &route{r: t.r, key: key, stream: stream, topic: topic, changed: make(chan struct{})}
	// The topic may have been made a moment ago, by this client: a node must have
	// applied that before it is sent to.
	rt.need.Store(t.r.c.session.watermark.Load())
	rt.elem = t.ll.PushFront(rt)
	t.m[key] = rt
	for t.ll.Len() > t.r.c.o.MaxRoutes {
		old := t.ll.Remove(t.ll.Back()).(*route)
		delete(t.m, old.key)
		old.evicted.Store(true)
	}
	return rt
}

// len is the number of routes.
func (t *routeTable) len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.m)
}

// route drives a routeCore. It owns the lock, the clock and, while a request waits for the route, a goroutine that looks it up.
type route struct {
	r             *router
	key           routeKey
	stream, topic wire.Identifier
	elem          *list.Element
	need          atomic.Uint64 // the metadata position its nodes must have applied
	epoch         atomic.Uint64 // the newest known one of its topic; see topicInfo.epoch
	at            atomic.Pointer[node]
	sure          atomic.Bool // at was confirmed
	evicted       atomic.Bool
	respelled     atomic.Bool // a user has spelled the topic in another way than stream and topic
	verifying     atomic.Bool

	mu      sync.Mutex
	core    routeCore
	changed chan struct{}
	running bool
	asking  []*link   // where a lookup is unanswered
	turn    uint      // of the next link to ask
	until   time.Time // the latest deadline of the waiting requests
	unknown time.Time // since when nothing is confirmed, for the hook
}

// asked returns the spelling for lookups. If its users differ, the topic may have been renamed, and only the ids suit all of them.
func (rt *route) asked() (stream, topic wire.Identifier) {
	if rt.respelled.Load() {
		return rt.key.stream, rt.key.topic
	}
	return rt.stream, rt.topic
}

// update runs a transition and tells who waits when it changed the node.
func (rt *route) update(f func(k *routeCore, now time.Time)) {
	rt.mu.Lock()
	rt.updateLocked(f)
	rt.mu.Unlock()
}

func (rt *route) updateLocked(f func(k *routeCore, now time.Time)) {
	now := time.Now()
	before, fault := rt.core.node, rt.core.faultAt
	f(&rt.core, now)
	switch {
	case rt.core.confirmed && !rt.sure.Load():
		if !rt.unknown.IsZero() {
			rt.r.h.onRouteConfirm(now.Sub(rt.unknown))
		}
		rt.unknown = time.Time{}
	case !rt.core.confirmed && rt.unknown.IsZero():
		rt.unknown = now
	}
	rt.sure.Store(rt.core.confirmed)
	if rt.core.node != before || rt.core.faultAt != fault {
		rt.at.Store(rt.core.node)
		close(rt.changed)
		rt.changed = make(chan struct{})
	}
}

// current gives the node, or nil, and when that changes. When there is none, or it
// cannot be reached (down), the route is looked up until the given time.
func (rt *route) current(down bool, w want) (*node, <-chan struct{}, error) {
	if rt.r.c.session.anonymous.Load() {
		return nil, nil, errNotSignedIn // no node would answer the lookup
	}
	rt.mu.Lock()
	defer rt.mu.Unlock()
	rt.updateLocked(func(k *routeCore, now time.Time) {
		if down && k.node != nil && k.node.lostAt() > k.learned.UnixNano() {
			k.unreachable(k.node)
		}
		k.probe(rt.r.topology.candidates(k.probing), now)
	})
	n := rt.core.node
	if n != nil && !down {
		return n, rt.changed, nil
	}
	if err := rt.core.faultFor(w.since); err != nil && !w.since.IsZero() {
		return nil, rt.changed, err
	}
	if n != nil && rt.r.bypasses(n) {
		w.deadline = time.Now().Add(lookupTimeout) // the request does not wait for the route
	}
	rt.until = later(rt.until, w.deadline)
	if !rt.running {
		rt.running = rt.r.c.run(rt.resolve)
	}
	return n, rt.changed, nil
}

func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// resolve looks the route up until it names a reachable node, or no request is waiting.
func (rt *route) resolve() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		rt.mu.Lock()
		now := time.Now()
		down := rt.core.node != nil && rt.core.node.down()
		lookup, until := rt.core.step(down, now)
		if probe := rt.core.probing && !lookup && until.IsZero(); probe && rt.core.node == nil {
			// The waiting requests start a new round of probing.
			close(rt.changed)
			rt.changed = make(chan struct{})
		}
		if !lookup && until.IsZero() || now.After(rt.until) || rt.r.c.ctx.Err() != nil {
			rt.running = false
			rt.mu.Unlock()
			return
		}
		changed := rt.changed
		rt.mu.Unlock()
		if lookup {
			rt.lookup(nil)
			continue
		}
		timer.Reset(time.Until(until))
		select {
		case <-timer.C:
		case <-changed:
		case <-rt.r.c.ctx.Done():
		}
	}
}

// resultOf names an outcome for the hooks.
func resultOf(err error) string {
	switch code := codeOf(err); {
	case err == nil:
		return "ok"
	case code == 0:
		return "lost"
	case classify(code) == reactRetry, classify(code) == reactUnknown:
		return "not_now"
	case classify(code) == reactRefresh:
		return "not_found"
	case code == wire.ErrUnauthorized:
		return "unauthorized"
	}
	return "error"
}
