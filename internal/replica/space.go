package replica

import (
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/base/health"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// A deletion is an entry like any other, so nothing may get into the log before it that a quorum cannot write:
//
//   - A leader admits only the classes of writes that its own disk and those of a quorum take. The lowest one is the group's level.
//   - A follower refuses entries that would take the space of a higher class (space_follower.go).
//   - Entries that were admitted just before the disks filled up, and do not fit, are dropped by an election (space_tail.go).
//   - A follower that has stopped learns outside the log which segments the others have deleted.
//   - The metadata and the coordinators replace their logs with checkpoints, so repeated requests take no space for long.
//   - The state of the metadata grows only as far as all its replicas have space (space_growth.go).

// logStartInterval is how often a leader tells full followers that lag where its log starts.
const logStartInterval = time.Second

// spaceState is what a group knows about full disks.
type spaceState struct {
	level    atomic.Uint32 // a nodedir.Class; of a leader
	refusing atomic.Bool   // refused is not nil
	refused  *refusedAppend
	tail     *blockedTail
	toldAt   time.Duration // when the log start was last sent

	grown         int64 // see admitGrowth
	growthRefused bool  // and logged

	trimming        atomic.Bool // the quarantine is being trimmed
	quarantineStart logStart    // to which it was last trimmed
}

// SetSpaceLevel records the lowest class of writes that a peer's disk takes. Any goroutine.
func (h *Host) SetSpaceLevel(peer uint64, level nodedir.Class) {
	h.spaceLevels[peer].Store(uint32(level))
}

// spaceLevel returns the level of another replica's disk.
func (h *Host) spaceLevel(id uint64) nodedir.Class {
	node := membership.Node(id)
	if !h.Condition(node).Has(health.DiskFull) {
		return nodedir.Ordinary
	}
	return max(nodedir.Rewrite, nodedir.Class(h.spaceLevels[node].Load()))
}

func (g *Group) hasFullPeer() bool {
	return slices.ContainsFunc(g.members.Load().Peers(), func(id uint64) bool { return g.host.spaceLevel(id) > nodedir.Ordinary })
}

// followersLevel returns the lowest class that enough followers take for a quorum with the leader. A full follower that lacks committed
// entries has stopped, whatever its level.
func (g *Group) followersLevel() nodedir.Class {
	members := g.members.Load()
	if g.rn == nil || members.Quorum() == 1 || !g.hasFullPeer() {
		return nodedir.Ordinary
	}
	var followers [nodedir.Remedy + 1]int
	g.rn.WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress) {
		if id == members.Self() || typ != raft.ProgressTypePeer || !g.responsive(membership.Node(id)) {
			return
		}
		if level := g.host.spaceLevel(id); level == nodedir.Ordinary || pr.Match >= g.commit.Load() {
			followers[min(level, nodedir.Remedy)]++
		}
	})
	needed := members.Quorum() - 1
	for level, n := range followers {
		if needed -= n; needed <= 0 {
			return nodedir.Class(level)
		}
	}
	return nodedir.Rewrite // nothing commits for now, and messages would only pile up
}

// spaceGate decides which requests of one turn may become entries. The zero value admits all.
type spaceGate struct {
	lowest nodedir.Class
	disk   *nodedir.Space // not nil = the local disk is asked for each entry
	bytes  int64          // admitted, and not written yet
}

// newSpaceGate asks once for all requests of the turn, before any has a number.
func (g *Group) newSpaceGate() spaceGate {
	if g.full.Load() { // not stalled: that ends while the writer tries again
		return spaceGate{lowest: nodedir.Start + 1}
	}
	gate, disk := spaceGate{lowest: g.followersLevel(), bytes: g.shard.unwritten.total()}, g.host.dir.Space
	if n := g.incoming(); !disk.AdmitAfter(gate.bytes, n) {
		// Producers stop just above the reserve, and that is a full disk too. The limit keeps one huge batch from stopping all others.
		disk.NoteRefused(min(n, disk.Reserve()), g.host.cfg.Clock.Mono())
		gate.lowest, gate.disk = max(gate.lowest, nodedir.Rewrite), disk
	}
	g.space.level.Store(uint32(max(gate.lowest, disk.Level())))
	return gate
}

