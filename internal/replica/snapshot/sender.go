package snapshot

import (
	"fmt"
	"maps"
	"time"

	"github.com/zeebo/xxh3"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

const (
	// silentTimeouts is how many election timeouts a leader waits for a message from a downloading follower.
	silentTimeouts = 5
	// stallCheckInterval is how often a leader looks for stalled followers.
	stallCheckInterval = 5 * time.Second
)

// Leader is the part of a leader's raft node that a Sender uses.
type Leader interface {
	WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress))
	ReportSnapshot(id uint64, status raft.SnapshotStatus)
	ReportUnreachable(id uint64)
}

// Log is the part of a segment.Log that a Sender uses.
type Log interface {
	PinFrom(index uint64) (unpin func())
	SnapshotFiles(index uint64) ([]segment.SnapshotFile, error)
}

// Sender is the leader's side of one group's transfers.
type Sender struct {
	service   *Service
	group     group.ID
	offer     *Offer
	preparing bool
	// After a snapshot raft sends a follower nothing until it learns the outcome, so each follower here must acknowledge or be failed.
	lastHeard     map[uint64]time.Duration
	bytesLeft     map[uint64]int64  // as reported by learners; counts while they are in lastHeard
	fetched       map[uint64]uint64 // by learner: it has the segments of the offer before this entry
	stalled       map[uint64]uint64 // match index by follower, as of stalledAt
	stalledAt     time.Duration
	failedSegment uint64 // first index of the last segment that a follower could not fetch
}

// Offer is a snapshot that followers may download. It holds a slot, and pins the segments that they have yet to fetch.
type Offer struct {
	log           Log
	move          bool // it was made for a learner
	unpin         func()
	pinned        uint64 // the first entry that is pinned; 0 = all
	manifest      Manifest
	checkpoint    []byte
	snapshot      *raftpb.Snapshot
	created, used time.Duration // Clock.Mono
}

// NewSender returns the sender of a group.
func (s *Service) NewSender(id group.ID) Sender { return Sender{service: s, group: id} }

// Preparing reports whether an offer is between Prepare and Publish.
func (s *Sender) Preparing() bool { return s.preparing }

// Active reports whether the sender holds a slot. Only Tick releases it, so the group must not sleep.
func (s *Sender) Active() bool { return s.preparing || s.offer != nil }

// Snapshot returns the offered snapshot, or nil. It withdraws an offer that the log, which starts at firstIndex, no longer continues,
// or whose oldest segments may be gone.
func (s *Sender) Snapshot(firstIndex uint64) *raftpb.Snapshot {
	if o := s.offer; o != nil && o.manifest.Index+1 >= firstIndex && (o.pinned == 0 || o.manifest.Pieces[0].First >= firstIndex) {
		s.fetched = nil // the follower that gets it may start again
		o.pinFrom(0)
		return o.snapshot
	}
	s.Withdraw()
	return nil
}

// Prepare starts an offer, or returns nil if no slot is free. The caller must then call Offer.Load and Publish. move says that
// only learners need it.
func (s *Sender) Prepare(log Log, move bool) *Offer {
	if !s.service.offerSlots.tryAcquire(move) {
		return nil
	}
	s.preparing = true
	// Pin before the checkpoint is read, or its segments could be deleted in between.
	return &Offer{log: log, move: move, unpin: log.PinFrom(0), manifest: Manifest{Group: s.group}}
}

// Load reads the newest checkpoint. It must run on the goroutine that writes the group's checkpoints.
func (o *Offer) Load(dir segment.Dir) (err error) {
	m := &o.manifest
	if m.Index, o.checkpoint, err = dir.LoadCheckpoint(uint64(m.Group)); err != nil {
		return fmt.Errorf("read checkpoint for snapshot: %w", err)
	}
	m.CheckpointBytes, m.CheckpointSum = int64(len(o.checkpoint)), xxh3.Hash(o.checkpoint)
	return nil
}

// Publish makes a loaded offer available. If err is not nil, or the manifest cannot be built, it releases the offer and returns the error.
func (s *Sender) Publish(o *Offer, err error) error {
	s.preparing, s.offer = false, o
	m := &o.manifest
	var members *membership.Config
	if err == nil {
		m.Term, members, _, err = DecodeCheckpoint(o.checkpoint, 0)
	}
	if err == nil {
		m.Pieces, err = o.log.SnapshotFiles(m.Index)
	}
	if err != nil {
		s.Withdraw()
		return err
	}
	meta := &raftpb.SnapshotMetadata{Index: &m.Index, Term: &m.Term, ConfState: members.ConfState()}
	o.snapshot = &raftpb.Snapshot{Data: m.Encode(), Metadata: meta}
	o.created = s.service.cfg.Clock.Mono()
	o.used = o.created
	s.service.offers.Store(s.group, o)
	return nil
}

