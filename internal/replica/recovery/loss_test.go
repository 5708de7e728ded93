package recovery

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

func TestLoggedDemotionLowersTheQuorumOfCasualties(t *testing.T) {
	voters := func(ids ...uint64) *membership.Config { return membership.New(2, &raftpb.ConfState{Voters: ids}) }
	for logged, want := range map[*membership.Config]bool{nil: false, voters(2): true} {
		n := &node{status: Status{Members: voters(1, 2), Logged: logged, Term: 2}}
		n.machine.Init(n, 0, 4, nodedir.TailLost)
		n.machine.contact.casualties = casualties{count: 1}
		n.machine.Elected()
		if n.machine.Truncated() != want {
			t.Errorf("with the logged configuration %v, truncated is not %t", logged, want)
		}
	}
}
