package keeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/whippetmq/whippet/internal/base/task"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

const (
	// checkTimeout limits the requests of one node during a check.
	checkTimeout = 5 * time.Second
	// prepareTimeout covers the leader's requests, those of the nodes, and the commit.
	prepareTimeout = 3 * checkTimeout
)

// ErrNoLocation means that a node has no object store.
var ErrNoLocation = errors.New("tiered.location is not set")

// Prepare must succeed before a topic becomes tiered. While there is another tiered topic it makes no request, so it succeeds during
// an outage. It sets its own deadline.
func (k *Keeper) Prepare(ctx context.Context) error {
	if k.cfg.Store.Catalog().UsesObjectStore() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	_, err := prepareCall.Call(ctx, k.cfg.Router, route.None{})
	return err
}

// prepareCall counts as a read: it is an idempotent step of a larger request, whose outcome the caller determines itself.
var prepareCall = route.MetadataCall[route.None, route.None]{Code: cluster.CodePrepareStore, Effect: command.Read}

func (k *Keeper) servePrepare(ctx context.Context, _ route.None) (route.None, error) {
	if k.cfg.Store.Catalog().UsesObjectStore() {
		return route.None{}, nil
	}
	return route.None{}, k.establish(ctx)
}

// establish checks that all nodes share the store. If it has no marker, because it is new or has lost it, the cluster adopts a new one.
func (k *Keeper) establish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	if k.checking.Acquire(ctx, 1) != nil {
		return wire.ErrTransientNotAccepted
	}
	defer k.checking.Release(1)
	current := k.cfg.Store.Catalog().StoreIdentity()
	id, err := k.findOrWriteMarker(ctx, current)
	if err != nil {
		err = k.onNode(k.cfg.Peers.Self(), explainTimeout(err))
	} else if err = k.checkNodes(ctx, id, id != current); err != nil && id != current {
		_ = k.bucket.DeleteMarker(ctx, id) // a marker that remains is never used
	}
	if k.refusal.set(err); err != nil {
		k.cfg.Logger.Warn("the object store cannot be used for tiered storage", "error", err)
		return command.Refusef(wire.ErrInvalidOptionValue, "tiered storage is not available: %v", err)
	}
	if id != current {
		if (clusterView{k.cfg}).commit(ctx, metadata.OpSetStore, (&metadata.SetStore{ID: id.Store}).Append(nil)) != nil {
			return wire.ErrTransientNotAccepted // the caller repeats the check
		}
		k.cfg.Logger.Info("object store adopted", "location", k.bucket.Location(), "marker", id.Marker())
	}
	return nil
}

func (k *Keeper) findOrWriteMarker(ctx context.Context, id tier.Identity) (tier.Identity, error) {
	if k.bucket == nil {
		return id, ErrNoLocation
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if id.Store != 0 {
		if err := k.bucket.CheckMarker(ctx, id); !errors.Is(err, tier.ErrNoMarker) {
			return id, err
		}
	}
	id.Store = randomID()
	return id, k.bucket.WriteMarker(ctx, id)
}

// checkNodes has the nodes check the store. Those that are down are skipped, unless the marker is new.
func (k *Keeper) checkNodes(ctx context.Context, id tier.Identity, isNew bool) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout+time.Second)
	defer cancel()
	table, peers := k.cfg.Store.Catalog().NodeTable(), k.cfg.Peers
	nodes := append([]uint64{peers.Self()}, peers.Others()...)
	failures := task.Map(nodes, func(node uint64) error {
		if n := table.ByName(peers.Name(node)); n != nil && n.Dead || !isNew && !peers.Node(node).Responds() {
			return nil
		}
		if problem, err := checkCall.Call(ctx, k.cfg.Router, node, id); err != nil {
			return k.onNode(node, errors.New("no response; every node must be running to check the object store"))
		} else if problem != "" {
			return k.onNode(node, errors.New(problem))
		}
		return nil
	})
	return cmp.Or(failures...)
}

func (k *Keeper) onNode(node uint64, err error) error {
	if len(k.cfg.Peers.Others()) == 0 {
		return err
	}
	return fmt.Errorf("node %q: %w", k.cfg.Peers.Name(node), err)
}

var checkCall = route.NodeCall[tier.Identity, string]{Code: cluster.CodeCheckStore, Effect: command.Read}

func (k *Keeper) serveCheck(ctx context.Context, id tier.Identity) (problem string, _ error) {
	if err := CheckNode(ctx, k.bucket, id); err != nil {
		return err.Error(), nil
	}
	return "", nil
}

// CheckNode returns why a node cannot use a cluster's store. The bucket is nil if the node has none.
func CheckNode(ctx context.Context, bucket *tier.Bucket, id tier.Identity) error {
	if bucket == nil {
		return ErrNoLocation
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	return explainTimeout(checkAccess(ctx, bucket, id))
}

// checkAccess reads the marker, and then tries every other permission that a node needs.
func checkAccess(ctx context.Context, bucket *tier.Bucket, id tier.Identity) error {
	if err := bucket.CheckMarker(ctx, id); errors.Is(err, tier.ErrNoMarker) {
		return fmt.Errorf("tiered.location is not shared with the other nodes: %w", err)
	} else if err != nil {
		return err
	}
	probe := tier.Identity{Cluster: id.Cluster, Store: randomID()}
	if err := cmp.Or(bucket.WriteMarker(ctx, probe), bucket.DeleteMarker(ctx, probe)); err != nil {
		return err
	}
	switch err := bucket.CheckMarker(ctx, probe); {
	case err == nil:
		return fmt.Errorf("%s still returns an object after its deletion", bucket.Location())
	case !errors.Is(err, tier.ErrNoMarker):
		return fmt.Errorf("a deleted object is not reported as missing, for which S3 requires s3:ListBucket: %w", err)
	}
	return nil
}

func explainTimeout(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("the object store did not respond within %v: %w", checkTimeout, err)
	}
	return err
}

// randomID never returns 0.
func randomID() uint64 { return max(1, rand.Uint64()) }
