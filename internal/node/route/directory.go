package route

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
)

// directory is a soft table of the groups that other nodes lead. A wrong entry costs one refusal, whose hint corrects it.
type directory struct {
	mu      sync.RWMutex
	leaders map[group.ID]cluster.Hint
	runs    map[uint64]uint64 // by node: the process that sent its last complete announcement
	changed chan struct{}     // closed and replaced by apply
}

func newDirectory() *directory {
	return &directory{leaders: map[group.ID]cluster.Hint{}, runs: map[uint64]uint64{}, changed: make(chan struct{})}
}

func (d *directory) get(id group.ID) cluster.Hint {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.leaders[id]
}

// superseded reports whether a node's entries describe an earlier process than run.
func (d *directory) superseded(node, run uint64) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	announced, ok := d.runs[node]
	return ok && announced != run
}

// learn takes what a third node says about a group's leader. The higher term wins.
func (d *directory) learn(id group.ID, h cluster.Hint) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if h.Leader != 0 && h.Term > d.leaders[id].Term {
		d.leaders[id] = h
	}
}

// apply takes what a node says about itself, and returns the groups whose entry has changed. An announcement with a lower term replaces
// only an entry whose leader is not alive. A withdrawn entry keeps its term, so that a late hint cannot bring its leader back: nothing
// would correct that while the group has no leader.
func (d *directory) apply(from, run uint64, a *announcement, alive func(node uint64) bool) (changed []group.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if a.complete {
		d.runs[from] = run
		for id, h := range d.leaders {
			if h.Leader == from && a.terms[id] == 0 {
				d.leaders[id] = cluster.Hint{Term: h.Term}
				changed = append(changed, id)
			}
		}
	}
	for id, term := range a.terms {
		switch old, h := d.leaders[id], (cluster.Hint{Leader: from, Term: term}); {
		case term == 0 && old.Leader == from:
			d.leaders[id] = cluster.Hint{Term: old.Term}
		case term != 0 && h != old && (term >= old.Term || old.Leader == from || old.Leader == 0 || !alive(old.Leader)):
			d.leaders[id] = h
		default:
			continue
		}
		changed = append(changed, id)
	}
	if len(changed) > 0 {
		close(d.changed)
		d.changed = make(chan struct{})
	}
	return changed
}

// drop forgets the groups for which gone is true.
func (d *directory) drop(gone func(group.ID) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.leaders, func(id group.ID, _ cluster.Hint) bool { return gone(id) })
}

// await pauses between two attempts: until a node announces a change, and at most store.RetryInterval, since links and local replicas
// change without an announcement. It returns false if ctx ends first.
func (d *directory) await(ctx context.Context) bool {
	d.mu.RLock()
	changed := d.changed
	d.mu.RUnlock()
	select {
	case <-changed:
	case <-time.After(store.RetryInterval):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Leader returns the leader of a partition or a coordinator and its term, as one value. It is zero if nothing is known.
func (r *Router) Leader(id group.ID) cluster.Hint {
	if g := r.find(id); g != nil {
		return r.leaderOf(g)
	}
	return cluster.Hint{}
}

func (r *Router) leaderOf(g placed) cluster.Hint { return r.leadership(g).Hint }

// announcedLeader returns the directory's entry. That of a silent or restarted node lapses, but keeps its term.
func (r *Router) announcedLeader(id group.ID) cluster.Hint {
	h, peers := r.directory.get(id), r.cfg.Peers
	if h.Leader != 0 && (!peers.Node(h.Leader).Responds() || r.directory.superseded(h.Leader, peers.Run(h.Leader))) {
		h.Leader = 0
	}
	return h
}

// leadership asks a running local voter, and otherwise the directory. A voter that knows no leader may be unable to follow one, as when it
// is suspended or fenced, so it yields to an entry of its term or a later one.
func (r *Router) leadership(g placed) store.Leadership {
	var own store.Leadership
	if local := g.replica(); local != nil && local.Running() {
		own = local.Leadership()
	}
	if own.Leader == 0 {
		if h := r.announcedLeader(g.GroupID()); h.Term >= own.Term {
			return store.Leadership{Hint: h}
		}
	}
	return own
}

// learn adds the hint of another node to the directory. This node knows best whether it leads.
func (r *Router) learn(g Group, h cluster.Hint) {
	if g, ok := g.(placed); ok && h.Leader != r.cfg.Peers.Self() && g.replica() == nil {
		r.directory.learn(g.GroupID(), h)
	}
}

// LeadsAny reports whether a node leads any partition or coordinator. It looks at all of them.
func (r *Router) LeadsAny(node uint64) bool {
	if node == r.cfg.Peers.Self() {
		return len(r.cfg.Store.Led()) > 0
	}
	var announced []group.ID
	r.directory.mu.RLock()
	for id, h := range r.directory.leaders {
		if h.Leader == node {
			announced = append(announced, id)
		}
	}
	r.directory.mu.RUnlock()
	// A hung node withdraws nothing, and no announcement replaces the entry of a group that this node has taken over.
	return slices.ContainsFunc(announced, func(id group.ID) bool { return r.Leader(id).Term <= r.directory.get(id).Term })
}

// HasLeader reports whether any live node is known to lead a group, even if the local replica does not follow it.
func (r *Router) HasLeader(id group.ID) bool {
	return r.Leader(id).Leader != 0 || r.Reachable(r.announcedLeader(id).Leader)
}
