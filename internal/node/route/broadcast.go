package route

import (
	"context"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Broadcast sends a request to all other live nodes. It passes each successful reply to got, one at a time, until wait returns.
func (r *Router) Broadcast(ctx context.Context, req cluster.Request, got func(node uint64, payload []byte)) (wait func()) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	req.Operation = wire.OpNonReplicated
	for _, node := range r.cfg.Peers.Others() {
		if !r.cfg.Peers.Alive(node) {
			continue
		}
		wg.Go(func() {
			if reply, err := r.askUnlessStalled(ctx, node, new(req)); statusOf(reply, err) == 0 {
				mu.Lock()
				defer mu.Unlock()
				got(node, reply.Payload)
			}
		})
	}
	return wg.Wait
}

// hungGrace is how long a broadcast waits for a node whose disk hangs. What needs no disk is answered by then.
const hungGrace = 100 * time.Millisecond

// askUnlessStalled is Peers.Ask, but gives up early on a node whose disk hangs or is slow, also if that turns out during the call.
func (r *Router) askUnlessStalled(ctx context.Context, node uint64, req *cluster.Request) (*cluster.Reply, error) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		for waited := hungGrace; clock.Sleep(ctx, hungGrace); waited += hungGrace {
			if c := r.cfg.Store.Condition(node); c.Has(health.DiskHung) || c.Stalled() && waited >= store.SyncWait {
				cancel()
			}
		}
	})
	return r.cfg.Peers.Ask(ctx, node, req)
}

// AwaitAppliedEverywhere waits until all live nodes have applied the metadata up to index. Otherwise a client that was told of a change
// could miss a new topic on another node, or keep a revoked permission there. A node that takes longer than store.SyncWait is skipped.
func (r *Router) AwaitAppliedEverywhere(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	req := cluster.Request{Code: cluster.CodeApplied, Position: index}
	wait := r.Broadcast(ctx, req, func(uint64, []byte) {})
	r.serveApplied(ctx, &req)
	wait()
}

// serveApplied fails at once on a node that needs an upgrade or disk space: every change in the cluster would wait for it in vain.
func (r *Router) serveApplied(ctx context.Context, req *cluster.Request) *cluster.Reply {
	if meta := r.cfg.Store.Metadata(); meta.Frozen() || meta.DiskFull() || !meta.AwaitApplied(ctx, req.Position) {
		return cluster.Refusal(cluster.Hint{})
	}
	return &cluster.Reply{}
}

// Report is a primary's description of its group.
type Report struct {
	cluster.GroupReport

	Node uint64
}

// CollectReports asks all nodes about the partitions that they lead. The newest term wins.
func (r *Router) CollectReports(ctx context.Context) map[group.ID]Report {
	return r.collectReports(ctx, nil, true)
}

// CollectFollowedReports asks the other nodes about the partitions of which this one has a replica. Older releases report all.
func (r *Router) CollectFollowedReports(ctx context.Context) map[group.ID]Report {
	return r.collectReports(ctx, []byte{uint8(r.cfg.Peers.Self() - 1)}, false)
}

// CollectTopicReports asks all nodes about the partitions of one topic. Older releases ignore the filter and report all.
func (r *Router) CollectTopicReports(ctx context.Context, t *metadata.Topic) map[group.ID]Report {
	return r.collectReports(ctx, le.AppendUint32(le.AppendUint32(nil, t.Stream), t.ID), true)
}

func (r *Router) collectReports(ctx context.Context, filter []byte, withOwn bool) map[group.ID]Report {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	all := map[group.ID]Report{}
	add := func(node uint64, reports []cluster.GroupReport) {
		for _, report := range reports {
			if old, ok := all[report.Group]; !ok || report.Term > old.Term {
				all[report.Group] = Report{report, node}
			}
		}
	}
	wait := r.Broadcast(ctx, cluster.Request{Code: cluster.CodeGroups, Body: filter}, func(node uint64, payload []byte) {
		if reports, err := cluster.DecodeReports(payload); err == nil {
			add(node, reports)
		}
	})
	var own []cluster.GroupReport
	if withOwn {
		own = r.ownReports(ctx, filter)
	}
	wait()
	add(r.cfg.Peers.Self(), own)
	return all
}

func (r *Router) serveReports(ctx context.Context, req *cluster.Request) *cluster.Reply {
	return &cluster.Reply{Payload: cluster.AppendReports(nil, r.ownReports(ctx, req.Body))}
}

// ownReports applies the filter of cluster.CodeGroups.
func (r *Router) ownReports(ctx context.Context, filter []byte) []cluster.GroupReport {
	cat := r.cfg.Store.Catalog()
	return r.cfg.Store.Reports(ctx, func(k store.Key) bool {
		if len(filter) == 1 { // a replica id
			_, mp, _ := k.Find(cat)
			return mp.Holds(filter[0])
		}
		return len(filter) != 8 || k.Stream == le.Uint32(filter) && k.Topic == le.Uint32(filter[4:])
	})
}
