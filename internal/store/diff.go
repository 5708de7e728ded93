package store

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/internal/group"
	"github.com/whippetmq/whippet/internal/metadata"
)

// Key identifies a partition. Stream, topic and partition ids are reused; the metadata index of the creation is not.
type Key struct {
	Stream, Topic, ID uint32
	Created           uint64
}

// KeyOf returns the key of a partition of t.
func KeyOf(t *metadata.Topic, mp metadata.Partition) Key {
	return Key{t.Stream, t.ID, mp.ID, mp.Created}
}

// GroupID returns the id of the partition's Raft group.
func (k Key) GroupID() group.ID { return group.Partition(k.Created, k.ID) }

// find looks the partition up in a catalog; false = it has been deleted.
func (k Key) find(cat *metadata.Catalog) (*metadata.Topic, metadata.Partition, bool) {
	mp, ok := cat.Partition(k.Stream, k.Topic, k.ID)
	if !ok || mp.Created != k.Created {
		return nil, metadata.Partition{}, false
	}
	return cat.StreamByID(k.Stream).TopicByID(k.Topic), mp, true
}

// Inventory is what a node has.
type Inventory struct {
	// Reconciled is the catalog of the previous Diff, or nil. Only the topics that have changed since are compared.
	Reconciled *metadata.Catalog
	// Running reports whether a replica is running, starting or stopping.
	Running func(group.ID) bool
	// Unsettled replicas are compared in any case: those that were started outside of a Diff, or whose start failed.
	Unsettled []Key
	// Directories on disk, and the groups whose votes or suspect marks are Remembered, are checked for leftovers.
	Directories []Key
	Remembered  []group.ID
}

// Actions make a node match a catalog. Their order is deterministic.
type Actions struct {
	Start   []Key
	Stop    []Key      // stop the replica, then Delete
	Delete  []Key      // remove the directory, then Forget
	Forget  []group.ID // drop the votes and the suspect mark, which would otherwise keep the node suspect forever
	Changed []Key      // running replicas whose retention may have changed
	// Coordinators are to be started. They are never stopped.
	Coordinators []metadata.Partition
	// Undecided means that a directory or a remembered group is newer than the catalog, and must be checked against a later one.
	Undecided bool
}

// Diff returns the actions that make a node match cat. It has no side effects.
func Diff(cat *metadata.Catalog, have Inventory) (a Actions) {
	if !cat.Bootstrapped() {
		return Actions{Undecided: true}
	}
	for _, k := range have.Unsettled {
		if _, _, exists := k.find(cat); !exists {
			a.Stop = append(a.Stop, k)
		} else if !have.Running(k.GroupID()) {
			a.Start = append(a.Start, k)
		}
	}
	for before, after := range cat.ChangedTopics(have.Reconciled) {
		if before.SameStorage(after) {
			continue
		}
		for _, k := range keysOf(before) {
			if _, _, exists := k.find(cat); !exists && have.Running(k.GroupID()) {
				a.Stop = append(a.Stop, k)
			}
		}
		for _, k := range keysOf(after) {
			if have.Running(k.GroupID()) {
				a.Changed = append(a.Changed, k)
			} else {
				a.Start = append(a.Start, k)
			}
		}
	}
	for _, mp := range cat.Coordinators() {
		if !have.Running(mp.Group()) {
			a.Coordinators = append(a.Coordinators, mp)
		}
	}
	slices.SortFunc(a.Start, func(x, y Key) int {
		return cmp.Or(cmp.Compare(x.Stream, y.Stream), cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.ID, y.ID))
	})
	slices.SortFunc(a.Stop, func(x, y Key) int { return cmp.Compare(x.GroupID(), y.GroupID()) })
	a.Start, a.Stop = slices.Compact(a.Start), slices.Compact(a.Stop)
	if len(have.Directories)+len(have.Remembered) > 0 {
		a.addLeftovers(cat, have)
	}
	return a
}

// addLeftovers finds the remains of partitions that were deleted while the node was down, or whose removal was interrupted.
func (a *Actions) addLeftovers(cat *metadata.Catalog, have Inventory) {
	skip := map[group.ID]bool{group.Metadata: true}
	for mp := range cat.Replicated() {
		skip[mp.Group()] = true
	}
	isLeftover := func(id group.ID) bool {
		if skip[id] || have.Running(id) {
			return false
		}
		newer := id.Created() > cat.Index() // a node that has just started has an old catalog
		a.Undecided = a.Undecided || newer
		return !newer
	}
	for _, k := range have.Directories {
		if isLeftover(k.GroupID()) {
			a.Delete, skip[k.GroupID()] = append(a.Delete, k), true
		}
	}
	for _, id := range have.Remembered {
		if isLeftover(id) {
			a.Forget = append(a.Forget, id)
		}
	}
}

func keysOf(t *metadata.Topic) (keys []Key) {
	if t != nil {
		for _, mp := range t.Partitions {
			keys = append(keys, KeyOf(t, mp))
		}
	}
	return keys
}
