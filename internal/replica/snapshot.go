package replica

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/replica/membership"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// This file connects package snapshot to a group's raft node, checkpoints and pending writes.

// Bulk opens connections for snapshot transfers and repairs. The other node passes them to Host.ServeBulk.
type Bulk = snapshot.Dialer

// ServeBulk answers a node's requests for files until it closes the connection, is idle for too long, or ctx ends. The caller closes the
// connection.
func (h *Host) ServeBulk(ctx context.Context, from uint64, conn net.Conn) {
	h.mu.RLock() // either Close is seen here, or it waits for this call
	closed := h.closed
	if !closed {
		h.serving.Add(1)
	}
	h.mu.RUnlock()
	if closed {
		return
	}
	defer h.serving.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.life, cancel)()
	if err := h.snapshots.Serve(ctx, conn); !errors.Is(err, io.EOF) && ctx.Err() == nil {
		h.cfg.Logger.Debug("snapshot connection closed", "node", from, "error", err)
	}
}

// servedLog returns the log and the directory of a group from which other nodes may copy, or nil.
func (h *Host) servedLog(id GroupID) (_ *segment.Log, dir string) {
	if g := h.Group(id); g != nil && g.Err() == nil {
		return g.Log(), g.cfg.Dir
	}
	return nil, ""
}

// prepareOffer has the checkpointer load a checkpoint to be offered. Raft asks again with every heartbeat, so it may give up at any step.
func (g *Group) prepareOffer() {
	if g.sender.Preparing() || g.keeping || g.closing() {
		return
	}
	// Entries after the checkpoint are replicated normally. If there are too many, a new checkpoint comes first.
	members := g.members.Load()
	if outdated := g.checkpoint < max(1, members.Index()); outdated || g.log.Appended()-g.appended >= uint64(g.host.cfg.CheckpointBytes) {
		if g.keep(true); g.keeping || outdated {
			return
		}
	}
	move := len(members.Peers()) > len(members.OtherVoters())
	g.rn.WithProgress(func(_ uint64, _ raft.ProgressType, pr tracker.Progress) {
		move = move && (pr.IsLearner || !pr.RecentActive || pr.Next > g.log.FirstIndex())
	})
	g.reap() // what the previous offer has pinned
	if o := g.sender.Prepare(g.log, move); o != nil {
		g.startTask(groupTask{g: g, offer: o})
	}
}

// publishOffer takes an offer back from the checkpointer.
func (g *Group) publishOffer(o *snapshot.Offer, err error) {
	if err == nil && !g.leadsRaft() {
		err = ErrNotLeader
	}
	if err == nil {
		err = g.lacksOldest() // the follower would take the gap for a trim, and delete what may be the last copy of those messages
	}
	if err := g.sender.Publish(o, err); err != nil {
		g.logger().Warn("failed to prepare a snapshot", "error", err)
	}
}

// handleCopyReport takes a follower's report on its download. A segment that it could not fetch is corrupt here, unnoticed because it was
// never read. That is repaired while the download times out. If the repair does not help, another replica must lead and serve the snapshot.
func (g *Group) handleCopyReport(m side.Message) {
	if g.state != raft.StateLeader || !g.sender.Tracks(m.From) {
		return
	}
	if m.Kind == side.CopyFailed {
		segments := g.log.Segments()
		at := slices.IndexFunc(segments, func(s segment.Info) bool { return s.FirstIndex == m.Index })
		if at < 0 {
			g.sender.Fail(g.rn, m.From)
			return
		}
		file := segments[at].File
		g.log.Evict()                 // a download reads the file even where readers get the cache
		_, _ = g.repairer.start(file) // logs its outcome
		if to, again := g.bestTransferee(), g.sender.SegmentFailed(m.Index); to != 0 && again {
			g.logger().Error("cannot send a segment to a follower; transferring leadership: check this node's disk", "file", file)
			g.planTransfer(to, make(chan error, 1)) // if this fails, the next report retries it
		}
	} else if m.Index > 0 {
		g.sender.SetBytesLeft(m.From, m.Nonce, int64(m.Index))
	}
	g.sender.Track(m.From)
}

// handleSnapshot takes raft's snapshot message, and downloads its files unless the log covers it.
func (g *Group) handleSnapshot(m *raftpb.Message) {
	if m.GetTerm() < g.term.Load() {
		return // from a deposed leader; raft would ignore it only after the download
	}
	manifest, err := snapshot.ManifestOf(m.GetSnapshot(), g.cfg.ID)
	if err != nil {
		g.logger().Warn("ignoring an invalid snapshot", "node", membership.Node(m.GetFrom()), "error", err)
		return
	}
	self := g.members.Load().Self()
	if c := membership.New(self, m.GetSnapshot().GetMetadata().GetConfState()); !c.IsVoter(self) && !c.IsLearner(self) {
		return // raft would reject it only after the files were replaced
	}
	// Raft must learn and store the sender's term before files of that term are in place.
	_ = g.rn.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: m.From, To: m.To, Term: m.Term})
	if g.logCovers(manifest.Index, manifest.Term) {
		g.receiver.Defer(m)
		return
	}
	if g.closing() {
		return
	}
	d := g.receiver.Accept(g.host.life, m, manifest, g.log)
	if d == nil {
		return
	}
	g.logger().Info("downloading snapshot", "index", manifest.Index, "segments", len(manifest.Pieces), "leader", membership.Node(m.GetFrom()))
	g.trimAhead(manifest.Pieces[0].Generation, manifest.Pieces[0].BaseOffset) // the download needs space
	d.StateOnly = g.stateOnly()
	unpin := g.log.Pin()
	g.host.background(func() {
		defer unpin()
		err := d.Run()
		g.shard.doFor(g, func(g *Group) { g.finishDownload(d, err) })
	})
}

