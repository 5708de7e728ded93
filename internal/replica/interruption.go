package replica

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"

	"go.etcd.io/raft/v3"

	"github.com/whippetmq/whippet/internal/storage/segment"
)

// A group that a storage error has fenced is interrupted: it may resume once the error has ended. Its memory is of no use for that, because
// raft and the log hold entries that were never written. So it is rebuilt from its files, as after a crash of the process, or after a power
// failure if a flush has failed (groupFiles.recordFailedFlush).
//
// The host's owner decides when. It calls StopGroup and then StartGroup with a new Machine, or else Group.Reopen.

// IsStorageError reports whether an error comes from the file system. The other causes of a fence would recur in any new attempt.
func IsStorageError(err error) bool {
	_, refused := errors.AsType[syscall.Errno](err)
	return refused || errors.Is(err, segment.ErrSyncFailed)
}

// GroupFenced is signaled when a group has been fenced, or its Reopen has failed. It has one receiver.
func (h *Host) GroupFenced() <-chan struct{} { return h.fences }

// interruptions remembers the groups that were closed while they were fenced, and have not been opened since.
type interruptions struct {
	mu     sync.Mutex
	groups map[GroupID][]segment.UnflushedTail
	count  uint64 // of all so far
}

// set records an interruption, or replaces its tails.
func (t *interruptions) set(id GroupID, tails []segment.UnflushedTail) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.groups == nil {
		t.groups = map[GroupID][]segment.UnflushedTail{}
	}
	t.groups[id] = tails
	t.count++
}

// tails returns a copy of what a failed flush has left in doubt.
func (t *interruptions) tails(id GroupID) []segment.UnflushedTail {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.groups[id])
}

func (t *interruptions) remove(id GroupID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.groups, id)
}

func (t *interruptions) has(id GroupID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, found := t.groups[id]
	return found
}

func (t *interruptions) any() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.groups) > 0
}

// firstNonce returns a value for recovery.Machine.Init that no earlier start of a group in this process has used. Otherwise:
//
//  1. A suspect follower sends a nonce. Its leader resets its progress, and resynchronizes it.
//  2. Another flush fails, and the follower starts again without some entries that it has acknowledged.
//  3. It sends the same nonce. The leader takes that for a repetition, and still counts those entries as stored.
func (t *interruptions) firstNonce(run uint64) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return run + t.count<<32
}

// closeFenced closes the log of a fenced group.
func (f *groupFiles) closeFenced(log *segment.Log, cause error) {
	if f.host.interrupted.has(f.cfg.ID) {
		_ = log.Close() // an earlier Reopen has recorded its state, and nothing was written since
		return
	}
	// The kernel may have failed to write pages in the background, and may forget that once the file is closed. A flush finds out.
	if IsStorageError(cause) {
		_ = log.Sync() // the log keeps the error
	}
	tails := log.UnflushedTails()
	_ = log.Close() // it may flush too
	f.recordFailedFlush(log.Err())
	if !segment.MayHaveLostWrites(log.Err()) {
		tails = nil
	}
	f.host.interrupted.set(f.cfg.ID, tails)
}

// repairFailedFlush precedes the opening of a log. It does nothing unless this process has closed that after a failed flush.
func (f *groupFiles) repairFailedFlush() error {
	tails := f.host.interrupted.tails(f.cfg.ID)
	if len(tails) > 0 { // the suspicion must be durable before anything is cut off, after which nothing else shows the loss
		f.host.dir.Suspects.LoseUnflushed(f.cfg.ID)
		err := f.host.dir.Suspects.Save()
		if err != nil {
			return err
		}
	}
	for _, tail := range tails {
		removed, err := tail.CutUnreadable(f.host.cfg.FS)
		if err != nil {
			return fmt.Errorf("remove what a failed flush has lost: %w", err)
		}
		if removed > 0 {
			f.logger().Warn("truncated log data that a failed flush has lost", "file", tail.File, "bytes", removed)
		}
	}
	err := f.restoreFromJournal()
	if err != nil || len(tails) == 0 {
		return err
	}
	// The journal no longer has these acknowledged entries. If this attempt fails, a read error in the next one must not cut them off.
	for i := range tails {
		tails[i].From = max(tails[i].From, tails[i].Journaled)
	}
	f.host.interrupted.set(f.cfg.ID, tails)
	return nil
}

// Reopen makes one attempt to resume an interrupted group in place, and does not wait for it. It does nothing to any other group. The
// Machine is restored from its checkpoint, and must hide that from its readers until it has caught up again. Any goroutine.
func (g *Group) Reopen() { g.shard.doFor(g, (*Group).startReopen) }

func (g *Group) startReopen() {
	cause := g.Err()
	if g.phase != phaseFenced || !IsStorageError(cause) || g.closing() || g.busy() || g.recovery.Clearing() {
		return
	}
	g.discardRaft()
	g.receiver.BeginInstall() // makes the group busy
	old := g.log
	g.host.background(func() {
		g.files.closeFenced(old, cause)
		l, err := g.files.open()
		g.shard.doFor(g, func(g *Group) { g.finishReopen(l, err) })
	})
}

func (g *Group) finishReopen(l loaded, err error) {
	g.receiver.Discard()
	if err != nil {
		g.setFenced(&FencedError{g.cfg.ID, err})
		return
	}
	if g.closing() {
		_ = l.log.Close() // nothing was written, and the group still counts as interrupted
		return
	}
	g.phase.enter(phaseInstalling)
	g.state = raft.StateFollower // the next raft node starts in this state without reporting it
	g.role.Store(uint32(Follower))
	g.fenced.Store(nil)
	g.shard.inbox.reopenGroup(g)
	g.resume(l)
	if g.Err() == nil {
		g.host.interrupted.remove(g.cfg.ID)
	}
	if !g.phase.active() {
		return
	}
	g.logger().Info("replica has resumed after a storage error")
	g.dismissSuspicion()
	if g.members.Load().Sole() {
		g.campaign()
	}
}
