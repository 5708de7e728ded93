// Package membership describes which replicas form a group, from the point of view of one of them, and computes the steps that
// take a group to its assigned members. It does no I/O.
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

	index       uint64     // of the entry that it results from; 0 if it comes from a checkpoint or lists the founders
	target      Assignment // as recorded in the log, without Replicas
	provisional bool
}

// New returns the configuration that state describes, as seen by the replica self. It keeps state, which must not be modified afterwards.
func New(self uint64, state *raftpb.ConfState) *Config {
	isSelf := func(id uint64) bool { return id == self }
	voters := slices.DeleteFunc(slices.Clone(state.Voters), isSelf)
	c := &Config{self: self, state: state, peers: slices.DeleteFunc(slices.Concat(voters, state.Learners), isSelf), voters: len(voters)}
	c.sole = len(state.Voters) == 1 && c.IsVoter(self) && len(state.Learners) == 0 && !c.Joint()
	return c
}

// Alone returns the configuration of a replica that is the only member, and has reached the target of its own epoch.
func Alone(self uint64) *Config {
	c := New(self, &raftpb.ConfState{Voters: []uint64{self}})
	c.target = Assignment{Epoch: Epoch(self), Voters: c.Voters()}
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

// AsProvisional returns the configuration for a sole voter that may have missed changes. It is not Sole, so a suspect replica must hold a
// recovery election.
func (c *Config) AsProvisional() *Config {
	p := *c
	p.sole, p.provisional = false, true
	return &p
}

// Provisional reports whether the configuration comes from AsProvisional.
func (c *Config) Provisional() bool { return c.provisional }

// OnNode returns the raft ID of the member on a node, or 0.
func (c *Config) OnNode(node uint64) uint64 {
	return max(onNode(c.state.Voters, node), onNode(c.state.Learners, node))
}

// Index returns the index of the entry that the configuration results from, or 0 if a checkpoint covers that.
func (c *Config) Index() uint64 { return c.index }

// Epoch returns the epoch of the recorded target, or 0 if the group never had one.
func (c *Config) Epoch() uint64 { return c.target.Epoch }

// Reached reports whether the recorded target has at least the given epoch, and the members match it.
func (c *Config) Reached(epoch uint64) bool {
	same := func(a, b []uint64) bool {
		return len(a) == len(b) && !slices.ContainsFunc(a, func(id uint64) bool { return !slices.Contains(b, id) })
	}
	t := &c.target
	return t.Epoch >= epoch && (t.Epoch == 0 || same(c.state.Voters, t.Voters) && same(c.state.Learners, t.Learners))
}

// Joint reports whether a joint consensus is in progress. This release starts none.
func (c *Config) Joint() bool { return len(c.state.VotersOutgoing) > 0 }

// ConfState returns the configuration as raft and checkpoints represent it.
func (c *Config) ConfState() *raftpb.ConfState { return c.state }