// Withdraw ends the offer, if there is one.
func (s *Sender) Withdraw() {
	if o := s.offer; o != nil {
		s.offer, s.fetched = nil, nil
		s.service.offers.Delete(s.group)
		o.unpin()
		s.service.offerSlots.release(o.move)
	}
}

// Track records that a follower was sent the snapshot, or has reported progress.
func (s *Sender) Track(follower uint64) {
	if s.lastHeard == nil {
		s.lastHeard = map[uint64]time.Duration{}
	}
	s.lastHeard[follower] = s.service.cfg.Clock.Mono()
}

// SetBytesLeft records what a follower has reported of its download of the snapshot at an index.
func (s *Sender) SetBytesLeft(follower, index uint64, n int64) {
	if s.bytesLeft == nil {
		s.bytesLeft = map[uint64]int64{}
	}
	s.bytesLeft[follower] = n
	if s.offer == nil || s.offer.manifest.Index != index {
		return
	}
	if s.fetched == nil {
		s.fetched = map[uint64]uint64{}
	}
	s.fetched[follower] = s.offer.manifest.fetching(n)
}

// releaseFetched lets retention delete the segments that every download has passed. A full disk does not wait for the downloads: one that
// misses a segment continues under a new offer.
func (s *Sender) releaseFetched() {
	m := &s.offer.manifest
	needed := m.fetching(0)
	if space := s.service.cfg.Space; space == nil || !space.Full() {
		for id := range s.lastHeard {
			needed = min(needed, s.fetched[id])
		}
	}
	s.offer.pinFrom(needed)
}

func (o *Offer) pinFrom(index uint64) {
	if index != o.pinned {
		previous := o.unpin
		o.unpin, o.pinned = o.log.PinFrom(index), index
		previous()
	}
}

// BytesLeft returns the sum of what the running downloads have reported.
func (s *Sender) BytesLeft() (n int64) {
	maps.DeleteFunc(s.bytesLeft, func(id uint64, _ int64) bool { return !s.Tracks(id) })
	for _, left := range s.bytesLeft {
		n += left
	}
	return n
}

// Tracks reports whether a follower is believed to be downloading.
func (s *Sender) Tracks(follower uint64) bool {
	_, found := s.lastHeard[follower]
	return found
}

// Fail gives up a follower's download. Raft probes the follower again, and sends another snapshot if necessary.
func (s *Sender) Fail(leader Leader, follower uint64) {
	delete(s.lastHeard, follower)
	leader.ReportSnapshot(follower, raft.SnapshotFailure)
}

// SegmentFailed records that a follower could not fetch the segment that starts at an index, and reports whether it failed last time too.
func (s *Sender) SegmentFailed(firstIndex uint64) (again bool) {
	again, s.failedSegment = s.failedSegment == firstIndex, firstIndex
	return again
}

// Stop ends all transfers, when the replica no longer leads.
func (s *Sender) Stop() {
	s.Withdraw()
	s.lastHeard, s.bytesLeft = nil, nil
}

// Tick fails silent downloads, and withdraws the offer when it is unused or its deadline has passed. An unfinished download resumes
// under the next offer.
func (s *Sender) Tick(leader Leader) {
	if s.offer == nil && len(s.lastHeard) == 0 {
		return
	}
	cfg := &s.service.cfg
	now, timeout := cfg.Clock.Mono(), time.Duration(cfg.ElectionTicks)*cfg.Tick
	expired := s.offer != nil && now-s.offer.created >= cfg.Deadline
	waiting := map[uint64]bool{}
	leader.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		waiting[id] = pr.State == tracker.StateSnapshot
	})
	silent := false
	for id, heard := range s.lastHeard {
		if !waiting[id] {
			delete(s.lastHeard, id)
		} else if expired || now-heard >= silentTimeouts*timeout {
			s.Fail(leader, id)
			silent = true
		}
	}
	switch {
	case s.offer == nil:
	case len(s.lastHeard) > 0:
		s.offer.used = now
		s.releaseFetched()
	case silent: // its disk may be full, and retries of this offer would keep both logs from shrinking
		s.Withdraw()
	case expired || now-s.offer.used >= timeout: // it lingers, because a follower whose download failed asks again at once
		s.Withdraw()
	}
}

// ProbeStalled makes raft probe followers that make no progress and lack entries below firstIndex, so that they get a snapshot. A
// follower with a full disk cannot write messages that were purged in the meantime, and would otherwise wait forever.
func (s *Sender) ProbeStalled(leader Leader, now time.Duration, firstIndex uint64) {
	if now-s.stalledAt < stallCheckInterval {
		return
	}
	before := s.stalled
	s.stalled, s.stalledAt = nil, now
	leader.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if pr.State == tracker.StateReplicate && pr.Match+1 < firstIndex {
			if s.stalled == nil {
				s.stalled = map[uint64]uint64{}
			}
			s.stalled[id] = pr.Match
		}
	})
	for id, match := range s.stalled {
		if previous, found := before[id]; found && previous == match { // not merely slow
			leader.ReportUnreachable(id)
		}
	}
}
