package route

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// announcePause batches the changes of a failover, and of a new topic.
	announcePause = 10 * time.Millisecond
	// pausePerGroup adds to it for a list that is always sent whole.
	pausePerGroup = 2 * time.Microsecond
	// announceRetry is how often nodes that have missed an announcement are checked.
	announceRetry = 100 * time.Millisecond
	// sweepInterval is how often deleted groups are forgotten.
	sweepInterval = time.Minute
)

// announcement is the body of cluster.CodeLeaders: flags u8 (1 = complete, 2 = first), then group u64 and term u64 for each group.
type announcement struct {
	complete bool                // the sender leads no other groups
	first    bool                // the sender has started, and needs a complete announcement in return
	terms    map[group.ID]uint64 // 0 = the sender has ceased to lead
}

func (a *announcement) encode() []byte {
	b := make([]byte, 1, 1+16*len(a.terms))
	if a.complete {
		b[0] |= 1
	}
	if a.first {
		b[0] |= 2
	}
	for id, term := range a.terms {
		b = le.AppendUint64(le.AppendUint64(b, uint64(id)), term)
	}
	return b
}

func (a *announcement) decode(b []byte) bool {
	if len(b)%16 != 1 {
		return false
	}
	*a = announcement{complete: b[0]&1 != 0, first: b[0]&2 != 0, terms: make(map[group.ID]uint64, len(b)/16)}
	for entry := range slices.Chunk(b[1:], 16) {
		a.terms[group.ID(le.Uint64(entry))] = le.Uint64(entry[8:])
	}
	return true
}

// changedTerms returns the terms of an announcement that leads from one set of groups to another.
func changedTerms(before, after map[group.ID]uint64) map[group.ID]uint64 {
	terms := maps.Clone(after)
	for id, term := range before {
		if after[id] == term {
			delete(terms, id)
		} else {
			terms[id] = after[id]
		}
	}
	return terms
}

// applyTerms updates led, and removes the changes that make no difference to it.
func applyTerms(led, changes map[group.ID]uint64) {
	for id, term := range changes {
		switch term {
		case led[id]:
			delete(changes, id)
		case 0:
			delete(led, id)
		default:
			led[id] = term
		}
	}
}

// announcer keeps the directories of the other nodes up to date about the groups that this node leads.
type announcer struct {
	wake chan struct{} // capacity 1

	mu      sync.Mutex
	current map[uint64]bool // by node: it has every announcement so far; absent = it has none since this node's start
	asked   map[uint64]bool // it has asked for a complete one

	led map[group.ID]uint64 // as last announced; belongs to the loop
}

func (a *announcer) signal() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// Start begins to announce leaders.
func (r *Router) Start(meta *metadata.Machine) {
	meta.Subscribe(func(*metadata.Catalog) { r.announcer.signal() }) // the version or the nodes may have changed
	r.announcer.signal()
	r.tasks.Go(r.announceLoop)
	r.tasks.Go(r.outOfSyncLoop)
}

func (r *Router) announceLoop() {
	sweep := time.NewTicker(sweepInterval)
	defer sweep.Stop()
	var retry <-chan time.Time // nil while all nodes are up to date, so that an idle node sleeps
	for stale := true; ; {
		select {
		case <-r.tasks.Context().Done():
			return
		case <-sweep.C:
			r.forgetDeleted()
			stale = true
		case <-r.cfg.Store.LeadershipChanged():
		case <-r.announcer.wake:
		case <-retry:
		}
		others, changes := r.cfg.Peers.Others(), r.cfg.Store.TakeLeadershipChanges()
		if retry = nil; len(others) == 0 {
			stale = true
			continue
		}
		if stale {
			led := r.cfg.Store.Led()
			changes, r.announcer.led, stale = changedTerms(r.announcer.led, led), led, false
		} else {
			applyTerms(r.announcer.led, changes)
		}
		if !r.announce(others, changes) {
			retry = time.After(announceRetry)
		}
		clock.Sleep(r.tasks.Context(), announcePause)
	}
}

// announce sends the changes to the nodes that are up to date, and everything to the others. It reports whether all are up to date now.
func (r *Router) announce(nodes []uint64, changes map[group.ID]uint64) bool {
	a := &r.announcer
	ctx, cancel := context.WithTimeout(r.tasks.Context(), store.SyncWait)
	defer cancel()
	delivered := make([]bool, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		a.mu.Lock()
		current, greeted := a.current[node]
		current = current && !a.asked[node]
		delete(a.asked, node)
		a.mu.Unlock()
		m := announcement{terms: changes}
		if !current {
			m = announcement{complete: true, first: !greeted, terms: a.led}
		}
		if delivered[i] = current && len(changes) == 0; !delivered[i] && r.Reachable(node) {
			wg.Go(func() {
				req := &cluster.Request{Operation: wire.OpNonReplicated, Code: cluster.CodeLeaders, Body: m.encode()}
				delivered[i] = statusOf(r.cfg.Peers.Ask(ctx, node, req)) == 0
			})
		}
	}
	wg.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.current, func(node uint64, _ bool) bool { return !slices.Contains(nodes, node) })
	for i, node := range nodes {
		if _, greeted := a.current[node]; greeted || delivered[i] {
			a.current[node] = delivered[i]
		}
	}
	return !slices.Contains(delivered, false)
}

func (r *Router) serveLeaders(from uint64, req *cluster.Request) *cluster.Reply {
	var m announcement
	if !m.decode(req.Body) {
		return invalidRequest()
	}
	responds := func(node uint64) bool { return r.cfg.Peers.Node(node).Responds() }
	for _, id := range r.directory.apply(from, r.cfg.Peers.Run(from), &m, responds) {
		if p := r.partitions.get(id); p != nil {
			p.watch.leaderChanged(r.directory.get(id).Leader)
		}
	}
	if a := &r.announcer; m.first {
		a.mu.Lock()
		a.asked[from] = true
		a.mu.Unlock()
		a.signal()
	}
	return &cluster.Reply{}
}

func (r *Router) forgetDeleted() {
	cat := r.cfg.Store.Catalog()
	r.partitions.dropDeleted(cat)
	exists := map[group.ID]bool{}
	for mp := range cat.Replicated() {
		exists[mp.Group()] = true
	}
	r.directory.drop(func(id group.ID) bool { return !exists[id] && id.Created() <= cat.Index() })
}

// Reachable reports whether another node is callable.
func (r *Router) Reachable(node uint64) bool {
	peers := r.cfg.Peers
	return node != 0 && node != peers.Self() && peers.Node(node).Callable()
}
