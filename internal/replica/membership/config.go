// Package membership describes which replicas form a group, from the point of view of one of them.
package membership

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// Config is one configuration of a group. It is immutable, so any goroutine may use it; callers must not modify what its methods return.
type Config struct {
	self   uint64
	state  *raftpb.ConfState
	peers  []uint64 // the other voters, then the other learners
	voters int      // how many of peers are voters
	sole   bool
}

// New returns the configuration that state describes, as seen by the replica self. It keeps state, which must not be modified afterwards.
func New(self uint64, state *raftpb.ConfState) *Config {
	isSelf := func(id uint64) bool { return id == self }
	voters := slices.DeleteFunc(slices.Clone(state.Voters), isSelf)
	c := &Config{self: self, state: state, peers: slices.DeleteFunc(slices.Concat(voters, state.Learners), isSelf), voters: len(voters)}
	c.sole = len(state.Voters) == 1 && c.IsVoter(self) && len(state.Learners) == 0 && !c.Joint()
	return c
}

// Self returns the raft ID of the local replica.
func (c *Config) Self() uint64 { return c.self }

// Peers returns all other replicas, voters first.
func (c *Config) Peers() []uint64 { return c.peers }

// OtherVoters returns the voters other than the local replica.
func (c *Config) OtherVoters() []uint64 { return c.peers[:c.voters:c.voters] }

// Voters returns all voters.
func (c *Config) Voters() []uint64 { return c.state.Voters }

// IsVoter reports whether a replica is a voter.
func (c *Config) IsVoter(id uint64) bool { return slices.Contains(c.state.Voters, id) }

// IsLearner reports whether a replica is a learner.
func (c *Config) IsLearner(id uint64) bool { return slices.Contains(c.state.Learners, id) }

// Quorum returns the size of a majority of the voters.
func (c *Config) Quorum() int { return len(c.state.Voters)/2 + 1 }

// Sole reports whether the local replica is the only voter and the group has no learners.
func (c *Config) Sole() bool { return c.sole }

// Joint reports whether a joint consensus is in progress. This release starts none.
func (c *Config) Joint() bool { return len(c.state.VotersOutgoing) > 0 }

// ConfState returns the configuration as raft and checkpoints represent it.
func (c *Config) ConfState() *raftpb.ConfState { return c.state }
