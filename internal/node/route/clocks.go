package route

import (
	"context"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

const (
	// clockInterval is the pause between two comparisons of a trusted clock. An outvoted one is compared every clockCheck.
	clockInterval = 10 * time.Second
	clockCheck    = time.Second
	// clockRetry is the pause between attempts at the first comparison.
	clockRetry = 50 * time.Millisecond
	// clockPatience is how long a node that has just started waits for any peer to answer before it trusts its own clock.
	clockPatience = time.Minute
)

func (r *Router) serveClock() *cluster.Reply {
	return &cluster.Reply{Timestamp: r.cfg.Clock.Status().Wall}
}

// PingPeers returns when the other live nodes have received what this one has sent them before, except for large calls.
func (r *Router) PingPeers(ctx context.Context) {
	ping := NodeCall[None, None]{Code: cluster.CodeClock, Effect: command.Read, Request: Empty, Reply: Empty, Bare: true}
	ping.Among(ctx, r, r.cfg.Peers.Others(), None{})
}

// CompareClocks keeps the node's clock informed of those of its peers until ctx ends. While no peer answers, the last result stands.
func (r *Router) CompareClocks(ctx context.Context, own *clock.Node) {
	began := own.Mono()
	peers, answered := r.readClocks(ctx)
	for ; !answered && own.Mono()-began < clockPatience; peers, answered = r.readClocks(ctx) {
		if !clock.Sleep(ctx, clockRetry) {
			return
		}
	}
	own.SetPeers(peers)
	var compared time.Duration // the second comparison follows soon: the first may have reached few peers
	for first, outvoted := true, false; clock.Sleep(ctx, clockCheck); first = false {
		if first || own.Status().Outvoted || own.Mono()-compared >= clockInterval {
			if peers, answered := r.readClocks(ctx); answered {
				own.SetPeers(peers)
			}
			compared = own.Mono()
		}
		status := own.Status()
		if status.Outvoted && !outvoted {
			r.cfg.Logger.Error("the wall clock disagrees with most peers; this node expires nothing until it is corrected", "ahead", status.Skew)
		} else if outvoted && !status.Outvoted {
			r.cfg.Logger.Info("the wall clock agrees with the peers again")
		}
		outvoted = status.Outvoted
	}
}

// readClocks asks the live peers for their time. answered is true if there are no peers.
func (r *Router) readClocks(ctx context.Context) (peers []clock.Offset, answered bool) {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex
	others := r.cfg.Peers.Others()
	answered = len(others) == 0
	for _, node := range others {
		if !r.cfg.Peers.Node(node).Responds() {
			continue
		}
		wg.Go(func() {
			sent := r.cfg.Clock.Mono()
			reply, err := r.cfg.Peers.Ask(ctx, node, &cluster.Request{Operation: wire.OpNonReplicated, Code: cluster.CodeClock})
			midway := (sent + r.cfg.Clock.Mono()) / 2
			mu.Lock()
			defer mu.Unlock()
			if statusOf(reply, err) == 0 {
				peers, answered = append(peers, clock.OffsetOf(reply.Timestamp, midway)), true
			}
		})
	}
	wg.Wait()
	return peers, answered
}
