package simulation

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/backup"
	"github.com/whippetmq/whippet/internal/simstore"
	"github.com/whippetmq/whippet/internal/tier"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// recoveryInterval is tiered.recovery_interval. As by default, it is below the delete delay.
const recoveryInterval = 2 * time.Second

// verifyRebuild rebuilds a standalone node from a copy of the store, and records its contents as reads. All messages have been uploaded.
func (w *world) verifyRebuild() {
	if !w.history.Intact(model.Metadata.Topic) || len(w.bucket.objects()) == 0 {
		return
	}
	began := w.now()
	var plan *backup.RebuildPlan
	if !sleep(w.ctx, 3*recoveryInterval) {
		return
	}
	if why := w.await(collectLimit, func() (why string) {
		plan, why = w.planRebuild()
		return why
	}); why != "" {
		w.fail(model.Backups, "the cluster cannot be rebuilt: %s", why)
		return
	}
	n := w.newNode(maxNodes)
	n.start()
	defer func() { n.stop() }() // never released: the node stays down
	c := w.newClientWith([]*node{n}, client.WithAddresses(address(n.host, clientPort)))
	defer w.closeClient(c)
	ctx, cancel := context.WithTimeout(w.ctx, offloadLimit)
	defer cancel()
	if err := connected(c, func(ctx context.Context, c *client.Client) error {
		return backup.Rebuild(ctx, c, plan, w.bucket.Store, nil)
	})(ctx); err != nil {
		w.fail(model.Backups, "the rebuild has failed: %v", err)
		return
	}
	for _, p := range w.partitions() {
		for from, more := uint64(0), w.topic(p.Topic).tiering != nil && w.history.Intact(p.Topic) && !w.history.MayFail(p); more; {
			r, err := w.poll(w.ctx, c, "the rebuilt cluster", p, from, 1000)
			if err != nil {
				w.fail(model.Backups, "%v of the rebuilt cluster cannot be read: %v", p, err)
				return
			}
			r.Span, r.Checks = w.since(began), model.Backups
			from, more = next(r)
			w.history.Read(r)
		}
	}
	w.rec.saw(clusterRebuilt)
}

// planRebuild copies the cluster's objects, since it still deletes some, and returns a plan or why there is none.
func (w *world) planRebuild() (*backup.RebuildPlan, string) {
	id, _, _ := strings.Cut(w.bucket.nameOf(tier.Name{}), "/")
	copied := simstore.New()
	for _, name := range w.bucket.Names(id) {
		if content := w.bucket.Content(name); content != nil {
			copied.Restore(name, content)
		}
	}
	lost, err := backup.FindLostCluster(w.ctx, copied, id, "")
	if err != nil {
		return nil, err.Error()
	}
	var plan *backup.RebuildPlan
	for _, text := range append([]string{""}, w.currentSettings().keys...) { // the leader may not have the newest key yet
		key, _ := base64.StdEncoding.DecodeString(text)
		if plan, err = lost.PlanRebuild(w.ctx, key, backup.BehindDamage); !errors.As(err, new(*tier.PointKeyError)) {
			break
		}
	}
	if err != nil || plan.Point == nil {
		return nil, fmt.Sprint("no usable recovery point: ", err)
	}
	return plan, ""
}
