package membership

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// steps returns what leaders do until the target is reached or they have to wait. The first voter leads at first.
func steps(t *testing.T, voters []uint64, a Assignment, down []uint64) string {
	t.Helper()
	c := New(voters[0], &raftpb.ConfState{Voters: voters})
	var taken []string
	for index := uint64(1); index < 20; index++ {
		healthy := slices.DeleteFunc(append([]uint64{c.self}, c.Peers()...), func(id uint64) bool { return slices.Contains(down, id) })
		s, self, record := c.Next(&a, healthy, nil), c.self, c.AppendRecord(nil)
		if s.Action == None {
			break
		}
		taken = append(taken, strings.TrimSuffix(fmt.Sprint(s.Action, " ", s.Replica), " 0"))
		if change := c.Change(s, &a); change != nil {
			record = change.Context
		} else if self = s.Replica; s.Action != Transfer {
			break
		}
		var err error
		if c, err = DecodeRecord(self, index, record); err != nil {
			t.Fatal(err)
		}
	}
	return strings.Join(taken, ", ")
}

func TestNext(t *testing.T) {
	type ids = []uint64
	for _, tt := range []struct {
		name                           string
		voters, target, learners, down ids
		want                           string
	}{
		{"nothing to do", ids{1, 2}, ids{2, 1}, nil, nil, "record"},
		{"move a follower", ids{1, 2, 3}, ids{1, 2, 4}, nil, nil, "record, add learner 4, promote 4, demote 3, remove 3"},
		{"move a sole voter", ids{1}, ids{2}, nil, nil, "record, add learner 2, promote 2, transfer 2, demote 1, remove 1"},
		{"grow", ids{1}, ids{1, 2, 3}, nil, nil, "record, add learner 2, add learner 3, promote 2, promote 3"},
		{"grow in pairs", ids{1}, ids{1, 2, 3}, nil, ids{3}, "record, add learner 2, add learner 3, catch up 3"},
		{"grow from an even number", ids{1, 2}, ids{1, 2, 3, 4}, nil, ids{3}, "record, add learner 3, add learner 4, promote 4, catch up 3"},
		{"grow by the first pair", ids{1}, ids{1, 2, 3, 4}, nil, ids{2},
			"record, add learner 2, add learner 3, add learner 4, promote 3, promote 4, catch up 2"},
		{"replace in pairs", ids{1, 2, 3}, ids{1, 4, 5}, nil, ids{5}, "record, add learner 4, add learner 5, catch up 5"},
		{"replace a dead voter", ids{1, 2, 3}, ids{1, 2, 4}, nil, ids{3}, "record, add learner 4, promote 4, demote 3, remove 3"},
		{"shrink, the dead voter first", ids{1, 2, 3}, ids{1}, nil, ids{3}, "record, demote 3, remove 3, demote 2, remove 2"},
		{"shrink to a dead voter", ids{1, 2, 3}, ids{1, 3}, nil, ids{3}, "record, await quorum"},
		{"dead destination", ids{1, 2, 3}, ids{1, 4}, nil, ids{4}, "record, add learner 4, catch up 4"},
		{"permanent learners", ids{1, 2}, ids{1}, ids{2, 3}, ids{3}, "record, add learner 3, demote 2"},
		{"new replica on the same node", ids{1, 2}, ids{1, ID(1, 2)}, nil, nil, "record, demote 2, remove 2, add learner 258, promote 258"},
	} {
		if got := steps(t, tt.voters, Assignment{Epoch: 1, Voters: tt.target, Learners: tt.learners}, tt.down); got != tt.want {
			t.Errorf("%s: %s\nwant %s", tt.name, got, tt.want)
		}
	}
}

func TestMatchWithout(t *testing.T) {
	c := New(1, &raftpb.ConfState{Voters: []uint64{1, 2, 3, 4, 5}, Learners: []uint64{6}})
	matches := map[uint64]uint64{1: 50, 2: 20, 3: 40, 5: 30, 6: 50} // voter 4 has acknowledged nothing
	// Three of the four remaining voters are a quorum.
	for leaving, want := range map[uint64]uint64{1: 20, 2: 30, 3: 20, 4: 30, 5: 20} {
		if got := c.MatchWithout(leaving, matches); got != want {
			t.Errorf("without voter %d: index %d, want %d", leaving, got, want)
		}
	}
}

func TestRecordFormat(t *testing.T) {
	b, _ := hex.DecodeString("0700000000000000" + "01" + "0100000000000000" + "01" + "0207000000000000" + "01" + "0207000000000000" + "00")
	c, err := DecodeRecord(1, 9, b)
	if err != nil {
		t.Fatal(err)
	}
	if c.Epoch() != 7 || !c.IsVoter(1) || !c.IsLearner(ID(7, 2)) || c.OnNode(2) != ID(7, 2) || c.Reached(7) || c.Index() != 9 {
		t.Errorf("decoded as %+v", c)
	}
	if got := c.AppendRecord(nil); !slices.Equal(got, b) {
		t.Errorf("encoded as %x", got)
	}
	for n := range b {
		if _, err := DecodeRecord(1, 9, b[:n]); err == nil {
			t.Errorf("the first %d bytes were accepted", n)
		}
	}
}

func TestValidateAssignment(t *testing.T) {
	type ids = []uint64
	for want, a := range map[string]Assignment{
		"epoch 0":                {Voters: ids{1}},
		"no voters":              {Epoch: 1, Replicas: ids{1}},
		"does not keep":          {Epoch: 1, Voters: ids{1, 2}, Replicas: ids{1}},
		"invalid raft ID 0x201":  {Epoch: 1, Voters: ids{ID(2, 1)}, Replicas: ids{ID(2, 1)}},
		"two replicas on node 1": {Epoch: 1, Voters: ids{1}, Replicas: ids{1, ID(1, 1)}},
		"two replicas on node 2": {Epoch: 1, Voters: ids{2}, Learners: ids{2}, Replicas: ids{2}},
	} {
		if err := a.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", a, err, want)
		}
	}
}
