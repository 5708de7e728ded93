package replica

import (
	"context"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// noticeStage has one group of records, and counts the empty appends to one of its followers.
type noticeStage struct {
	*stage

	leader, follower *actor
	notices          int
	written          uint64
}

func newNoticeStage(t *testing.T) *noticeStage {
	s := &noticeStage{stage: newStage(t, 3)}
	s.ids = []GroupID{5}
	s.mode = withData(1<<20, 1<<20)
	for _, n := range s.nodes {
		n.open(5)
	}
	s.leader = s.stage.leader(5)
	s.follower = s.nodes[s.leader.id%3]
	s.writeNext()
	s.pass(2 * stageTick)
	s.toFollower().drops = func(m *raftpb.Message) bool {
		if m.GetType() == raftpb.MsgApp && len(m.Entries) == 0 {
			s.notices++
		}
		return false
	}
	return s
}

func (s *noticeStage) toFollower() *pipe { return s.pipes[[2]uint64{s.leader.id, s.follower.id}] }
func (s *noticeStage) toLeader() *pipe   { return s.pipes[[2]uint64{s.follower.id, s.leader.id}] }

// writeNext lets no time pass.
func (s *noticeStage) writeNext() {
	s.written++
	s.write(s.leader, 5, s.written)
}

func (s *noticeStage) followerIsCurrent() bool {
	return s.follower.groups[5].applied.Load() == s.leader.groups[5].applied.Load()
}

func (s *noticeStage) wantCurrent(when string) {
	s.t.Helper()
	if !s.followerIsCurrent() {
		s.t.Errorf("%s, the follower has %+v and the leader %+v", when, s.follower.groups[5].Status(), s.leader.groups[5].Status())
	}
}

func TestFollowerWithoutReadersLearnsOfCommitsFromHeartbeats(t *testing.T) {
	s := newNoticeStage(t)
	for range 3 {
		s.writeNext()
	}
	s.pass(stageTick)
	s.wantCurrent("after a tick")
	s.until("sleep", 10*time.Second, s.allAsleep)
	s.writeNext()
	s.pass(stageTick)
	s.wantCurrent("a tick after the sleep")
	if s.notices != 0 {
		t.Errorf("%d notices", s.notices)
	}
}

func TestReaderGetsTheWithheldNotice(t *testing.T) {
	s := newNoticeStage(t)
	s.writeNext()
	if s.followerIsCurrent() {
		t.Fatal("nothing was withheld")
	}
	s.follower.groups[5].NoteReader()
	s.settle()
	s.wantCurrent("with a reader")
}

func TestReaderArrivesBeforeACommittedEntry(t *testing.T) {
	s := newNoticeStage(t)
	s.toFollower().held = true
	s.writeNext()
	s.follower.groups[5].NoteReader()
	s.toFollower().held = false
	s.settle()
	s.wantCurrent("with a reader")
}

func TestNoticesEndAfterTheLastReader(t *testing.T) {
	s := newNoticeStage(t)
	s.follower.groups[5].NoteReader()
	s.until("sleep", 10*time.Second, s.allAsleep)
	for range acksPerRead / 2 {
		s.writeNext()
		s.wantCurrent("after a read")
	}
	for range acksPerRead {
		s.writeNext()
	}
	s.notices = 0
	s.writeNext()
	if s.notices != 0 {
		t.Errorf("%d notices", s.notices)
	}
}

func TestWaitingReaderGetsEveryNotice(t *testing.T) {
	s := newNoticeStage(t)
	s.follower.groups[5].cfg.Watched = func() bool { return true }
	for range 2 * acksPerRead {
		s.writeNext()
		s.wantCurrent("after a write")
	}
}

// Each readiness check and each scrape of the metrics waits for a commit index.
func TestWaitingForAnIndexRequestsOneNotice(t *testing.T) {
	s := newNoticeStage(t)
	s.writeNext()
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	_ = s.follower.groups[5].WaitApplied(expired, s.leader.groups[5].applied.Load()) // no turn is taken meanwhile
	s.settle()
	s.wantCurrent("after the wait")
	for range 3 {
		s.writeNext()
	}
	if s.notices > 2 { // the leader may commit the next entry before this follower's acknowledgement
		t.Errorf("%d notices", s.notices)
	}
}

func TestFollowerOfAnOlderReleaseGetsEveryNotice(t *testing.T) {
	s := newNoticeStage(t)
	s.toLeader().drops = func(m *raftpb.Message) bool {
		m.Commit = nil
		return false
	}
	for range 3 {
		s.writeNext()
		s.wantCurrent("after a write")
	}
}

func TestLostAppendIsRepeatedWithoutNotices(t *testing.T) {
	s := newNoticeStage(t)
	s.toFollower().cut = true
	s.writeNext()
	s.toFollower().cut = false
	s.until("the entry on the follower", 3*stageTick, s.followerIsCurrent)
}

func TestControlEntriesAreAnnouncedAtOnce(t *testing.T) {
	s := newStage(t, 3, 5)
	l := s.leader(5)
	for value := range uint64(3) {
		s.write(l, 5, 1+value)
		if got, want := s.nodes[l.id%3].groups[5].applied.Load(), l.groups[5].applied.Load(); got != want {
			t.Errorf("a follower has applied index %d, and the leader %d", got, want)
		}
	}
}
