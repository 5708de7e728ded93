package store

import (
	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// Serves reports whether clients may be served from the replica: it has not been stopped, and is a voter or has yet to start. A learner
// may lack any part of the log, an emptied voter lacks all of it, and a removed replica no longer learns of new entries.
func (r *Replica) Serves() bool {
	if r.Deleted() || !r.Running() {
		return !r.Deleted()
	}
	members := r.raft.Mover().Members()
	return members.IsVoter(members.Self()) && !r.raft.Mover().Lost()
}

// Voters returns the nodes of the voters in the replica's applied configuration.
func (r *Replica) Voters() (nodes []uint64) {
	for _, id := range r.raft.Mover().Members().Voters() {
		nodes = append(nodes, membership.Node(id))
	}
	return nodes
}

// Assigned reports whether the catalog names this node among those that keep a replica of a group.
func (s *Store) Assigned(mp metadata.Partition) bool { return mp.Holds(s.node()) }

// Local returns the replica of a partition that [Replica.Serves], or nil if this node has none.
func (s *Store) Local(k Key) *Partition {
	part := s.lookup(k.GroupID())
	if part == nil {
		if t, mp, exists := k.find(s.Catalog()); exists && s.Assigned(mp) {
			part = s.Partition(t, mp)
		}
	}
	if part == nil || !part.Serves() {
		return nil
	}
	return part
}

// Lookup returns the replica of a partition in whatever role, or nil. It never starts one.
func (s *Store) Lookup(id group.ID) *Partition { return s.lookup(id) }

// KeysOf returns the keys of a topic's partitions.
func KeysOf(t *metadata.Topic) []Key { return keysOf(t) }

// LocalCoordinator is Local for a coordinator.
func (s *Store) LocalCoordinator(mp metadata.Partition) *Coordinator {
	if !s.Assigned(mp) {
		return nil
	}
	if c := s.Coordinator(mp); c != nil && c.Serves() {
		return c
	}
	return nil
}

// Find looks the partition up in a catalog; false = it has been deleted.
func (k Key) Find(cat *metadata.Catalog) (*metadata.Topic, metadata.Partition, bool) {
	return k.find(cat)
}

// Led returns the terms of the partitions and coordinators of which this node is the ready leader.
func (s *Store) Led() map[group.ID]uint64 {
	led := map[group.ID]uint64{}
	add := func(r *Replica) {
		if term := r.ledTerm(); term != 0 {
			led[r.id] = term
		}
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, part := range s.parts {
		add(&part.Replica)
	}
	for _, c := range s.coordinators {
		add(&c.Replica)
	}
	return led
}

// ledTerm returns the term in which this node leads the group, or 0. r may be nil.
func (r *Replica) ledTerm() uint64 {
	if r == nil || !r.Running() {
		return 0
	}
	// Leadership reads the term first: the second call confirms that this node has led in that term.
	if l := r.Leadership(); l.Ready && r.Leadership() == l {
		return l.Term
	}
	return 0
}

// TakeLeadershipChanges is Led for the groups that may have changed since the previous call, with 0 for those that this node does not
// lead. The receiver of LeadershipChanged must call it after each signal.
func (s *Store) TakeLeadershipChanges() map[group.ID]uint64 {
	terms := map[group.ID]uint64{}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for id := range s.cfg.Host.TakeSignaled() {
		terms[id] = s.replica(id).ledTerm()
	}
	return terms
}

// LeadershipChanged is signaled when this node begins or ceases to lead a group. It has one receiver.
func (s *Store) LeadershipChanged() <-chan struct{} { return s.cfg.Host.LeadershipChanged() }
