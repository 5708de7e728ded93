package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// offloadLimit is how long an idle partition may take to seal, upload and offload all its messages.
	offloadLimit = 90 * time.Second
	// collectLimit is how long a dead object may remain: a new claim must last for one delay, and the object be dead in two rounds.
	collectLimit = 5 * deleteDelay
)

// finishTiering waits until all messages are offloaded, so that the final reads come from the store. It then compares the store with the
// manifests on the disks, which caches cannot hide.
func (w *world) finishTiering() {
	topics := slices.DeleteFunc(slices.Clone(w.topics), func(t *topic) bool { return t.tiering == nil })
	for _, t := range topics {
		w.insist("enable tiering of "+t.name, t.setTiered(true))
	}
	if w.bucket.cloned.Load() || !w.history.Intact(model.Metadata.Topic) { // a cluster that has lost metadata may not know its own claim
		w.insist("claim the store", func(ctx context.Context, c *client.Client) error {
			_, err := c.ClaimObjectStore(ctx, client.ClaimOptions{})
			return err
		})
	}
	c := w.newClient(w.reachable()...)
	defer w.closeClient(c)
	partitions := slices.DeleteFunc(partitionsOf(topics), w.history.MayFail)
	w.despiteStoreCut(func() {
		for _, p := range partitions {
			if why := w.await(offloadLimit, func() string { return w.describeLocal(c, p, new(wire.TieredPartition)) }); why != "" {
				w.fail(model.TieringProgress, "%v is not offloaded: %s", p, why)
				return
			}
		}
	})
	for _, p := range partitions {
		if w.ctx.Err() != nil {
			return
		} else if why := w.await(collectLimit, func() string { return w.describeManifests(c, p) }); why != "" {
			w.fail(model.Objects, "%v: %s", p, why)
		}
	}
}

// describeLocal reads a partition's status, and returns "" if it has no local message.
func (w *world) describeLocal(c *client.Client, p model.Partition, status *wire.TieredPartition) string {
	err := w.call(w.ctx, "operator", "tier status", connected(c, func(ctx context.Context, c *client.Client) error {
		topic, err := c.TieredTopic(ctx, w.topic(p.Topic).stream, p.Topic)
		if err == nil && int(p.ID) < len(topic.Partitions) {
			*status = topic.Partitions[p.ID]
		}
		return err
	}))
	if err != nil || !status.Known || status.LocalStart != status.End {
		return fmt.Sprintf("%+v, %v", *status, err)
	}
	return ""
}

// describeManifests returns "" if all replicas of an offloaded partition have the same manifest, and the store has its objects and no
// dead ones.
func (w *world) describeManifests(c *client.Client, p model.Partition) string {
	var status wire.TieredPartition
	if why := w.describeLocal(c, p, &status); why != "" || status.Objects == 0 {
		return why
	}
	all := slices.Collect(w.storedManifests(p))
	for i := range all { // a trim after the last checkpoint is only in the log
		all[i].Objects = slices.DeleteFunc(all[i].Objects, func(o tier.Object) bool { return o.Next <= status.Start })
	}
	first := all[0]
	for _, m := range all {
		if m.Generation != first.Generation || m.Epoch != first.Epoch || m.LocalStart != status.End || !slices.Equal(m.Objects, first.Objects) {
			return fmt.Sprintf("with the end at %d, the manifests are %+v and %+v", status.End, first, m)
		}
	}
	for _, o := range first.Objects {
		if name := w.bucket.nameOf(first.Name(first.group, o)); len(w.bucket.Content(name)) != int(o.Size) {
			return fmt.Sprintf("the manifest names %s, which is missing (deleted by a node: %t)", name, slices.Contains(w.bucket.Deleted(), name))
		}
	}
	dead := slices.DeleteFunc(w.bucket.objects(), func(o tier.Name) bool {
		order := slices.Compare([]uint64{o.Generation, uint64(o.Epoch), o.Next}, []uint64{first.Generation, uint64(first.Epoch), status.Start})
		return o.Group != first.group || order > 0
	})
	if len(dead) > 0 {
		return fmt.Sprint("dead objects remain: ", dead)
	}
	return ""
}

// awaitEmptyBucket requires that all topics have been deleted.
func (w *world) awaitEmptyBucket() {
	why := w.await(2*collectLimit, func() string { // a late upload may arrive meanwhile
		if left := w.bucket.objects(); len(left) > 0 {
			return fmt.Sprint(left)
		}
		return ""
	})
	if why != "" {
		w.fail(model.ResourcesReturn, "objects of deleted topics remain: %s", why)
	}
}
