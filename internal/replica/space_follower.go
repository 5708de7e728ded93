package replica

import (
	"path/filepath"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// refusedAppend describes entries that a follower may have no space for.
type refusedAppend struct {
	term  uint64 // of the leader
	index uint64 // of the first entry
	class nodedir.Class
	bytes int64
}

// fitAppend returns an append without the entries that the disk cannot take, or nil to drop it. Raft never sees those entries, so a full
// follower still votes, and its log can be continued differently. The metadata is never refused: it brings the deletions.
func (g *Group) fitAppend(m *raftpb.Message) *raftpb.Message {
	if g.cfg.ID == MetadataGroup || m.GetTerm() < g.term.Load() {
		return m
	}
	if r := g.space.refused; r != nil && r.term == m.GetTerm() && m.GetIndex() >= r.index {
		if !g.hasSpaceFor(*r, m) {
			return nil // raft's rejection would have the leader send the refused entries again
		}
		return m
	}
	var bytes int64
	for _, e := range m.Entries {
		bytes += storedSize(e.Data)
	}
	if bytes == 0 {
		return m
	}
	if g.host.dir.Space.AdmitAfter(g.shard.unwritten.total(), bytes) {
		g.shard.unwritten.turn += bytes
		g.setRefused(nil)
		return m
	}
	return g.fitEntries(m)
}

// fitEntries is fitAppend on a full disk.
func (g *Group) fitEntries(m *raftpb.Message) *raftpb.Message {
	for i, e := range m.Entries {
		if term, err := g.store.Term(e.GetIndex()); e.GetIndex() <= g.commit.Load() || err == nil && term == e.GetTerm() {
			continue // the log has it
		}
		r := refusedAppend{term: m.GetTerm(), index: e.GetIndex(), class: classOf(e), bytes: storedSize(e.Data)}
		if !g.hasSpaceFor(r, m) {
			g.setRefused(&r)
			return &raftpb.Message{
				Type: m.Type, To: m.To, From: m.From, Term: m.Term, Index: m.Index, LogTerm: m.LogTerm, Commit: m.Commit, Entries: m.Entries[:i:i],
			}
		}
		g.shard.unwritten.turn += r.bytes
		g.setRefused(nil)
	}
	return m
}

// hasSpaceFor decides on an entry, given an append of the same leader. While the others commit without this replica, the entry counts by
// its kind. Otherwise it is of the group's level, or holds up entries that are.
func (g *Group) hasSpaceFor(r refusedAppend, m *raftpb.Message) bool {
	class, disk := r.class, g.host.dir.Space
	if level := stampedLevel(m); r.index > m.GetCommit() {
		if class <= nodedir.Rewrite {
			level = min(level, nodedir.Rewrite) // messages can be of any size
		}
		class = max(class, level)
	}
	pending := g.shard.unwritten.total()
	if disk.AdmitAfter(pending, r.bytes) || disk.AdmitAs(class, pending+r.bytes) {
		return true
	}
	disk.NoteRefused(r.bytes, g.shard.lastTick)
	return false
}

// classOf returns the lowest class that an entry of its kind can have been admitted with.
func classOf(e *raftpb.Entry) nodedir.Class {
	if e.GetIndex() == 1 {
		return nodedir.Session // it creates the files of a new group
	}
	if e.GetType() != raftpb.EntryNormal || len(e.Data) == 0 {
		return nodedir.Start
	}
	switch record.KindOf(e.Data) {
	case record.KindData:
		if !record.IsMarker(e.Data) || record.IsGap(e.Data) {
			return nodedir.Ordinary
		}
	case record.KindKept:
		return nodedir.Rewrite
	case record.KindCommands, record.KindShare, record.KindPrepareOffset, record.KindEndTransaction:
		return nodedir.Progress
	case record.KindCoordinator, record.KindCoordinatorFlushed:
		return nodedir.Session
	default:
	}
	return nodedir.Remedy
}

func (g *Group) setRefused(r *refusedAppend) {
	changed := (r == nil) != (g.space.refused == nil)
	if g.space.refused = r; !changed {
		return
	}
	if g.space.refusing.Store(r != nil); r != nil {
		g.host.stalls.Log(g.logger().Warn, "replication is waiting for free disk space")
	}
	g.changes.notify()
}

// handleLogStart frees on a full disk what the leader has deleted.
func (g *Group) handleLogStart(m side.Message) {
	if m.Term != g.term.Load() {
		return
	}
	if g.Status().DiskFull {
		g.trimAhead(m.Nonce, m.Index)
	}
	g.trimQuarantine(logStart{m.Nonce, m.Index})
}

// trimAhead deletes the segments before the start of the leader's log if the disk is full. The entry that deletes them is after messages
// that do not fit.
func (g *Group) trimAhead(generation, offset uint64) {
	if g.host.dir.Space.Full() {
		g.log.TrimBefore(generation, offset)
		g.reap()
	}
}

// deleteObsoleteLog frees the active segment, which no trim can, for a snapshot that does not fit beside it. If the group is busy, the
// next failed download tries again.
func (g *Group) deleteObsoleteLog() {
	if g.state != raft.StateFollower || !g.quiescent() || g.recovery.Clearing() || g.jobs.len() > 0 {
		return
	}
	if !g.host.dir.Space.AdmitAs(nodedir.Remedy, 0) { // the suspicion must be recorded
		return
	}
	// Only the current log is known to be obsolete, and its deletion would replace an earlier quarantine.
	if dir := filepath.Join(g.cfg.Dir, snapshot.QuarantineName); segment.List(g.host.cfg.FS, dir).HasSegments() {
		g.logger().Warn("a snapshot does not fit beside a quarantined log; delete that if the other replicas are intact", "dir", dir)
		return
	}
	g.replaceFiles(g.files.deleteAll, func() {
		g.setRefused(nil)
		g.logger().Warn("deleted an obsolete log to make space for a snapshot; the replica cannot vote until it has resynchronized")
	})
}

// deleteAll leaves the replica empty and suspect. It takes the steps of a quarantine, whose interruption the next start handles.
func (f *groupFiles) deleteAll() error {
	if err := f.recordLoss(nodedir.TailLost | nodedir.LogLost); err != nil {
		return err
	}
	if err := f.dir().Quarantine(); err != nil {
		return err
	}
	return f.host.cfg.FS.RemoveAll(filepath.Join(f.cfg.Dir, snapshot.QuarantineName))
}
