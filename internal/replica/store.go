package replica

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// storeState holds a group's pending disk writes.
//
// Raft treats the responses of a job as confirmation that everything up to it is stored. Jobs therefore complete in order, and none is
// dropped while the raft node exists: one that fails on a full disk blocks all later ones.
type storeState struct {
	jobs    queue[*job]
	started int         // how many of them, from the first on, are with the log writer
	stalled bool        // the first failed on a full disk; the tick retries it
	storing storageWork // argument of storeNext
	acked   sentAck
	space   spaceState
}

// job is one MsgStorageAppend that could not be done at once. A group's jobs are done in order: the vote first (votes
// writer), then the entries (usually written here, and flushed by the log writer), then the responses are delivered.
type job struct {
	g            *Group
	m            *raftpb.Message
	solo         []record.Entry // instead of m, see solo.go
	vote         nodedir.Vote
	needVote     bool
	voting       bool // with the votes writer
	flush        bool // to be flushed before it counts
	reconfigures bool // it has a configuration entry
	write        *segment.Write
	err          error // outcome of the step on another goroutine
}

// storeNext does the storage work that raft asked for in this turn, as far as it can be done on this goroutine.
func (g *Group) storeNext() {
	m, solo := g.storing.m, g.storing.solo
	g.storing = storageWork{}
	if !g.phase.active() {
		return
	}
	if solo != nil {
		g.storeSolo(solo)
		return
	}
	v := nodedir.Vote{Term: m.GetTerm(), For: m.GetVote()}
	// Raft repeats term and vote with every change of the commit index. Only a new one costs a flush.
	needVote := m.Term != nil && v != g.vote
	if needVote {
		g.vote = v
	}
	// Responses without entries still wait for earlier jobs, because they acknowledge what those write.
	if len(m.Entries) == 0 && !needVote && (g.jobs.len() == 0 || len(m.Responses) == 0) {
		// Only the commit index moved, which is not stored: it is found again.
		g.deliver(m)
		return
	}
	reconfigures := g.mover.noteAppend(m.Entries)
	flush := g.flushesWrites() && len(m.Entries) > 0 || slices.ContainsFunc(m.Entries, func(e *raftpb.Entry) bool {
		return e.GetType() == raftpb.EntryNormal && g.flushesEntry(e.Data)
	}) || reconfigures
	var w *segment.Write
	// The usual case needs no job. With one before it, this write would overtake it; with a vote, entries would be acknowledged in a term
	// that a restart does not know.
	if g.jobs.len() == 0 && !needVote && !flush {
		var err error
		if w, err = g.place(m); err != nil {
			g.fence(err)
			return
		}
		if err = g.do(w); err == nil {
			w.Release()
			g.deliver(m)
			return
		}
		if !isDiskFull(err) {
			g.fence(err)
			return
		}
		g.stall()
	}
	// A write that failed on a full disk stays with the job: its entries have their positions in the log, and must not be assigned new
	// ones.
	g.jobs.push(g.shard.newJob(job{g: g, m: m, vote: v, needVote: needVote, flush: flush, reconfigures: reconfigures, write: w}))
	g.pump()
}

// storeAdoptedTerm stores the current vote if no job is queued. Raft never asks for that when adopt has taken the term from the log.
func (g *Group) storeAdoptedTerm() {
	if g.jobs.len() == 0 {
		g.jobs.push(g.shard.newJob(job{g: g, m: &raftpb.Message{}, vote: g.vote, needVote: true}))
		g.pump()
	}
}

// pump starts the jobs whose turn it is.
func (g *Group) pump() {
	s := g.shard
	for g.started < g.jobs.len() && !g.stalled && g.phase.active() {
		j := *g.jobs.at(g.started)
		// A vote blocks all later jobs, which may depend on its term.
		if j.voting {
			return
		}
		if j.needVote {
			j.voting = true
			s.votes = append(s.votes, j)
			return
		}
		if j.write == nil && (j.solo != nil || len(j.m.Entries) > 0) {
			w, err := g.placeJob(j)
			if err != nil {
				g.fence(err)
				return
			}
			j.write = w
		}
		// Several of a group may be with the writer at a time, which is what makes one flush of many.
		if j.flush || j.write != nil && g.flushesWrites() { // it may have been queued before caching ended
			g.started++
			s.unwritten.writer += j.write.Bytes()
			if g.appendsOnShard(j) {
				j.write.TryAppend()
			}
			s.writer.jobs.put(j)
			continue
		}
		if g.started > 0 {
			return // it waits for the flush in progress
		}
		if j.write != nil {
			if err := g.do(j.write); err != nil {
				if isDiskFull(err) {
					g.stall()
				} else {
					g.fence(err)
				}
				return
			}
		}
		g.complete(j)
	}
}

// appendsOnShard reports whether a job's write may precede its round. Otherwise the writer does it: it marks a configuration first, and
// retries on a full disk. The metadata's shard never waits for the disk, because the node responds to its peers through it.
func (g *Group) appendsOnShard(j *job) bool {
	return !j.reconfigures && !g.full.Load() && g.cfg.ID != MetadataGroup
}

