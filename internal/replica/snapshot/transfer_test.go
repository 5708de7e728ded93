package snapshot

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// fakeLeader is a leader with one follower, node 2. It is also its own log and clock.
type fakeLeader struct {
	clock.Clock
	now                    time.Duration
	follower               tracker.Progress
	pins, failures, probes int
	pinned                 uint64 // by the newest pin
}

func (l *fakeLeader) Mono() time.Duration { return l.now }

func (l *fakeLeader) PinFrom(index uint64) func() {
	l.pins, l.pinned = l.pins+1, index
	return func() { l.pins-- }
}

func (l *fakeLeader) SnapshotFiles(index uint64) ([]segment.SnapshotFile, error) {
	const size = record.SegmentHeaderSize
	return []segment.SnapshotFile{
		{First: 1, Last: 3, Length: size}, {First: 4, Last: 6, Length: size}, {First: 7, Last: index, Length: size},
	}, nil
}

func (l *fakeLeader) WithProgress(visit func(uint64, raft.ProgressType, tracker.Progress)) {
	visit(2, raft.ProgressTypePeer, l.follower)
}

func (l *fakeLeader) ReportSnapshot(uint64, raft.SnapshotStatus) { l.failures++ }

func (l *fakeLeader) ReportUnreachable(uint64) { l.probes++ }

// newService returns a service with an election timeout of one second and a deadline of one minute.
func newService() (*Service, *fakeLeader) {
	l := &fakeLeader{now: time.Hour}
	return NewService(Config{FS: vfs.NewMem(1), Clock: l, Tick: 100 * time.Millisecond, ElectionTicks: 10, Deadline: time.Minute}), l
}

// publish returns a sender that offers a checkpoint at index 10, term 3.
func publish(t *testing.T, service *Service, l *fakeLeader) *Sender {
	t.Helper()
	body, err := AppendCheckpoint(nil, 3, membership.New(1, &raftpb.ConfState{Voters: []uint64{1, 2}}))
	if err == nil {
		err = errors.Join(service.cfg.FS.MkdirAll("/g"), segment.WriteCheckpoint(service.cfg.FS, "/g", 5, 10, body))
	}
	s := service.NewSender(5)
	o := s.Prepare(l, false)
	if err := errors.Join(err, s.Publish(o, o.Load(segment.List(service.cfg.FS, "/g")))); err != nil {
		t.Fatal(err)
	}
	return &s
}

func TestOfferEndsWhenTheLogIsTrimmed(t *testing.T) {
	service, l := newService()
	s := publish(t, service, l)
	if m, err := ManifestOf(s.Snapshot(11), 5); err != nil || m.Index != 10 || m.Term != 3 {
		t.Fatalf("manifest %+v, %v", m, err)
	}
	if _, err := ManifestOf(s.Snapshot(11), 6); err == nil {
		t.Error("the manifest was accepted for another group")
	}
	if s.Snapshot(12) != nil || s.Active() || l.pins != 0 || service.Offers() != 0 {
		t.Errorf("active %t, %d pins, %d offers", s.Active(), l.pins, service.Offers())
	}
}

func TestOfferReleasesFetchedSegments(t *testing.T) {
	service, l := newService()
	s := publish(t, service, l)
	l.follower.State = tracker.StateSnapshot
	s.Track(2)
	const size = record.SegmentHeaderSize
	for _, step := range []struct {
		snapshot uint64
		left     int64
		want     uint64
	}{{9, 1, 0}, {10, 2 * size, 1}, {10, 2*size - 1, 4}, {10, 1, 7}} {
		s.SetBytesLeft(2, step.snapshot, step.left)
		if s.Tick(l); l.pinned != step.want || l.pins != 1 {
			t.Errorf("%+v: %d pins, the newest from %d", step, l.pins, l.pinned)
		}
	}
	if s.Snapshot(1) == nil || l.pinned != 0 {
		t.Errorf("a complete offer is not pinned again for the next follower: %d", l.pinned)
	}
	s.SetBytesLeft(2, 10, 1)
	if s.Tick(l); s.Snapshot(4) != nil || l.pins != 0 {
		t.Errorf("an offer that lacks a segment is still made, or has %d pins", l.pins)
	}
}

