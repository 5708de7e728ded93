package membership

import (
	"errors"
	"fmt"
	"slices"
)

// MaxNode is the highest node ID.
const MaxNode = 1<<nodeBits - 1

const nodeBits = 8

// ID returns the raft ID of the replica that the assignment of an epoch added to a node. A founder has epoch 0, so its raft ID is its
// node ID. Raft IDs are never reused: an empty replica under an old ID could elect a member whose configuration is outdated.
func ID(epoch, node uint64) uint64 { return epoch<<nodeBits | node }

// Node returns the node of a raft ID.
func Node(id uint64) uint64 { return id & MaxNode }

// Epoch returns the epoch of a raft ID.
func Epoch(id uint64) uint64 { return id >> nodeBits }

// Assignment is the desired membership of a group, in raft IDs. The zero value means that the group is as it was created.
type Assignment struct {
	Epoch    uint64   // increases with every change of Voters or Learners
	Voters   []uint64 // the desired voters
	Learners []uint64 // the desired permanent learners
	Replicas []uint64 // all replicas that keep their files: those above, and those that are being removed
	Dead     []uint64 // the replicas whose nodes were declared dead; it can change within an epoch, also within epoch 0

	// TableIndex is the log index of the node table that this was derived from. It orders the assignments; see OlderThan.
	TableIndex uint64
}

// Validate returns an error unless the assignment is one that a group can reach.
func (a *Assignment) Validate() error {
	if a.Epoch == 0 {
		if len(a.Voters)+len(a.Learners)+len(a.Replicas) > 0 {
			return errors.New("assignment of epoch 0 names replicas")
		}
		return nil
	}
	if len(a.Voters) == 0 {
		return errors.New("assignment has no voters")
	}
	wanted := slices.Concat(a.Voters, a.Learners)
	for _, id := range wanted {
		if !slices.Contains(a.Replicas, id) {
			return fmt.Errorf("assignment does not keep the replica on node %d", Node(id))
		}
	}
	for _, ids := range [][]uint64{wanted, a.Replicas} {
		for i, id := range ids {
			switch {
			case Node(id) == 0 || Epoch(id) > a.Epoch:
				return fmt.Errorf("assignment of epoch %d has the invalid raft ID %#x", a.Epoch, id)
			case onNode(ids[:i], Node(id)) != 0:
				return fmt.Errorf("assignment has two replicas on node %d", Node(id))
			}
		}
	}
	return nil
}

// Clone returns a copy that shares no memory with a.
func (a *Assignment) Clone() *Assignment {
	c := *a
	c.Voters, c.Learners, c.Replicas, c.Dead = slices.Clone(a.Voters), slices.Clone(a.Learners), slices.Clone(a.Replicas), slices.Clone(a.Dead)
	return &c
}

// OlderThan reports whether b supersedes a. The table decides first: an assignment that was learned from a peer may belong to a history
// that the metadata has lost, and then has a higher epoch than its successors.
func (a *Assignment) OlderThan(b *Assignment) bool {
	return a.TableIndex < b.TableIndex || a.TableIndex == b.TableIndex && a.Epoch < b.Epoch
}

// Others returns the replicas other than self.
func (a *Assignment) Others(self uint64) []uint64 { return without(a.Replicas, self) }

// Redundant reports whether the group has several voters after this move, and had several replicas before it. Otherwise a single voter
// may have committed entries during the move, which releases before 0.7.0 do even after they have promoted a second.
func (a *Assignment) Redundant() bool {
	earlier := 0
	for _, id := range a.Replicas {
		if Epoch(id) < a.Epoch {
			earlier++
		}
	}
	return len(a.Voters) > 1 && earlier > 1
}

func (a *Assignment) wants(id uint64) bool {
	return slices.Contains(a.Voters, id) || slices.Contains(a.Learners, id)
}

// Electorate returns the other replicas that must answer in a recovery election. These are the assigned replicas, because a deleted one
// never answers and a replica that has lost its files does not know the new ones. If the assignment is outdated, they are the members of
// the applied configuration and of the newest logged one, which may be nil.
//
// Replicas on nodes that were declared dead are left out. leaving lists the non-voters that the assignment drops, such as the destination
// of a cancelled move.
func Electorate(applied, logged *Config, a *Assignment) (all, leaving []uint64) {
	if logged == nil {
		logged = applied
	}
	dead := func(id uint64) bool { return slices.Contains(a.Dead, id) }
	if a.Epoch == 0 || a.Epoch < logged.target.Epoch {
		return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(slices.Concat(applied.peers, logged.peers)))), dead), nil
	}
	all = slices.DeleteFunc(a.Others(applied.self), dead)
	for _, id := range all {
		if !a.wants(id) && !applied.IsVoter(id) && !logged.IsVoter(id) {
			leaving = append(leaving, id)
		}
	}
	return all, leaving
}

// onNode returns the ID that is on a node, or 0.
func onNode(ids []uint64, node uint64) uint64 {
	for _, id := range ids {
		if Node(id) == node {
			return id
		}
	}
	return 0
}

func without(ids []uint64, id uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(ids), func(other uint64) bool { return other == id })
}
