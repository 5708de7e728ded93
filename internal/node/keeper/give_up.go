package keeper

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

type findSegmentRequest struct {
	Partition metadata.GroupRef
	Object    tier.Name
}

type giveUpRequest struct {
	Partition   store.Key
	Lost        tier.Name
	Placeholder tier.Object
}

func refuseGiveUp(format string, args ...any) error {
	return command.Refusef(wire.ErrObjectStore, format, args...)
}

var errNotListed = refuseGiveUp("the partition does not list this object: run `whippet tier verify` again")

// GiveUp replaces an offloaded object that is missing or corrupt with a placeholder. object is that of a [Problem]. force skips the search
// for its segment on the replicas. GiveUp is idempotent, and deletes nothing from the store.
func (k *Keeper) GiveUp(ctx context.Context, t *metadata.Topic, p metadata.Partition, object string, force bool) error {
	name, valid := tier.ParseName(object[max(0, strings.LastIndex(object, tier.DataPrefix)):])
	switch {
	case k.bucket == nil:
		return refuseGiveUp("%v", ErrNoLocation)
	case !valid:
		return errNotListed
	case k.verifying.Acquire(ctx, 1) != nil:
		return wire.ErrTransientNotAccepted
	}
	defer k.verifying.Release(1)
	v, err := clusterView{k.cfg}.inventory(ctx, partition{t, p})
	if err != nil {
		return err
	}
	at := slices.IndexFunc(v.objects, func(o tier.Object) bool {
		if o.IsPlaceholder() {
			o.Sum = name.Sum // of a repeated request
		}
		return v.name(o) == name
	})
	if at < 0 {
		return errNotListed
	}
	q := giveUpRequest{Partition: store.KeyOf(t, p), Lost: name, Placeholder: v.objects[at]}
	if err = k.confirmLoss(ctx, v, v.objects[at], force); err == nil {
		q.Placeholder, err = k.storePlaceholder(ctx, v, at)
	}
	if repeated := errors.Is(err, errIntact) && q.Placeholder.IsPlaceholder(); err != nil && !repeated {
		return err
	}
	return k.commitGiveUp(ctx, q)
}

var errIntact = refuseGiveUp("the object is intact")

// confirmLoss fails unless the messages of an object are neither in the store nor on a replica.
func (k *Keeper) confirmLoss(ctx context.Context, v inventory, o tier.Object, force bool) error {
	// This comes first: until its offload, an object that was found missing can still be uploaded again.
	if localStart, err := k.localStart(ctx, v.partition); err != nil {
		return err
	} else if o.Next > localStart {
		return refuseGiveUp("its segment is still local, and is uploaded again unless uploads are paused")
	}
	for range 2 { // one download can be corrupted on its way
		switch err := tier.VerifyObject(ctx, k.bucket, v.name(o).String(), o, true); {
		case err == nil:
			return errIntact
		case errors.Is(err, objstore.ErrArchived):
			return refuseGiveUp("the object is only archived: restore it, or delete it from the store first")
		case !tier.IsLost(err):
			return refuseGiveUp("cannot read the object store: %v", err)
		}
	}
	if force {
		return nil
	}
	return k.confirmNoSegment(ctx, v.partition, v.name(o))
}

// confirmNoSegment asks every replica, since one that lags has not deleted what the others have offloaded.
func (k *Keeper) confirmNoSegment(ctx context.Context, p partition, name tier.Name) error {
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	q := findSegmentRequest{p.topic.Ref(p.Partition), name}
	for _, holder := range p.Holders() {
		node := cluster.NodeID(holder)
		switch file, err := findSegmentCall.Call(ctx, k.cfg.Router, node, q); {
		case err != nil:
			return refuseGiveUp("node %q does not answer, and may still have the segment: check its disk, then use --force", k.cfg.Peers.Name(node))
		case file != "":
			return refuseGiveUp("node %q still has the segment: save a copy of %s, then use --force", k.cfg.Peers.Name(node), file)
		}
	}
	return nil
}

var findSegmentCall = route.NodeCall[findSegmentRequest, string]{Code: cluster.CodeFindSegment, Effect: command.Read}

func (k *Keeper) serveFindSegment(_ context.Context, q findSegmentRequest) (string, error) {
	return k.cfg.Store.FindSegment(q.Partition, q.Object)
}

// storePlaceholder uploads the placeholder of one of a partition's objects, and reads it back.
func (k *Keeper) storePlaceholder(ctx context.Context, v inventory, at int) (_ tier.Object, err error) {
	lost, term := v.objects[at], uint64(1)
	if at > 0 {
		previous := v.objects[at-1]
		if term, err = tier.LastTerm(ctx, k.bucket, v.name(previous), previous); tier.IsLost(err) {
			return lost, refuseGiveUp("the object before it, from offset %d, is unreadable too: restore that or give it up first", previous.Base)
		} else if err != nil {
			return lost, refuseGiveUp("cannot read the object store: %v", err)
		}
	}
	u, err := tier.Placeholder(ctx, v.name(lost), lost.LastTime, term)
	if err != nil {
		return lost, err
	}
	name := v.name(u.Object).String()
	if err = k.bucket.Put(ctx, name, u.Body, int64(u.Size), u.MD5); err == nil {
		err = tier.VerifyObject(ctx, k.bucket, name, u.Object, true)
	}
	if err != nil {
		return lost, refuseGiveUp("cannot store the placeholder: %v", err)
	}
	return u.Object, nil
}

func (k *Keeper) commitGiveUp(ctx context.Context, q giveUpRequest) error {
	ctx, cancel := context.WithTimeout(ctx, 2*store.CommitWait)
	defer cancel()
	_, err := giveUpCall.Call(ctx, k.cfg.Router.Partition(q.Partition), q)
	switch {
	case errors.Is(err, wire.ErrInvalidOffset):
		return errNotListed
	case err != nil:
		return err
	}
	k.report(ctx, objectReport{Intact: []tier.Name{q.Lost}}) // ends the alert now, instead of at the next round of repairs
	return nil
}

var giveUpCall = route.PrimaryCall[giveUpRequest, route.None]{Code: cluster.CodeCommitGiveUp, Effect: command.Idempotent}

func (k *Keeper) serveGiveUp(ctx context.Context, part *store.Partition, q giveUpRequest) (route.None, error) {
	return route.None{}, k.cfg.Upkeep.Partition(part).GiveUpObject(ctx, q.Lost, q.Placeholder)
}
