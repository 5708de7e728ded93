package keeper

import (
	"context"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/wire"
)

const (
	// reportPause is the least time between two reports of a node's readers. A stuck consumer meets the same object every second.
	reportPause = 5 * time.Second
	// minRepairPause is the pause after the first round of repairs. It doubles up to the delete delay.
	minRepairPause = time.Second
)

// objectReport is what a node has found out about objects. Intact ones have been verified completely.
type objectReport struct {
	Lost, Intact []tier.Name
	Trimmed      bool `json:",omitempty"` // see store.Store.TierTrimmed
}

type replaceRequest struct {
	Partition store.Key
	Bases     []uint64
}

// LostObjects returns the number of lost objects by partition. It is empty except on the metadata leader.
func (k *Keeper) LostObjects() map[group.ID]int {
	if d := k.duties.Load(); d != nil {
		return d.collector.lost.counts()
	}
	return nil
}

// reportLosses passes on what this node's readers find, until ctx ends.
func (k *Keeper) reportLosses(ctx context.Context) {
	for ; ctx.Err() == nil; clock.Sleep(ctx, reportPause) {
		k.report(ctx, objectReport{Lost: k.bucket.Losses().Take(ctx)})
	}
}

// report tells the metadata leader. If that fails, reportLosses repeats the losses.
func (k *Keeper) report(ctx context.Context, r objectReport) {
	if len(r.Lost)+len(r.Intact) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, store.ReadWait)
	defer cancel()
	if _, err := reportCall.Call(ctx, k.cfg.Router, r); err != nil {
		for _, name := range r.Lost {
			k.bucket.Losses().Add(name)
		}
	}
}

var reportCall = route.MetadataCall[objectReport, route.None]{Code: cluster.CodeReportObjects, Effect: command.Idempotent}

func (k *Keeper) serveReport(_ context.Context, r objectReport) (route.None, error) {
	d := k.duties.Load()
	if d == nil {
		return route.None{}, wire.ErrTransientNotAccepted
	}
	for i, name := range slices.Concat(r.Lost, r.Intact) {
		d.collector.lost.set(name, i < len(r.Lost))
	}
	if r.Trimmed {
		d.trimmed.Store(true)
	}
	return route.None{}, nil
}

// repairLosses has lost objects uploaded again from local segments, until ctx ends. It also drops reports of objects that were deleted on
// purpose, which a lagging replica may make.
func (k *Keeper) repairLosses(ctx context.Context, c *collector) {
	var retry <-chan time.Time
	for pause := minRepairPause; clock.Sleep(ctx, minRepairPause); {
		select {
		case <-c.lost.added:
			pause = minRepairPause
		case <-retry:
			pause = min(2*pause, k.cfg.DeleteDelay)
		case <-ctx.Done():
			return
		}
		if partitions, _, err := c.source.partitions(ctx); err == nil {
			c.lost.forgetGroups(func(id group.ID) bool { return partitions[id].topic == nil })
			for id := range c.lost.counts() {
				if p, exists := partitions[id]; exists {
					k.repairPartition(ctx, c, p)
				}
			}
		}
		if retry = nil; len(c.lost.counts()) > 0 {
			retry = time.After(pause)
		}
	}
}

// repairPartition leaves the objects in the list after any failure, so the next round tries again.
func (k *Keeper) repairPartition(ctx context.Context, c *collector, p partition) {
	v, err := c.source.inventory(ctx, p)
	if err != nil {
		return
	}
	lost := c.lost.within(v)
	localStart, err := k.localStart(ctx, p)
	local := slices.DeleteFunc(lost, func(o tier.Object) bool { return o.Next <= localStart })
	if err != nil || len(local) == 0 || c.recheck(ctx, v, local) != nil {
		return
	}
	q := replaceRequest{Partition: store.KeyOf(p.topic, p.Partition)}
	for _, o := range c.lost.within(v) {
		if o.Next > localStart {
			q.Bases = append(q.Bases, o.Base)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	_, _ = replaceCall.Call(ctx, k.cfg.Router.Partition(q.Partition), q)
}

func (k *Keeper) localStart(ctx context.Context, p partition) (uint64, error) {
	status := k.PartitionStatuses(ctx, store.KeyOf(p.topic, p.Partition))[0]
	if status == nil {
		return 0, wire.ErrTransientNotAccepted
	}
	return status.LocalStart, nil
}

var replaceCall = route.PrimaryCall[replaceRequest, route.None]{Code: cluster.CodeReplaceObjects, Effect: command.Idempotent}

func (k *Keeper) serveReplace(_ context.Context, part *store.Partition, q replaceRequest) (route.None, error) {
	return route.None{}, k.cfg.Upkeep.Partition(part).ReplaceObjects(q.Bases)
}
