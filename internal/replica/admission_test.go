package replica

import (
	"errors"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/admission"
)

// pacedCommand is a producer's write of a quarter of a window.
type pacedCommand struct{ *command }

func newPacedCommand() pacedCommand {
	c := newCommand(1)
	c.pad = int(admission.DefaultWindow() / 4)
	return pacedCommand{c}
}

func (pacedCommand) Sender() uint64 { return 0 }

// A new leader holds writes until its first entry is committed, and then proposes all of them. That is when every producer retries.
func TestNewLeaderHoldsOnlyAWindowOfWrites(t *testing.T) {
	const id = 1
	s := newStage(t, 3, id)
	for _, p := range s.pipes {
		p.drops = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgApp }
	}
	var leader, follower *Group
	s.until("election", 10*time.Second, func() bool {
		for _, n := range s.nodes {
			if n.groups[id].Status().Role == Leader {
				leader = n.groups[id]
			} else {
				follower = n.groups[id]
			}
		}
		return leader != nil
	})
	for i := range 5 {
		err := leader.TrySubmit(newPacedCommand())
		if busy := errors.Is(err, ErrBusy); busy != (i == 4) {
			t.Errorf("write %d at the leader: %v", i, err)
		}
	}
	err := leader.checkWaiter(nil)
	if err != nil || leader.Status().Ready {
		t.Errorf("a waiting write gets %v from %+v", err, leader.Status())
	}

	for i := range 5 { // a follower refuses them in its next turn, so they need not wait
		err := follower.TrySubmit(newPacedCommand())
		if err != nil {
			t.Errorf("write %d at a follower: %v", i, err)
		}
	}
}

// A replica that has just lost its leader holds writes too, and proposes them if it wins the election.
func TestLeaderlessReplicaHoldsOnlyAWindowOfWrites(t *testing.T) {
	const id = 1
	s := newStage(t, 3, id)
	former := s.leader(id).groups[id]
	for _, p := range s.pipes {
		p.drops = func(*raftpb.Message) bool { return true }
	}
	former.RaiseTerm(former.Status().Term + 10)
	s.until("step-down", time.Second, func() bool { return former.Status().Role != Leader })

	var writes [5]pacedCommand
	for i := range writes {
		writes[i] = newPacedCommand()
		err := former.TrySubmit(writes[i])
		if busy := errors.Is(err, ErrBusy); busy != (i == 4) {
			t.Errorf("write %d: %v", i, err)
		}
	}
	held := s.until("end of the hold", 10*time.Second, func() bool { return writes[3].outcomes > 0 })
	waiter := former.checkWaiter(nil)
	if held < stageTick || !errors.Is(writes[3].err, ErrNotAdmitted) || !errors.Is(waiter, ErrNotAdmitted) {
		t.Errorf("after %v a held write gets %v, and a waiting one %v", held, writes[3].err, waiter)
	}
}