func TestOfferLifetime(t *testing.T) {
	for _, tt := range []struct {
		name              string
		sent, reports     bool
		seconds, failures int
	}{
		{"unused", false, false, 1, 0},
		{"silent follower", true, false, 5, 1},
		{"slow follower", true, true, 60, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			service, l := newService()
			s := publish(t, service, l)
			if tt.sent {
				l.follower.State = tracker.StateSnapshot
				s.Track(2)
			}
			seconds := 0
			for ; s.Active() && seconds < 100; seconds++ {
				if l.now += time.Second; tt.reports {
					s.Track(2)
				}
				s.Tick(l)
			}
			if seconds != tt.seconds || l.failures != tt.failures || l.pins != 0 || service.Offers() != 0 {
				t.Errorf("after %d s: %d failures, %d pins, %d offers", seconds, l.failures, l.pins, service.Offers())
			}
		})
	}
}

func TestOfferSlots(t *testing.T) {
	service, l := newService()
	var s Sender
	var o *Offer
	for range maxTransfers {
		s = service.NewSender(5)
		o = s.Prepare(l, false)
	}
	waiting := service.NewSender(6)
	if waiting.Prepare(l, false) != nil || waiting.Active() {
		t.Fatal("an offer was prepared without a slot")
	}
	if err := s.Publish(o, context.Canceled); !errors.Is(err, context.Canceled) || waiting.Prepare(l, false) == nil || l.pins != maxTransfers {
		t.Errorf("a failed offer kept its slot or pin: %v, %d pins", err, l.pins)
	}
}

func TestProbeStalled(t *testing.T) {
	service, l := newService()
	s := service.NewSender(5)
	var probes []int
	for _, match := range []uint64{3, 4, 4, 9, 9} { // the log starts at 10
		l.now += stallCheckInterval
		l.follower = tracker.Progress{State: tracker.StateReplicate, Match: match}
		s.ProbeStalled(l, l.now, 10)
		probes = append(probes, l.probes)
	}
	if want := []int{0, 0, 1, 1, 1}; !slices.Equal(probes, want) {
		t.Errorf("probes %v, want %v", probes, want)
	}
}

func snapshotFrom(node uint64) *raftpb.Message { return &raftpb.Message{From: &node} }

func TestReceiverRunsOneDownloadAtATime(t *testing.T) {
	service, _ := newService()
	r, manifest := service.NewReceiver("/g"), &Manifest{Index: 10, Term: 3}
	d := r.Accept(t.Context(), snapshotFrom(1), manifest, nil)
	repeated := snapshotFrom(1)
	if r.Accept(t.Context(), repeated, manifest, nil) != nil || d.ctx.Err() != nil || r.TakeNext() != nil || !r.Busy() {
		t.Fatal("a repeated offer disturbed the download")
	}
	r.Finish(nil)
	if _, m := r.Downloaded(); m != repeated || r.Busy() {
		t.Errorf("downloaded %v, busy %t", m, r.Busy())
	}
	other := snapshotFrom(3)
	if r.Accept(t.Context(), other, manifest, nil) != nil || d.ctx.Err() == nil || r.TakeNext() != other || r.Active() {
		t.Error("another leader's offer did not supersede the download")
	}
}

func TestReceiverReports(t *testing.T) {
	service, _ := newService()
	r := service.NewReceiver("/g")
	for _, err := range []error{errNotFound, Local(segment.ErrDiskFull)} {
		r.Accept(t.Context(), snapshotFrom(1), &Manifest{Index: 10}, nil).failedSegment = 7
		for tick := 1; tick <= 10; tick++ {
			if m, send := r.Tick(); send != (tick%5 == 0) || send && m != (side.Message{Kind: side.CopyProgress, To: 1, Nonce: 10}) {
				t.Errorf("tick %d: %+v, %t", tick, m, send)
			}
		}
		m, send := r.Finish(err)
		if send == IsLocal(err) || send && m != (side.Message{Kind: side.CopyFailed, To: 1, Nonce: 10, Index: 7}) || r.Active() {
			t.Errorf("after %v: %+v, sent %t, active %t", err, m, send, r.Active())
		}
	}
}
