package store

import "github.com/whippetmq/whippet/internal/replica"

// Location names a group's replica on a node.
type Location = replica.Location

// OutOfSync returns the followers that are out of sync in the groups that this node leads.
func (s *Store) OutOfSync() *replica.OutOfSync { return s.cfg.Host.OutOfSync() }

// RecoveryElections lists the recovery elections that this node holds.
func (s *Store) RecoveryElections() []replica.RecoveryElection { return s.cfg.Host.RecoveryElections() }

// Diverged is [replica.Host.Diverged].
func (s *Store) Diverged() []replica.GroupID { return s.cfg.Host.Diverged() }

// HasSuspectReplica is [replica.Host.HasSuspectReplica].
func (s *Store) HasSuspectReplica(id replica.GroupID) bool { return s.cfg.Host.HasSuspectReplica(id) }

// KeepsUpWith is [replica.Host.KeepsUpWith].
func (s *Store) KeepsUpWith(follower, leader uint64) bool {
	return s.cfg.Host.KeepsUpWith(follower, leader)
}

// JustRestarted is [replica.Host.JustRestarted].
func (s *Store) JustRestarted(node uint64) bool { return s.cfg.Host.JustRestarted(node) }