func (s *spaceGate) open() bool { return s.lowest == nodedir.Ordinary }

// admits reports whether an entry for some requests may be proposed. It has the lowest of their classes.
func (s *spaceGate) admits(data []byte, rs ...Request) bool {
	class := nodedir.Start
	for _, r := range rs {
		v, ok := r.(Vital)
		if !ok {
			return false
		}
		class = min(class, v.Class())
	}
	if class < s.lowest || s.disk != nil && !s.disk.AdmitAs(class, s.bytes+storedSize(data)) {
		return false
	}
	s.bytes += storedSize(data)
	return true
}

func storedSize(data []byte) int64 { return int64(len(data)) + record.ControlHeaderSize }

// unwrittenBytes counts what a shard has accepted, and the disk's free space does not show yet.
type unwrittenBytes struct {
	turn   int64 // from other nodes in this turn
	writer int64 // with the log writer
}

func (u unwrittenBytes) total() int64 { return u.turn + u.writer }

// stampLevel tells a follower the group's level, in a field that raft does not use in an append.
func (g *Group) stampLevel(m *raftpb.Message) {
	if class := g.SpaceLevel(); class > nodedir.Ordinary {
		level := uint64(class)
		m.RejectHint = &level
	}
}

func stampedLevel(m *raftpb.Message) nodedir.Class {
	return nodedir.Class(min(m.GetRejectHint(), uint64(nodedir.Remedy)))
}

// tickSpace is part of raft's tick. It has work only while a replica lags, when the group does not sleep.
func (g *Group) tickSpace() {
	if r := g.space.refused; r != nil && (r.term < g.term.Load() || r.index <= g.applied.Load()) {
		g.setRefused(nil)
	}
	if !g.leadsRaft() {
		g.space.tail = nil
		return
	}
	followers := g.followersLevel()
	g.space.level.Store(uint32(max(followers, g.host.dir.Space.Level())))
	g.watchTail(followers > nodedir.Ordinary)
	if now := g.shard.lastTick; now-g.space.toldAt >= logStartInterval && g.hasFullPeer() {
		g.space.toldAt = now
		g.sendLogStart()
	}
}

// logStartIsIntact reports whether the log start may justify deleting other copies. Files that were lost here may survive only there.
func (g *Group) logStartIsIntact() bool { return !g.log.StartLost() && g.log.CheckStart() == nil }

// sendLogStart lets full followers delete what the leader has deleted. The entry that says so is after those that they cannot write.
func (g *Group) sendLogStart() {
	if !g.admits || g.stateOnly() || !g.logStartIsIntact() {
		return
	}
	first := g.log.Segments()[0]
	g.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id != g.members.Load().Self() && pr.Match < g.commit.Load() && g.host.spaceLevel(id) > nodedir.Ordinary {
			g.sendSide(side.Message{Kind: side.LogStart, To: id, Term: g.leadTerm, Index: first.BaseOffset, Nonce: first.Generation})
		}
	})
}

func (g *Group) stateOnly() bool { return g.cfg.stateOnly() }

// needsRecycling reports whether the leader of the metadata or a coordinator should seal its segment. Such a segment has no messages, so
// every replica deletes it after the checkpoint that the seal causes.
func (g *Group) needsRecycling() bool {
	if !g.stateOnly() {
		return false
	}
	if _, level := g.fullestReplica(); level == nodedir.Ordinary && !g.SpaceLow() {
		return false
	}
	// All 17 logs together stay within the space between the floors of Progress and Session.
	segments := g.log.Segments()
	return segments[len(segments)-1].FileBytes >= max(g.host.dir.Space.Emergency()/256, 8<<10)
}

// isRecycling reports whether an entry is the seal of needsRecycling, which means nothing to the Machine.
func (g *Group) isRecycling(data []byte) bool {
	return g.stateOnly() && record.KindOf(data) == record.KindSeal
}

// SpaceLevel returns the lowest class of writes that a leader admitted at its last check. Any goroutine.
func (g *Group) SpaceLevel() nodedir.Class { return nodedir.Class(g.space.level.Load()) }

// SpaceLow reports whether this node or another replica of the group has a full disk. Any goroutine.
func (g *Group) SpaceLow() bool { return g.host.dir.Space.Full() || g.hasFullPeer() }
