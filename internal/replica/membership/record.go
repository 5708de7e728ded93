package membership

import (
	"encoding/binary"
	"errors"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// A record is a complete configuration with its target. Every configuration entry carries the one that results from it as its context,
// so a replica can adopt it without replaying the log.
//
//	0  8  epoch of the target
//	8  .. four lists, each a count (u8) and raft IDs (u64): voters, learners, target voters, target learners

var errRecord = errors.New("malformed membership record")

// AppendRecord appends the record of the configuration.
func (c *Config) AppendRecord(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, c.target.Epoch)
	for _, ids := range [][]uint64{c.state.Voters, c.state.Learners, c.target.Voters, c.target.Learners} {
		dst = append(dst, byte(len(ids)))
		for _, id := range ids {
			dst = binary.LittleEndian.AppendUint64(dst, id)
		}
	}
	return dst
}

// DecodeRecord returns the configuration of a record, as seen by the replica self. index is that of its entry, or 0 for a checkpoint.
func DecodeRecord(self, index uint64, b []byte) (*Config, error) {
	if len(b) < 8 {
		return nil, errRecord
	}
	state, target := &raftpb.ConfState{}, Assignment{Epoch: binary.LittleEndian.Uint64(b)}
	b = b[8:]
	for _, ids := range []*[]uint64{&state.Voters, &state.Learners, &target.Voters, &target.Learners} {
		if len(b) == 0 || len(b) < 1+8*int(b[0]) {
			return nil, errRecord
		}
		for id := range slices.Chunk(b[1:1+8*int(b[0])], 8) {
			*ids = append(*ids, binary.LittleEndian.Uint64(id))
		}
		b = b[1+8*len(*ids):]
	}
	if len(b) > 0 || target.Epoch == 0 || len(state.Voters) == 0 || len(target.Voters) == 0 {
		return nil, errRecord
	}
	c := New(self, state)
	c.index, c.target = index, target
	return c, nil
}

// Change returns the configuration change that executes a step, or nil if the step needs none. a is the assignment given to Next.
func (c *Config) Change(s Step, a *Assignment) *raftpb.ConfChangeV2 {
	state := &raftpb.ConfState{Voters: without(c.state.Voters, s.Replica), Learners: without(c.state.Learners, s.Replica)}
	next, kind := Config{state: state, target: c.target}, raftpb.ConfChangeRemoveNode
	switch s.Action {
	case Record:
		next.target, kind = *a, raftpb.ConfChangeUpdateNode // of replica 0, which raft ignores
	case AddLearner, Demote:
		state.Learners, kind = append(state.Learners, s.Replica), raftpb.ConfChangeAddLearnerNode
	case Promote:
		state.Voters, kind = append(state.Voters, s.Replica), raftpb.ConfChangeAddNode
	case Remove:
	default:
		return nil
	}
	slices.Sort(state.Voters)
	slices.Sort(state.Learners)
	return &raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: &kind, NodeId: &s.Replica}}, Context: next.AppendRecord(nil)}
}
