package keeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/objstore"
	"github.com/whippetmq/whippet/wire"
)

// deleteBatch is the number of objects in one request.
const deleteBatch = 1000

type partition struct {
	topic *metadata.Topic
	metadata.Partition
}

// inventory is what a partition's primary reports. The floor is on the disks of a quorum.
type inventory struct {
	partition

	floor   tier.Floor
	objects []tier.Object
}

func (v inventory) name(o tier.Object) tier.Name {
	return tier.Name{Group: v.Group(), Generation: v.floor.Generation, Epoch: v.floor.Epoch, Base: o.Base, Next: o.Next, Sum: o.Sum}
}

// partitionSource is the collector's view of the cluster.
type partitionSource interface {
	// partitions returns all that exist at a committed index of the metadata.
	partitions(ctx context.Context) (_ map[group.ID]partition, index uint64, _ error)
	inventory(ctx context.Context, p partition) (inventory, error)
	logEnd(ctx context.Context, p partition) (uint64, error)
}

// observedFloor is a floor that a partition had reached at a time.
type observedFloor struct {
	tier.Floor

	at time.Time
}

// listing has the sizes of a group's objects in the store.
type listing struct {
	group    group.ID
	sizes    map[tier.Name]int64
	archived map[tier.Name]bool
}

// collector deletes dead objects and finds missing ones. Calls of collect must not overlap.
type collector struct {
	store  objstore.Store
	source partitionSource
	claims *claims
	delay  time.Duration
	clock  clock.Clock
	logger *slog.Logger

	floors map[group.ID]observedFloor
	lost   *lostObjects

	mu        sync.Mutex
	finished  uint64                               // the node time of the last complete round
	abandoned map[group.ID]map[tier.Name]time.Time // see findAbandoned; the inner maps are immutable
}

func newCollector(store objstore.Store, source partitionSource, claims *claims, cfg Config) *collector {
	return &collector{
		store: store, source: source, claims: claims, delay: cfg.DeleteDelay, clock: cfg.Clock, logger: cfg.Logger,
		floors: map[group.ID]observedFloor{}, lost: newLostObjects(), abandoned: map[group.ID]map[tier.Name]time.Time{},
	}
}

func (c *collector) report() (missing int, finished uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, count := range c.lost.counts() {
		missing += count
	}
	return missing, c.finished
}

// collect runs one round. A failure in one partition does not keep it from the others.
func (c *collector) collect(ctx context.Context) error {
	partitions, index, err := c.source.partitions(ctx)
	if err != nil {
		return err
	}
	var failure error
	visited := map[group.ID]bool{}
	for listed, err := range listGroups(ctx, c.store) {
		if err != nil {
			return err
		}
		visited[listed.group] = true
		if p, exists := partitions[listed.group]; exists {
			failure = cmp.Or(failure, c.collectPartition(ctx, p, listed))
		} else if listed.group.Created() <= index { // otherwise it was created during this round
			failure = cmp.Or(failure, c.deleteDead(ctx, listed, tier.DeletedFloor()))
		}
	}
	for id, p := range partitions {
		if !visited[id] && p.topic.Tiered() && ctx.Err() == nil { // it may have lost all its objects
			visited[id] = true
			failure = cmp.Or(failure, c.collectPartition(ctx, p, listing{group: id}))
		}
	}
	maps.DeleteFunc(c.floors, func(id group.ID, _ observedFloor) bool { return !visited[id] })
	c.mu.Lock()
	defer c.mu.Unlock()
	gone := func(id group.ID) bool { return !visited[id] || partitions[id].topic == nil }
	c.lost.forgetGroups(gone)
	maps.DeleteFunc(c.abandoned, func(id group.ID, _ map[tier.Name]time.Time) bool { return gone(id) })
	if failure == nil {
		c.finished = c.clock.Now()
	}
	return failure
}

func (c *collector) collectPartition(ctx context.Context, p partition, listed listing) error {
	v, err := c.source.inventory(ctx, p)
	if errors.Is(err, wire.ErrResourceNotFound) { // deleted during this round, which the next one confirms
		return nil
	} else if err != nil {
		return fmt.Errorf("partition %d of topic %s is unavailable: %w", p.ID, p.topic.Kafka.Name, err)
	}
	return cmp.Or(c.deleteDead(ctx, listed, v.floor), c.collectAbandoned(ctx, listed, v), c.findMissing(ctx, listed, v))
}

// deleteDead deletes the objects that are below both the given floor and one from at least the delay ago. The delay lets reads and
// lagging replicas finish with them.
func (c *collector) deleteDead(ctx context.Context, listed listing, floor tier.Floor) error {
	now := observedFloor{floor, time.Now()}
	earlier, known := c.floors[listed.group]
	if known && now.at.Sub(earlier.at) < c.delay {
		return nil
	}
	var dead []string
	for name := range listed.sizes {
		if known && earlier.Dead(name) && floor.Dead(name) {
			dead = append(dead, name.String())
		}
	}
	if err := c.deleteIfSole(ctx, dead); err != nil {
		return err
	}
	c.floors[listed.group] = now
	return nil
}

func (c *collector) deleteIfSole(ctx context.Context, names []string) error {
	slices.Sort(names)
	for batch := range slices.Chunk(names, deleteBatch) {
		if !c.claims.soleFor(c.delay) {
			return nil
		}
		request, cancel := context.WithTimeout(ctx, requestTimeout)
		err := c.store.Delete(request, batch)
		if cancel(); err != nil {
			return err
		}
	}
	return nil
}

var errListingStalled = errors.New("the listing of the object store has stalled")

// listGroups streams the segment objects by group, and skips names of any other form.
func listGroups(ctx context.Context, store objstore.Store) iter.Seq2[listing, error] {
	return func(yield func(listing, error) bool) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		stall := time.AfterFunc(requestTimeout, func() { cancel(errListingStalled) })
		defer stall.Stop()
		var current listing
		for object, err := range store.List(ctx, tier.DataPrefix) {
			stall.Stop()
			if err = cmp.Or(context.Cause(ctx), err); err != nil {
				yield(listing{}, err)
				return
			}
			if name, ok := tier.ParseName(object.Name); ok {
				if current.sizes == nil || name.Group != current.group {
					if current.sizes != nil && !yield(current, nil) {
						return
					}
					current = listing{name.Group, map[tier.Name]int64{}, map[tier.Name]bool{}}
				}
				if current.sizes[name] = object.Size; object.Archived {
					current.archived[name] = true
				}
			}
			stall.Reset(requestTimeout)
		}
		if current.sizes != nil {
			yield(current, nil)
		}
	}
}
