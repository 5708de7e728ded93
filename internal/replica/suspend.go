package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// A group that finds corruption in its own log suspends itself. It keeps its files, serves their intact parts to readers and to other
// replicas, and resumes after the repair (repair.go). If no replica has the data, and another one leads or the others confirm that they
// have every committed entry, the files are quarantined and replaced by a snapshot.
//
// A recovery election needs a report from every voter, so a suspended replica still answers. One that lacks only its oldest files may
// have the longest log, and cannot be repaired. It stands in as an ordinary voter until another replica leads or has its whole log. It
// does the same when an ordinary election has no quorum without it.

// The backoff between the repair attempts of a suspended group.
const (
	repairPauseMin = 250 * time.Millisecond
	repairPauseMax = 30 * time.Second
	// faultPauseMax replaces repairPauseMax while the obstacle is an error of the local disk, which may end at any time.
	faultPauseMax = 4 * time.Second
)

// errDispensable ends a repair for which no replica has the data, although the others have every committed entry.
var errDispensable = errors.New("the other replicas have every committed entry")

// repairState is what a group knows of corruption in its own log.
type repairState struct {
	damaged       *suspension   // set in phaseSuspended, and kept if the group stops in that phase
	opened        uint64        // last index when the log was opened; 0 once that is applied, see checkStart
	standsIn      bool          // it takes part without its oldest files, because there is no leader otherwise
	campaignAfter time.Duration // Clock.Mono; until then a stand-in leaves the election to the candidate that needs its vote
}

// suspension is the state of a suspended group. Times are those of Clock.Mono.
type suspension struct {
	cause   *record.CorruptionError
	files   []string      // the corrupt ones
	timeout time.Duration // election timeout
	oldest  bool          // the only defect is that the oldest files are missing
	needed  bool          // an election waits for the replica to stand in

	hasLeader     bool // another node leads
	leaderHeard   time.Duration
	firstCanvass  time.Duration // when a candidate first requested its vote, 0 = never
	campaignAfter time.Duration // for repairState

	retryAt, pause time.Duration
	retryNow       bool               // something has changed since the last attempt started
	quarantine     bool               // no replica has the data
	repaired       bool               // the log is repaired and closed, but not reopened
	stop           context.CancelFunc // of the running attempt, nil = none
}

// observe notes a raft message; current says that its term is not stale.
func (s *suspension) observe(kind raftpb.MessageType, current bool, now time.Duration) {
	switch {
	case current && (kind == raftpb.MsgHeartbeat || kind == raftpb.MsgApp || kind == raftpb.MsgSnap):
		// A leader has every committed entry. Its return justifies a new attempt even during one, which may have found no source.
		s.retryNow = s.retryNow || !s.hasLeader || now-s.leaderHeard >= s.timeout
		s.hasLeader, s.leaderHeard = true, now
	case kind != raftpb.MsgPreVote || !s.oldest || s.hasLeader || s.needed || s.quarantine:
	case s.firstCanvass == 0:
		s.firstCanvass = now
	case s.stop == nil && now-s.firstCanvass >= s.timeout:
		// The candidate has no quorum without this replica, which has the end of its log, so its vote is as safe as any other.
		s.needed, s.retryNow, s.campaignAfter = true, true, now+3*s.timeout
	}
}

// mayAnswer reports whether a message is an inquiry of a recovery election that can be answered now. Inquiries are repeated.
func (s *suspension) mayAnswer(m side.Message) bool {
	if m.Kind != side.Inquire || m.Flags == 0 || s.stop != nil || s.repaired || s.quarantine { // a running attempt owns the log
		return false
	}
	if s.oldest && !s.hasLeader && !s.needed {
		s.needed, s.retryNow = true, true // it answers once it stands in
		return false
	}
	return true
}

// scheduleRetry plans the next attempt after a failed one. Quarantine is a new step rather than a retry, so it starts without a pause.
func (s *suspension) scheduleRetry(err error, now time.Duration) {
	if !s.quarantine && (errors.Is(err, ErrNoCopy) && s.hasLeader || errors.Is(err, errDispensable)) {
		s.quarantine, s.retryAt = true, 0 // for good: the next attempt closes the log
		return
	}
	s.pause = min(max(2*s.pause, repairPauseMin), repairPauseMax)
	if s.cause.Err != nil || s.repaired || s.quarantine || snapshot.IsLocal(err) && !errors.Is(err, ErrDiskFull) {
		s.pause = min(s.pause, faultPauseMax)
	}
	s.retryAt = now + s.pause
}