func (g *Group) finishDownload(d *snapshot.Download, err error) {
	if !g.phase.active() || g.closing() {
		g.receiver.Discard()
	} else if next := g.receiver.TakeNext(); next != nil {
		g.handleSnapshot(next)
	} else if report, send := g.receiver.Finish(err); err != nil {
		g.logger().Warn("snapshot download failed", "index", d.Manifest.Index, "error", err)
		if report.Term = g.term.Load(); send {
			g.sendSide(report)
		} else if isDiskFull(err) && d.NeedsSpaceOfLog() {
			g.deleteObsoleteLog()
		}
	}
}

// logCovers reports whether the log has an entry, or had it: a snapshot can arrive late. While writes wait for disk space, raft's commit
// index can be ahead of the log.
func (g *Group) logCovers(index, term uint64) bool {
	if index <= g.applied.Load() || index <= g.commit.Load() && !g.stalled {
		return true
	}
	found, err := g.store.Term(index)
	return err == nil && found == term && index <= g.log.LastIndex()
}

// quiescent reports whether nothing is in flight between raft, the log and the checkpointer, except writes that wait for disk space.
func (g *Group) quiescent() bool {
	return g.phase == phaseReplicating && !g.keeping && !g.reaping && !g.sender.Preparing() && g.started == 0 && !g.voting() &&
		!g.rn.HasReady() && !slices.ContainsFunc(g.shard.writes, func(w storageWork) bool { return w.g == g })
}

// advanceSnapshot steps a deferred snapshot and installs a downloaded one, each once the group is quiescent.
func (g *Group) advanceSnapshot() {
	// A covered snapshot only advances the commit index. With unwritten entries raft would take it for one that replaces the log.
	if m := g.receiver.Deferred(); m != nil && g.jobs.len() == 0 && g.quiescent() {
		g.receiver.Defer(nil)
		if meta := m.GetSnapshot().GetMetadata(); g.logCovers(meta.GetIndex(), meta.GetTerm()) { // entries may have been overwritten since
			_ = g.rn.Step(m)
			g.shard.touch(g)
		}
	}
	manifest, m := g.receiver.Downloaded()
	if m == nil || g.closing() || g.state != raft.StateFollower || !g.quiescent() || g.recovery.Clearing() || g.jobs.len() > 0 && !g.stalled {
		return
	}
	switch next := g.receiver.TakeNext(); {
	case next != nil:
		g.handleSnapshot(next)
		g.shard.touch(g)
	case g.logCovers(manifest.Index, manifest.Term): // another leader had the missing entries
		g.receiver.Discard()
		g.receiver.Defer(m)
		g.shard.touch(g)
	case g.host.dir.Votes.Get(g.cfg.ID).Term < manifest.Term:
		// adopt takes a log that is ahead of the stored term for lost votes. So the newest vote is stored before the stalled writes,
		// and no older one may follow it.
		for i := range g.jobs.len() {
			j := *g.jobs.at(i)
			j.vote, j.needVote = g.vote, i == 0
		}
		g.storeAdoptedTerm()
	default:
		g.installSnapshot(manifest.Index, manifest.Term, m)
	}
}

func (g *Group) installSnapshot(index, term uint64, m *raftpb.Message) {
	g.replaceFiles(func() error { return g.files.dir().Commit(index) }, func() {
		if !g.logCovers(index, term) {
			return // the new files were damaged, so raft must not acknowledge them
		}
		g.logger().Info("snapshot installed", "index", index)
		if m.GetTerm() >= g.term.Load() {
			_ = g.rn.Step(m) // raft acknowledges it
		}
	})
}

// replaceFiles has another goroutine replace the files of a quiescent group, and resumes with them. replace must be repeatable
// after a full disk. Whatever fails, the next start finds either the old or the new files.
func (g *Group) replaceFiles(replace func() error, resumed func()) {
	// Stalled writes were never acknowledged. The snapshot covers them, or they are sent again.
	for g.jobs.len() > 0 {
		j := g.jobs.pop()
		if j.write != nil {
			j.write.Release()
		}
		g.shard.freeJob(j)
	}
	g.stalled = false
	g.full.Store(false)
	g.writerFailed.Store(false)
	g.drop(ErrOutcomeUnknown)
	g.phase.enter(phaseInstalling)
	g.receiver.BeginInstall()
	g.rn = nil
	g.changes.notify()
	old := g.log
	g.awaitFiles([]func() error{func() error { return g.files.closeReplaced(old) }, replace}, resumed)
}

// reopenPause is the time between attempts to replace a group's files on a full disk.
const reopenPause = 500 * time.Millisecond

// awaitFiles takes the steps and opens the files on another goroutine, and resumes with them. On a full disk it repeats what has failed,
// because a fenced group frees no space.
func (g *Group) awaitFiles(steps []func() error, resumed func()) {
	g.host.background(func() {
		defer g.host.damage.forget(g.cfg.ID)
		l, remaining, err := g.files.openAfter(steps)
		retry := isDiskFull(err) && !g.host.cfg.Manual
		if retry {
			g.host.dir.Space.ReleaseBallast()
			retry = clock.Sleep(g.host.life, reopenPause)
		}
		g.shard.doFor(g, func(g *Group) {
			if retry && g.phase == phaseInstalling && !g.closing() {
				g.awaitFiles(remaining, resumed)
				return
			}
			g.receiver.Discard()
			if err != nil {
				g.fence(err)
			} else if g.resume(l); g.phase.active() {
				resumed()
			}
		})
	})
}
