package simulation

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// recoveryInterval is tiered.recovery_interval. As by default, it is below the delete delay.
const recoveryInterval = 2 * time.Second

// verifyRebuild rebuilds a standalone node from a copy of the store, and records its contents as reads. All messages have been uploaded.
func (w *world) verifyRebuild() {
	if !w.history.Intact(model.Metadata.Topic) || len(w.bucket.objects()) == 0 {
		return
	}
	schemasAsOf := w.awaitSchemaUpload()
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
	w.rebuild(plan, w.newRand(tieringStream), w.partitions(), schemasAsOf, func(r model.Read) {
		r.Span = w.since(began)
		w.history.Read(r)
	})
	w.rec.saw(clusterRebuilt)
}

// rebuildFromNow copies the store in the middle of the steps, as a disaster would leave it. A cluster is later rebuilt from the copy. Its
// partitions may begin and end anywhere, but have all messages in between.
func rebuildFromNow(s *step) bool {
	if len(s.bucket.objects()) == 0 || s.bucket.hasCorruptObject() {
		return false
	}
	plan, why := s.planRebuild()
	if why != "" {
		s.log("operator", "rebuild: %s", why)
		return false
	}
	history := s.since(0)
	s.afterRecovery(func() {
		if len(s.currentSettings().removedKeys) > 0 || !s.history.Intact(model.Metadata.Topic) {
			return
		}
		original := slices.DeleteFunc(s.partitions(), func(p model.Partition) bool { return !s.history.Untouched(p.Topic) })
		s.rebuild(plan, s.rng, original, 0, func(r model.Read) {
			if len(r.Records) > 0 {
				if r.Span = history; r.From == 0 {
					r.From = r.Records[0].Offset
				}
				s.history.Read(r)
			}
		})
	})
	return true
}

// hasCorruptObject is true while a fault has damaged an object. Nothing would restore it in a copy of the store.
func (b *bucket) hasCorruptObject() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name, u := range b.uploads {
		if u.withheld && b.Content(name) != nil {
			return true
		}
	}
	return false
}

// rebuild executes a plan in a new standalone node, and reads its partitions. In half of the runs the node is killed in the middle, and
// the operator repeats the command.
func (w *world) rebuild(
	plan *backup.RebuildPlan, rng *rand.Rand, partitions []model.Partition, schemasAsOf model.Time, record func(model.Read),
) {
	n := w.newNode(maxNodes)
	n.start()
	defer func() { n.stop() }() // never released: the node stays down
	c := w.newClientWith([]*node{n}, client.WithAddresses(address(n.host, clientPort)))
	defer w.closeClient(c)
	ctx, cancel := context.WithTimeout(w.ctx, offloadLimit)
	defer cancel()
	run := connected(c, func(ctx context.Context, c *client.Client) error {
		return backup.Rebuild(ctx, c, plan, w.bucket.Store, nil)
	})
	done := oneIn(rng, 2) && c.Connect(ctx) == nil && n.killDuring(ctx, 1+rng.IntN(pick(rng, 20, 100)), run) == nil
	if !done {
		if err := run(ctx); err != nil {
			w.fail(model.Backups, "the rebuild has failed: %v", err)
			return
		}
	}
	w.verifyRegistryCopy(rebuiltRegistry, n, schemasAsOf)
	for _, p := range partitions {
		for from, more := uint64(0), w.topic(p.Topic).tiering != nil && !w.history.MayFail(p); more; {
			r, err := w.poll(w.ctx, c, "the rebuilt cluster", p, from, 1000)
			if err != nil {
				w.fail(model.Backups, "%v of the rebuilt cluster cannot be read: %v", p, err)
				return
			}
			r.Checks = model.Backups
			from, more = next(r)
			record(r)
		}
	}
}

// killDuring runs a command. If that makes the node change its files so many times, the node restarts and the command is interrupted.
func (n *node) killDuring(ctx context.Context, changes int, command func(context.Context) error) error {
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	var restart sync.WaitGroup
	defer restart.Wait()
	defer n.addDiskFault(func(op vfs.Op) (time.Duration, error) {
		if op.Kind.Changes() {
			if changes--; changes == 0 {
				restart.Go(func() {
					n.kill()()
					interrupt()
				})
			}
		}
		return 0, nil
	})()
	return command(ctx)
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
