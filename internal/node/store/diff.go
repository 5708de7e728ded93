package store

import (
	"cmp"
	"slices"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/state/metadata"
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
	// Node is its replica ID.
	Node uint8
	// Current means that the catalog has everything that was committed when the node started. An older one may name a replica that has
	// been deleted since, which would restart empty and without its votes, or from the remains of its directory.
	Current bool
	// Reconciled is the catalog of the previous Diff that was Current, or nil. Only the topics that have changed since are compared.
	Reconciled *metadata.Catalog
	// Running reports whether a group has a replica that is running or starting, and the epoch of its incarnation.
	Running func(group.ID) (epoch uint64, ok bool)
	// Unreconciled replicas are compared in any case: those that were started outside of a Diff, or whose start failed.
	Unreconciled []Incarnation
	// Directories on disk, and the groups whose votes or suspect marks are Recorded, are checked for leftovers.
	Directories []Incarnation
	Recorded    []group.ID
}

// Actions make a node match a catalog. Their order is deterministic.
type Actions struct {
	Start   []Incarnation // after the Stop of an earlier incarnation has completed
	Stop    []Incarnation // stop the replica, remove its directory, and drop its votes
	Delete  []Incarnation // remove the directory
	Forget  []group.ID    // drop the votes and the suspect mark, which would otherwise keep the node suspect forever
	Changed []Incarnation // running replicas whose assignment or retention may have changed
	// Undecided means that the leftovers must be checked again, against a later catalog.
	Undecided bool
}

// Diff returns the actions that make a node match cat. It has no side effects.
func Diff(cat *metadata.Catalog, have Inventory) (a Actions) {
	if !cat.InService() {
		return Actions{Undecided: true}
	}
	if have.Current {
		a.compareChanges(cat, have)
	} else {
		a.Undecided = true // a directory that this catalog names may never get a replica, which would have deleted it
	}
	if len(have.Directories)+len(have.Recorded) > 0 {
		a.addLeftovers(cat, have)
	}
	return a
}

// compareChanges compares the groups whose placement may have changed with their replicas.
func (a *Actions) compareChanges(cat *metadata.Catalog, have Inventory) {
	compare := func(ref metadata.GroupRef) (unchanged Incarnation, ok bool) {
		want, _, assigned := IncarnationOf(cat, ref, have.Node)
		epoch, running := have.Running(ref.Group())
		if running && (Incarnation{ref, epoch}).newerThan(cat) {
			return want, false
		}
		if running && assigned && epoch == want.Epoch {
			return want, true
		}
		if running {
			a.Stop = append(a.Stop, Incarnation{ref, epoch})
		}
		if assigned {
			a.Start = append(a.Start, want)
		}
		return want, false
	}
	update := func(ref metadata.GroupRef) {
		if i, keeps := compare(ref); keeps {
			a.Changed = append(a.Changed, i)
		}
	}
	for _, i := range have.Unreconciled {
		if compare(i.GroupRef); !i.Assigned(cat, have.Node) && !i.newerThan(cat) {
			a.Stop = append(a.Stop, i)
		}
	}
	for before, after := range cat.ChangedTopics(have.Reconciled) {
		if before.SameStorage(after) && slices.Equal(before.Subscriptions(), after.Subscriptions()) {
			continue
		}
		for _, k := range keysOf(before) {
			if _, _, exists := k.find(cat); !exists {
				compare(k.ref())
			}
		}
		for _, k := range keysOf(after) {
			update(k.ref())
		}
	}
	for _, mp := range cat.Coordinators() {
		update(metadata.CoordinatorRef(mp))
	}
	if have.Reconciled != nil {
		for _, mp := range have.Reconciled.Coordinators() {
			compare(metadata.CoordinatorRef(mp)) // it may have been discarded
		}
		if before, after := have.Reconciled.NodeTable(), cat.NodeTable(); before != after { // a node may have been declared dead
			dead := before.HasDead() || after.HasDead()
			for ref, mp := range cat.Assignments() {
				if dead || mp.Epoch() != 0 {
					update(ref)
				}
			}
		}
	}
	a.Start, a.Changed = sortedSet(a.Start, byName), sortedSet(a.Changed, byName)
	a.Stop = sortedSet(a.Stop, byGroup)
}

func byGroup(x, y Incarnation) int { return cmp.Compare(x.Group(), y.Group()) }

func byName(x, y Incarnation) int {
	return cmp.Or(cmp.Compare(x.Stream, y.Stream), cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
}

func sortedSet(list []Incarnation, compare func(x, y Incarnation) int) []Incarnation {
	slices.SortFunc(list, compare)
	return slices.Compact(list)
}

// addLeftovers finds the remains of replicas that were deleted or moved while the node was down, or whose removal was interrupted.
func (a *Actions) addLeftovers(cat *metadata.Catalog, have Inventory) {
	for _, i := range have.Directories {
		switch epoch, running := have.Running(i.Group()); {
		case i.Assigned(cat, have.Node), running && epoch == i.Epoch:
		case i.newerThan(cat): // a node that has just started has an old catalog
			a.Undecided = true
		default:
			a.Delete = append(a.Delete, i)
		}
	}
	held := map[group.ID]bool{group.Metadata: true}
	for mp := range cat.Replicated() {
		held[mp.Group()] = mp.Holds(have.Node)
	}
	for _, id := range have.Recorded {
		switch _, running := have.Running(id); {
		case held[id], running:
		case !have.Current || id.Created() > cat.Index(): // votes carry no epoch, so they may belong to a later incarnation
			a.Undecided = true
		default:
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
