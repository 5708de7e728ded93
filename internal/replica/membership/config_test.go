package membership

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestConfig(t *testing.T) {
	type ids = []uint64
	for _, tt := range []struct {
		name               string
		state              *raftpb.ConfState
		peers, otherVoters ids
		quorum             int
		voter, sole        bool
	}{
		{"sole voter", &raftpb.ConfState{Voters: ids{2}}, nil, nil, 1, true, true},
		{"one voter with a learner", &raftpb.ConfState{Voters: ids{2}, Learners: ids{1}}, ids{1}, nil, 1, true, false},
		{"learner of one voter", &raftpb.ConfState{Voters: ids{1}, Learners: ids{2}}, ids{1}, ids{1}, 1, false, false},
		{"not a member", &raftpb.ConfState{Voters: ids{1}}, ids{1}, ids{1}, 1, false, false},
		{"joint", &raftpb.ConfState{Voters: ids{2}, VotersOutgoing: ids{1, 2}}, nil, nil, 1, true, false},
		{"three voters", &raftpb.ConfState{Voters: ids{2, 3, 4}, Learners: ids{1}}, ids{3, 4, 1}, ids{3, 4}, 2, true, false},
		{"four voters", &raftpb.ConfState{Voters: ids{1, 2, 3, 4}}, ids{1, 3, 4}, ids{1, 3, 4}, 3, true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			voters := slices.Clone(tt.state.Voters)
			c := New(2, tt.state)
			if !slices.Equal(c.Peers(), tt.peers) || !slices.Equal(c.OtherVoters(), tt.otherVoters) || !slices.Equal(c.Voters(), voters) {
				t.Errorf("peers %v, other voters %v, voters %v", c.Peers(), c.OtherVoters(), c.Voters())
			}
			if c.Quorum() != tt.quorum || c.IsVoter(c.Self()) != tt.voter || c.Sole() != tt.sole {
				t.Errorf("quorum %d, voter %t, sole %t", c.Quorum(), c.IsVoter(c.Self()), c.Sole())
			}
		})
	}
}