// complete ends the first job of the group.
func (g *Group) complete(j *job) {
	g.jobs.pop()
	if g.full.Load() {
		g.full.Store(false) // the disk had space
	}
	m, solo := j.m, j.solo
	if j.write != nil {
		j.write.Release()
	}
	g.shard.freeJob(j)
	if solo != nil {
		g.applySolo(solo)
	} else {
		g.deliver(m)
	}
}

// storageDone takes a job back from another goroutine.
func (s *shard) storageDone(j *job) {
	g := j.g
	err := j.err
	j.err = nil
	ofVote := j.voting
	if ofVote {
		j.voting = false
		// A vote that was not stored is still needed, and holds up what is behind it.
		j.needVote = err != nil
	} else {
		g.started--
		s.unwritten.writer -= j.write.Bytes()
	}
	s.touch(g)
	switch {
	case !g.phase.active():
		return
	case err == nil && ofVote:
	case err == nil && !g.stalled:
		// The log writer returns a group's jobs in order, so this is the first.
		s.finished = j
		g.guard((*Group).completeFinished)
	case g.stalled:
		// It follows a write that failed on a full disk, so it stays in the queue and is retried with that one.
	case isDiskFull(err):
		g.stall() // releasing the ballast was not enough
	default:
		g.fence(err)
		return
	}
	g.guard((*Group).pump)
}

func (g *Group) completeFinished() {
	j := g.shard.finished
	g.shard.finished = nil
	g.complete(j)
}

// place assigns the entries their positions in the log. Only then may the log learn the commit index that came with them, because that
// index can refer to entries that they replace.
func (g *Group) place(m *raftpb.Message) (*segment.Write, error) {
	s, es := g.shard, m.Entries
	s.placing = s.placing[:0]
	for _, e := range es {
		s.placing = append(s.placing, toLog(e))
	}
	w, err := g.placeEntries(s.placing)
	clear(s.placing)
	if err != nil {
		return nil, err
	}
	g.store.appended(es)
	if m.Commit != nil {
		g.log.Committed(min(m.GetCommit(), w.Last()))
	}
	return w, nil
}

func (g *Group) placeJob(j *job) (*segment.Write, error) {
	if j.solo != nil {
		return g.placeEntries(j.solo)
	}
	return g.place(j.m)
}

func (g *Group) placeEntries(es []record.Entry) (*segment.Write, error) {
	w, err := g.log.Append(es)
	if err != nil {
		return nil, fmt.Errorf("append entries from index %d: %w", es[0].Index, err)
	}
	g.last.Store(w.Last())
	return w, nil
}

// do writes on this goroutine. If the disk is full, it releases the ballast and retries once.
func (g *Group) do(w *segment.Write) error {
	err := w.Do()
	if isDiskFull(err) && g.shard.host.dir.Space.ReleaseBallast() {
		err = w.Do()
	}
	if err != nil {
		return fmt.Errorf("write entries from index %d: %w", w.First(), err)
	}
	return nil
}

// stall holds the group's writes until there is free disk space. Raft is not told of them, so none is acknowledged, and new requests are
// rejected before they reach raft.
func (g *Group) stall() {
	if g.stalled {
		return
	}
	g.stalled = true
	g.shard.stalled = append(g.shard.stalled, g)
	if !g.full.Swap(true) { // else it was tried again
		g.host.stalls.Log(g.logger().Warn, "write is waiting for free disk space")
		g.changes.notify()
	}
}

// deliver passes the responses of finished storage work to their recipients.
func (g *Group) deliver(m *raftpb.Message) {
	for _, r := range m.Responses {
		if r.GetTo() == g.members.Load().Self() {
			_ = g.rn.Step(r) // about this node's own write, cannot be refused
		} else if !g.acked.redundant(m, r) {
			g.shard.post(g, r)
		}
	}
	g.shard.touch(g)
}

// isControl tells a control entry of the Machine.
func isControl(data []byte) bool { return len(data) > 0 && record.KindOf(data) != record.KindData }

// flushesEntry reports whether an entry of the Machine is flushed although the group is not persisted.
func (g *Group) flushesEntry(data []byte) bool {
	return limitsLostOffsets(data) || isControl(data) && g.cfg.PersistControl
}

// voting reports whether the votes writer has a job of the group.
func (g *Group) voting() bool {
	for i := range g.jobs.len() {
		if (*g.jobs.at(i)).voting {
			return true
		}
	}
	return false
}

// isDiskFull reports whether a write can be retried once there is free disk space. A failed flush never can, whatever its cause.
func isDiskFull(err error) bool {
	return err != nil && (errors.Is(err, segment.ErrDiskFull) || vfs.IsDiskFull(err)) && !errors.Is(err, segment.ErrSyncFailed)
}

func (s *shard) newJob(v job) *job {
	j, found := unshelve(&s.freeJobs)
	if !found {
		j = new(job)
	}
	*j = v
	return j
}

func (s *shard) freeJob(j *job) {
	*j = job{}
	if len(s.freeJobs) < 256 {
		s.freeJobs = append(s.freeJobs, j)
	}
}