// suspend stops the group until its log is repaired. The files are left unchanged.
func (g *Group) suspend(cause *record.CorruptionError, files ...string) {
	if g.phase == phaseSuspended || g.phase == phaseFenced {
		return
	}
	g.logger().Error("replica is suspended until its log is repaired", "error", cause,
		"hint", `if a partition stays without a primary, run "whippet partition recover"`)
	g.presence.Resign()
	g.phase.enter(phaseSuspended)
	g.damaged = &suspension{cause: cause, files: append(files, cause.File), timeout: g.host.cfg.electionTimeout()}
	g.standsIn = false
	g.state = raft.StateFollower // the next raft node starts in this state without reporting it
	g.role.Store(uint32(Follower))
	g.full.Store(false)
	g.stalled = false
	g.drop(ErrOutcomeUnknown)
	g.shard.damaged = append(g.shard.damaged, g)
	g.shard.touch(g) // to reject queued requests
	g.changes.notify()
}

func (s *shard) startDueRepairs(now time.Duration) {
	for _, g := range s.damaged {
		// The log is closed and reopened, so nothing else may be using it.
		if (now >= g.damaged.retryAt || g.damaged.retryNow) && !g.busy() && !g.recovery.Clearing() {
			g.startRepair()
		}
	}
}

// discardRaft drops the raft node of a group that is not busy, and the writes that it has asked for. None of them was acknowledged.
func (g *Group) discardRaft() {
	g.rn = nil
	g.jobs = queue[*job]{}
	g.receiver.Discard()
	g.receiver.Defer(nil)
	g.writerFailed.Store(false)
}

// startRepair runs one attempt on another goroutine.
func (g *Group) startRepair() {
	g.discardRaft()
	ctx, cancel := context.WithCancel(g.host.life)
	log, s := g.log, g.damaged
	s.stop, s.retryNow = cancel, false
	// A quorum may need this replica, as it does with two voters. Then no leader can show that the corrupt entries are dispensable.
	inquire, applied := !s.hasLeader && !s.oldest && !s.quarantine, g.applied.Load()
	g.host.background(func() {
		defer cancel()
		l, err := g.repairer.repairSuspended(ctx, log, s)
		if inquire && errors.Is(err, ErrNoCopy) && g.repairer.files.hasCompleteCopy(applied) {
			err = errDispensable
		}
		g.shard.doFor(g, func(g *Group) { g.finishRepair(l, err) })
	})
}

func (g *Group) finishRepair(l loaded, err error) {
	s := g.damaged
	s.stop = nil
	switch {
	case g.closing():
		g.log = cmp.Or(l.log, g.log) // to be closed with the group
	case l.log == nil && !s.repaired && !s.quarantine && g.log.Err() != nil:
		// The attempt has failed to flush or close the log, so no other one can use it.
		g.shard.unlistDamaged(g)
		g.damaged = nil
		g.fence(fmt.Errorf("%w: repair: %v", segment.ErrSyncFailed, err))
	case l.log == nil:
		s.scheduleRetry(err, g.host.cfg.Clock.Mono())
	default:
		g.shard.unlistDamaged(g)
		g.damaged, g.standsIn = nil, s.needed // only checkStart can tell what is missing: the log does not know its image yet
		g.campaignAfter = max(g.campaignAfter, s.campaignAfter)
		g.resume(l)
	}
}

func (s *shard) unlistDamaged(g *Group) {
	s.damaged = slices.DeleteFunc(s.damaged, func(o *Group) bool { return o == g })
}

// handleDamage suspends a group whose log was opened with corruption. A sole voter continues with what is left.
func (g *Group) handleDamage(d foundDamage) (suspended bool) {
	if d.first == nil {
		return g.checkStart(g.applied.Load())
	}
	if !g.members.Load().Sole() && !d.tolerable {
		g.suspend(d.first, d.files...)
		return true
	}
	for _, file := range append(d.files, d.first.File) {
		_, _ = g.repairer.start(file) // logs what is lost
	}
	return false
}

// lacksOldest returns an error if the group is running without its oldest files: as a stand-in, or before checkStart has run.
func (g *Group) lacksOldest() error {
	if g.opened == 0 {
		return nil
	}
	return g.log.CheckStart()
}

// checkStart handles a log whose oldest files were deleted externally. It waits until the log has been replayed, because older releases
// wrote no start marks, and the checkpoint may predate the last trim.
// It also handles a new image whose first records were deleted to make space for a snapshot that was never installed.
func (g *Group) checkStart(applied uint64) (suspended bool) {
	if g.opened == 0 && g.log.AwaitsCheckpoint() && g.log.CheckStart() != nil {
		g.opened = applied
	}
	if g.opened == 0 || !g.phase.active() || applied < min(g.opened, g.log.LastIndex()) {
		return false
	}
	// A stand-in that leads is needed until it is ready: then its first entry is committed, and a quorum has all earlier ones.
	if leader := g.leader.Load(); g.standsIn && !g.admits && (leader == 0 || leader == g.host.cfg.NodeID) {
		return false
	}
	g.opened, g.standsIn = 0, false
	var damage *record.CorruptionError
	if !errors.As(g.log.CheckStart(), &damage) {
		return false
	}
	if !g.members.Load().Sole() {
		g.suspend(damage)
		g.damaged.oldest = true
		return true
	}
	g.logger().Error("oldest log segments are missing and no other replica exists", "error", damage)
	g.log.TrimToFirst()
	return false
}
