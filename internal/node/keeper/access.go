package keeper

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

const (
	// Probes are at least minProbePause apart. While they fail, they are repeated after at most maxProbePause more.
	minProbePause = time.Second
	maxProbePause = 9 * time.Second
	// headStart is how long this node's probe runs before other nodes are asked.
	headStart = time.Second / 2
	// probedPeers is how many other nodes are asked after one failed probe.
	probedPeers = 3
	// resignAfter is how many probes in a row only this node must fail before it gives up its leaderships. Fewer can be the end of an
	// outage, or a store that fails some requests of all nodes.
	resignAfter = 4
)

// access is what a node knows about its own access to the store.
type access struct {
	problem lastError   // set while another node has access that this one lacks
	probed  atomic.Bool // since the node's start
	reached atomic.Bool // since the node's start

	// These belong to watchAccess.
	via          uint64 // the relaying node, or 0
	soleFailures int
}

// AccessProblem returns why this node cannot use the store although another one can, or "".
func (k *Keeper) AccessProblem() string { return k.access.problem.String() }

// StartedWithoutAccess reports whether this node has not used the store since its start although another node can, or has yet to find
// out. A rolling restart must not go on then: with wrong credentials, it would end with no node that has access.
func (k *Keeper) StartedWithoutAccess() bool {
	return !k.access.reached.Load() && k.canRelay() && (!k.access.probed.Load() || k.AccessProblem() != "")
}

func (k *Keeper) canRelay() bool {
	cat := k.cfg.Store.Catalog()
	return k.bucket != nil && cat.ObjectStore().ID != 0 && len(k.cfg.Peers.Others()) > 0 &&
		cat.UsesObjectStore()
}

// watchAccess probes the store when the node starts, after a request has failed, and until a probe succeeds.
func (k *Keeper) watchAccess(ctx context.Context) {
	for ctx.Err() == nil && !k.cfg.Store.AwaitFirstSync(ctx, time.Minute) { // before that, no peer may be there to compare with
	}
	defer k.setRelay(0, false)
	for a := &k.access; ctx.Err() == nil; {
		var err error
		relays := k.canRelay()
		if relays {
			err = k.compareAccess(ctx)
		}
		var retry <-chan time.Time
		switch {
		case err == nil:
			k.useOwnAccess()
		case a.soleFailures > 0 && a.soleFailures < resignAfter:
			retry = time.After(minProbePause)
		default:
			retry = time.After(minProbePause + maxProbePause)
		}
		a.probed.Store(true)
		select {
		case <-k.bucket.Doubts(): // the probe has answered it, or caused it
		default:
		}
		if k.setRelay(a.via, err == nil); relays {
			clock.Sleep(ctx, minProbePause)
		}
		select {
		case <-k.bucket.Doubts():
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// compareAccess returns the result of this node's probe. It changes nothing if the store is down for all nodes.
func (k *Keeper) compareAccess(ctx context.Context) (err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		err = k.probe(ctx)
	}()
	select {
	case <-done:
		if err == nil {
			return nil
		}
	case <-time.After(headStart):
	}
	peer := k.findPeerWithAccess(ctx)
	select {
	case <-done:
	default:
		if peer != 0 { // reads do not wait for the probe's timeout
			k.setRelay(peer, false)
		}
		<-done
	}
	if err != nil && peer != 0 {
		k.useRelay(peer, err)
	} else {
		k.access.soleFailures = 0
	}
	return err
}

func (k *Keeper) setRelay(node uint64, probing bool) {
	var relay tier.Route
	if node != 0 {
		relay = relayClient{k.relay, node}
	}
	k.bucket.SetRelay(relay, probing)
}

func (k *Keeper) useOwnAccess() {
	a := &k.access
	if a.reached.Store(true); a.via == 0 {
		return
	}
	a.via, a.soleFailures = 0, 0
	a.problem.set(nil)
	k.cfg.Store.SetNoObjectStore(false)
	k.cfg.Logger.Info("this node uses the object store directly again")
}

func (k *Keeper) useRelay(peer uint64, cause error) {
	a := &k.access
	if a.via == 0 {
		k.cfg.Logger.Error("this node cannot use the object store, so it reads and uploads through another node", "error", cause)
	}
	a.via = peer
	a.problem.set(fmt.Errorf("cannot use the object store, although other nodes can: check its credentials, network and volume: %w", cause))
	if a.soleFailures++; a.soleFailures >= resignAfter {
		k.cfg.Store.SetNoObjectStore(true)
	}
}

// findPeerWithAccess returns the first of some random live nodes whose probe succeeds, or 0.
func (k *Keeper) findPeerWithAccess(ctx context.Context) (found uint64) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	peers := slices.DeleteFunc(slices.Clone(k.cfg.Peers.Others()), func(node uint64) bool { return !k.cfg.Peers.Node(node).Responds() })
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	peers = peers[:min(len(peers), probedPeers)]
	results := make(chan uint64)
	for _, node := range peers {
		go func() {
			if _, err := probeCall.Call(ctx, k.cfg.Router, node, route.None{}); err != nil {
				node = 0
			}
			results <- node
		}()
	}
	for range peers {
		if node := <-results; found == 0 && node != 0 {
			found = node
			cancel()
		}
	}
	return found
}

var probeCall = route.NodeCall[route.None, route.None]{Code: cluster.CodeProbeStore, Effect: command.Read}

func (k *Keeper) serveProbe(ctx context.Context, _ route.None) (route.None, error) {
	if k.bucket == nil || k.probe(ctx) != nil {
		return route.None{}, wire.ErrObjectStore
	}
	return route.None{}, nil
}

// probe makes the requests of an upload. The name is fixed, so that failures leave no growing number of objects.
func (k *Keeper) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	name := fmt.Sprint("probes/", k.cfg.Peers.Self())
	if err := objstore.Write(ctx, k.bucket, name, []byte("\n")); err != nil {
		return explainTimeout(err)
	}
	return explainTimeout(objstore.Read(ctx, k.bucket, name, 0, make([]byte, 1)))
}
