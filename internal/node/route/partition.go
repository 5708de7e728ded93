package route

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/base/metrics"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Partition is a partition wherever its replicas are. It stays the same when one moves to this node or away from it.
type Partition struct {
	store.Key

	// RoundRobin, in a topic's first partition, counts the topic's balanced sends that have no request number.
	RoundRobin atomic.Uint32
	// ElectionOverdue is set if a request has waited for a leader in vain, and none has seen one since.
	ElectionOverdue atomic.Bool
	// Received and Delivered count the messages of this node's clients, wherever they are stored.
	Received, Delivered metrics.Traffic

	r       *Router
	running atomic.Pointer[store.Partition] // the last result of Local that was running
	stats   atomic.Pointer[remoteStats]
	window  atomic.Pointer[SendWindow]
	watch   remoteWatch
}

// partitions holds those that have been used on this node.
type partitions struct {
	mu   sync.RWMutex
	byID map[group.ID]*Partition
}

func (t *partitions) get(id group.ID) *Partition {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byID[id]
}

func (t *partitions) dropDeleted(cat *metadata.Catalog) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byID, func(_ group.ID, p *Partition) bool {
		_, _, exists := p.Find(cat)
		return !exists && p.Created <= cat.Index()
	})
}

// Partition returns a partition of this node's catalog, never nil. If it has been deleted since, requests for it resolve to [Gone].
func (r *Router) Partition(k store.Key) *Partition {
	t, id := &r.partitions, k.GroupID()
	if p := t.get(id); p != nil {
		return p
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID[id] == nil {
		t.byID[id] = &Partition{Key: k, r: r}
	}
	return t.byID[id]
}

// find returns a partition or a coordinator by its group id, or nil if the catalog has neither.
func (r *Router) find(id group.ID) placed {
	if p := r.partitions.get(id); p != nil {
		if p.Exists() {
			return p
		}
		return nil
	}
	if local := r.cfg.Store.Lookup(id); local != nil {
		return r.Partition(local.Key)
	}
	cat := r.cfg.Store.Catalog()
	for _, mp := range cat.Coordinators() {
		if mp.Group() == id {
			return r.Coordinator(mp)
		}
	}
	for t := range cat.Topics() {
		if mp, ok := t.Partition(id.Partition()); ok && mp.Group() == id {
			return r.Partition(store.KeyOf(t, mp))
		}
	}
	return nil
}

// Local returns this node's replica if it [store.Replica.Serves], and otherwise nil. It may still be starting. One that has failed to start
// is returned only if no other node can answer instead.
func (p *Partition) Local() *store.Partition {
	if local := p.running.Load(); local != nil {
		if local.Serves() {
			return local
		}
		p.running.Store(nil)
	}
	local := p.r.cfg.Store.Local(p.Key)
	switch {
	case local == nil:
	case local.Running(): // one that fails to start is replaced
		p.running.Store(local)
	case local.Failed() && !local.Sole():
		return nil
	}
	return local
}

// AwaitStart waits for at most limit if the local replica is starting, unless the primary can answer instead. It returns false if the
// wait was in vain.
func (p *Partition) AwaitStart(ctx context.Context, limit time.Duration) bool {
	local := p.answering()
	return local == nil || local.AwaitStart(ctx, limit)
}

// answering is Local, but returns nil while the replica starts and the primary can answer instead.
func (p *Partition) answering() *store.Partition {
	local := p.Local()
	if local == nil || local.Running() || !p.r.ledElsewhere(p) {
		return local
	}
	local.PrioritizeStart()
	return nil
}

// PrioritizeStart is [store.Partition.PrioritizeStart] if there is a local replica.
func (p *Partition) PrioritizeStart() {
	if local := p.Local(); local != nil && !local.Running() {
		local.PrioritizeStart()
	}
}

// PrioritizeElection is [store.Replica.PrioritizeElection] if there is a running local replica.
func (p *Partition) PrioritizeElection() {
	if local := p.Local(); local != nil && local.Running() {
		local.PrioritizeElection()
	}
}

// Consumer resolves a consumer as [store.Partition.Consumer] does.
func (p *Partition) Consumer(t *metadata.Topic, who wire.Consumer, client wire.U128) store.Consumer {
	c := store.NewConsumer(p.Key, p.answering(), t, who, client)
	c.Delivered = &p.Delivered
	return c
}

// Leader returns the primary and its term as one value. It is zero if nothing is known.
func (p *Partition) Leader() cluster.Hint { return p.r.leaderOf(p) }

// AwaitLeader is Leader, but without a local replica it waits for the directory to name one: for at most limit and store.SyncWait, and
// not at all if the quorum is lost.
func (p *Partition) AwaitLeader(ctx context.Context, limit time.Duration) cluster.Hint {
	p.PrioritizeElection()
	for deadline := time.Now().Add(min(limit, store.SyncWait)); ; {
		l := p.Leader()
		if l.Leader != 0 || p.Local() != nil || p.QuorumLost() || !time.Now().Before(deadline) || !p.r.directory.await(ctx) {
			return l
		}
	}
}

// Available reports whether AwaitStart and AwaitLeader would return at once.
func (p *Partition) Available() bool {
	if local := p.Local(); local != nil {
		return local.Running() || local.Failed()
	}
	return p.Leader().Leader != 0 || p.QuorumLost()
}

// QuorumLost reports whether the partition has no known primary, and too few of its replicas are on live nodes to elect one.
func (p *Partition) QuorumLost() bool {
	if p.Leader().Leader != 0 {
		return false
	}
	mp, exists := p.placement()
	responds := func(replica uint8) bool { return p.r.cfg.Peers.Node(cluster.NodeID(replica)).Responds() }
	return exists && len(mp.Members) > 0 && !health.Majority(mp.Members, responds)
}

// Follows reports whether the primary is another node or unknown. It is false while the local replica starts and may lead.
func (p *Partition) Follows() bool {
	local := p.answering()
	return local == nil || local.Running() && local.Follows()
}

// Exists reports whether this node's current catalog has the partition.
func (p *Partition) Exists() bool {
	_, exists := p.placement()
	return exists
}

// Sole reports whether this node has the only replica.
func (p *Partition) Sole() bool {
	local := p.Local()
	return local != nil && local.Sole()
}

// Leadership implements Group.
func (p *Partition) Leadership() store.Leadership { return p.r.leadership(p) }

func (p *Partition) replica() *store.Replica {
	if local := p.Local(); local != nil {
		return &local.Replica
	}
	return nil
}

func (p *Partition) placement() (metadata.Partition, bool) {
	_, mp, exists := p.Find(p.r.cfg.Store.Catalog())
	return mp, exists
}
