package backup

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/objstore"
)

// LostCluster is what a listing shows of a cluster in an object store.
type LostCluster struct {
	ID string // its prefix

	archive   tier.Archive
	groups    map[group.ID]uint64 // the size of each partition's objects
	lastPoint uint64              // µs; 0 = it has no recovery point
}

// FindLostCluster lists a store, and returns the cluster with an id or, without one, the only cluster other than the target.
func FindLostCluster(ctx context.Context, store objstore.Store, id, target string) (*LostCluster, error) {
	prefix := ""
	if id = strings.ToLower(strings.TrimSuffix(id, "/")); id != "" {
		if prefix = id + "/"; !isClusterID(id) {
			return nil, fmt.Errorf("invalid cluster %q: expected the 32 hexadecimal digits of its prefix in %s", id, store)
		} else if id == target {
			return nil, fmt.Errorf("%s is the cluster that you are connected to: rebuild into an empty cluster", id)
		}
	}
	found := map[string]*LostCluster{}
	if err := tier.Walk(ctx, store, prefix, func(o objstore.Object) {
		id, rest, _ := strings.Cut(o.Name, "/")
		name, isData := tier.ParseName(rest)
		point, isPoint := tier.ParsePointName(rest)
		if !isData && !isPoint || !isClusterID(id) || id == target {
			return
		}
		if found[id] == nil {
			found[id] = &LostCluster{ID: id, archive: tier.NewArchive(store, id), groups: map[group.ID]uint64{}}
		}
		if isData {
			found[id].groups[name.Group] += uint64(o.Size)
		} else {
			found[id].lastPoint = point.Time
		}
	}); err != nil {
		return nil, err
	}
	ids := slices.Sorted(maps.Keys(found))
	switch {
	case len(ids) == 1:
		return found[ids[0]], nil
	case id != "":
		return nil, fmt.Errorf("%s has no objects of cluster %s", store, id)
	case len(ids) == 0:
		return nil, fmt.Errorf("%s has no objects of another cluster: the location must be the lost cluster's tiered.location", store)
	}
	for i, id := range ids {
		ids[i] = found[id].describe()
	}
	return nil, fmt.Errorf("%s has %d clusters; name one after the location:\n  %s", store, len(ids), strings.Join(ids, "\n  "))
}

func isClusterID(text string) bool {
	id, err := hex.DecodeString(text)
	return err == nil && len(id) == len(tier.Identity{}.Cluster)
}

func (l *LostCluster) describe() string {
	var size uint64
	for _, n := range l.groups {
		size += n
	}
	if l.lastPoint == 0 {
		return fmt.Sprintf("%s  %s, no recovery point", l.ID, units.Size(size))
	}
	return fmt.Sprintf("%s  %s, last recovery point %s", l.ID, units.Size(size), time.UnixMicro(int64(l.lastPoint)).UTC().Format(time.RFC3339))
}

// UnnamedPartition has objects, but is in no recovery point.
type UnnamedPartition struct {
	// Set is shared by the partitions that were created together: it is the metadata index of their creation.
	Set       uint64 `json:"set"`
	Partition uint32 `json:"partition_id"`
	Start     uint64 `json:"start"`
	End       uint64 `json:"end"`
	Size      uint64 `json:"size"`
	LastTime  uint64 `json:"last_record_at"` // µs
}

// unnamed describes the partitions that were created after a metadata index.
func (l *LostCluster) unnamed(ctx context.Context, after uint64) ([]UnnamedPartition, error) {
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(l.groups)), func(id group.ID) bool { return id.Created() <= after })
	all := make([]UnnamedPartition, len(ids))
	return all, inParallel(ctx, len(ids), func(ctx context.Context, i int) error {
		id := ids[i]
		r, err := tier.Survey(ctx, l.archive, id, tier.Floor{}, 0)
		all[i] = UnnamedPartition{id.Created(), id.Partition(), r.First().Start, r.Last().End(), l.groups[id], r.Last().LastTime()}
		return err
	})
}

// groupsOf returns the groups of some sets by partition, and 0 for a partition without objects.
func (l *LostCluster) groupsOf(sets []uint64, partitions uint32) ([]group.ID, error) {
	byPartition, needed := map[uint32]group.ID{}, uint32(0)
	for _, set := range sets {
		exists := false
		for id := range l.groups {
			if id.Created() != set {
				continue
			}
			byPartition[id.Partition()], needed = max(byPartition[id.Partition()], id), max(needed, id.Partition()+1)
			exists = true
		}
		if !exists {
			return nil, fmt.Errorf("cluster %s has no objects of set %d", l.ID, set)
		}
	}
	if partitions = cmp.Or(partitions, needed); partitions < needed || partitions > maxImportedPartitions {
		return nil, fmt.Errorf("the number of partitions must be between %d and %d", needed, maxImportedPartitions)
	}
	groups := make([]group.ID, partitions)
	for partition, id := range byPartition {
		groups[partition] = id
	}
	return groups, nil
}
