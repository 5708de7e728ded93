package replica

import (
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/base/loglimit"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/side"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// flushEvery is the longest time that what a group wrote without a flush stays unflushed while the group is active; when
// it becomes idle it is flushed at once.
const flushEvery = 30 * time.Second

// checkpointRetry is the pause after a failed checkpoint. The retry cannot wait for the next entry: a full disk accepts none, and the
// segments whose deletion would free space stay until a checkpoint covers them.
const checkpointRetry = 2 * time.Second

// tasksParallel is for how many groups a runner works at a time: mostly it waits for the device.
const tasksParallel = 8

// taskRunner runs slow background tasks for all groups. A host has two: one for checkpoints, background flushes and snapshots for other
// replicas, and one that deletes segments. A flush on a busy device is slow, and freeing disk space must not wait for it. A group has at
// most one task with each runner.
type taskRunner struct {
	host     *Host
	tasks    *backlog[groupTask]
	failures *loglimit.Limit // they are tried again soon, and the device is every group's

	firstFlushes int // see expectFlushes
}

// taskState is what a group knows of its checkpoints, flushes and deletions. While keeping or reaping another goroutine uses the
// group's log, which must be neither closed nor replaced.
type taskState struct {
	keeping, reaping bool
	failedAt         time.Duration    // of the last task that failed
	unreaped         *segment.Removal // what could not be deleted; nothing newer may go before it
	waitingReports   []side.Message   // for the next flush, one per replica; see confirmCopy
	flushWaiters     []chan<- error   // for the outcome of the next flush; see flushForWaiters

	// The last checkpoint. The log is flushed before one is written, because startup treats a log that ends before it as corrupt.
	checkpoint    uint64 // its index
	sealed        uint64 // end of the newest sealed segment that it covers
	appended      uint64 // Appended then
	checkpointDue bool   // the configuration has changed since, or a newer one failed
	news          bool   // entries other than a term's first were applied since

	// Of the last background flush.
	unflushed bool   // such entries were applied since
	flushed   uint64 // Appended then
	flushedAt time.Duration
}

// groupTask is a deletion when removal is not nil, else, in this order: a flush, a checkpoint when state is not nil, a hint, the
// reading of a checkpoint to be copied when offer is not nil.
type groupTask struct {
	g           *Group
	index       uint64
	state       []byte
	hint        func() error
	flush       bool
	first       bool // background flush since the log was opened
	endsCaching bool // see switchDurability
	appended    uint64
	removal     *segment.Removal
	offer       *snapshot.Offer
	reports     []side.Message // sent after the flush
	waiters     []chan<- error // get the task's outcome
}

func newTaskRunner(h *Host) *taskRunner {
	return &taskRunner{host: h, tasks: newBacklog[groupTask](), failures: loglimit.New(5, time.Minute)}
}

func (k *taskRunner) run(tasks []groupTask) {
	if k == k.host.checkpointer {
		k.expectFlushes(tasks)
	}
	if k.host.cfg.Manual {
		for _, t := range tasks {
			t.run()
		}
		return
	}
	var round errgroup.Group
	round.SetLimit(tasksParallel)
	for _, t := range tasks {
		round.Go(func() error { t.run(); return nil })
	}
	_ = round.Wait() // each task has its own outcome
}

// expectFlushes lets many logs share a flush of the volume. First flushes add up across batches: each includes all directories above its
// log, which slows the writers down so much that no single batch would become large enough.
func (k *taskRunner) expectFlushes(tasks []groupTask) {
	if logs := k.firstFlushes + len(tasks); logs >= vfs.ManyFlushes {
		k.host.handles.ExpectFlushes(logs)
		k.firstFlushes = 0
		return
	}
	for _, t := range tasks {
		if t.first {
			k.firstFlushes++
		}
	}
}

func (t groupTask) run() {
	err := t.do()
	if isDiskFull(err) && t.g.host.dir.Space.ReleaseBallast() { // no segment is deleted without a checkpoint
		err = t.do()
	}
	t.g.shard.inbox.post(item{g: t.g, ctl: &taskDone{t, err}})
}

func (t *groupTask) do() error {
	// The log first: a checkpoint must never be ahead of what is on the disk.
	if t.flush {
		if err := t.g.log.SyncFiles(t.g.host.parallel(flushParallel)); err != nil {
			return err
		}
	}
	if t.state != nil {
		h := t.g.host
		if err := segment.WriteCheckpoint(h.cfg.FS, t.g.cfg.Dir, uint64(t.g.cfg.ID), t.index, t.state); err != nil {
			return err
		}
	}
	t.g.writeHint(t.hint) // after the checkpoint, which may need the last free space
	if t.removal != nil {
		return t.removal.Do()
	}
	if t.offer != nil {
		return t.offer.Load(t.g.files.list())
	}
	return nil
}

// taskDone brings the outcome of a task back.
type taskDone struct {
	task groupTask
	err  error
}

func (c *taskDone) run(s *shard) {
	g, t := c.task.g, &c.task
	if t.removal != nil {
		g.reaping = false
	} else {
		g.keeping = false
		answer(t.waiters, c.err)
		if t.endsCaching {
			g.endCaching(c.err)
		}
		defer g.switchDurability()
		defer g.flushForWaiters()
		defer g.confirmCopy(g.waitingReports...)
		g.waitingReports = nil
	}
	s.touch(g)
	switch {
	case t.offer != nil:
		err := c.err
		g.guard(func(g *Group) { g.publishOffer(t.offer, err) })
	case !g.phase.active():
	// A flush is not tried again: the system may have dropped what it could not write, and would report success.
	case errors.Is(c.err, segment.ErrSyncFailed):
		g.fence(c.err)
	case c.err != nil:
		// Nothing is lost: the log is longer than it could be, and it is tried again with the next occasion.
		if t.removal != nil {
			g.unreaped = t.removal
		}
		g.host.checkpointer.failures.Log(g.logger().Warn, "background checkpoint, flush or segment deletion failed", "error", c.err)
		g.checkpointDue = g.checkpointDue || t.state != nil
		g.news, g.unflushed, g.failedAt = true, true, s.lastTick
		if isDiskFull(c.err) {
			g.log.AbandonPurged()
		}
	default:
		if t.flush {
			g.flushed = t.appended
		}
		for _, m := range t.reports {
			g.sendSide(m)
		}
		if t.state != nil {
			g.checkpoint = t.index
			g.log.Checkpointed(t.index)
		}
		g.keep(false) // for what became due meanwhile: there may be no entry after it
		g.reap()
	}
}

// keep writes a checkpoint when one is due: a segment was sealed, enough was written, or the configuration or the image changed.
func (g *Group) keep(force bool) {
	applied := g.applied.Load()
	// After a restart the configuration can be ahead of the applied state (members.go).
	if g.keeping || g.halted || applied == g.checkpoint || applied < g.members.Load().Index() {
		return
	}
	appended, sealed := g.log.Appended(), g.log.LastSealed()
	due := force || g.checkpointDue || g.log.AwaitsCheckpoint()
	if !due && appended-g.appended < uint64(g.host.cfg.CheckpointBytes) && (sealed == g.sealed || sealed > applied) {
		return
	}
	state, err := g.checkpointState()
	if err != nil {
		g.fence(err)
		return
	}
	g.checkpointDue, g.news, g.unflushed = false, false, false
	g.appended = appended
	if sealed <= applied { // else that segment needs another one before it can go
		g.sealed = sealed
	}
	g.startTask(groupTask{g: g, index: applied, state: state, hint: g.prepareHint(), flush: true, appended: appended})
}

// checkpointState is the body of a checkpoint of the applied state.
func (g *Group) checkpointState() ([]byte, error) {
	term, err := g.store.Term(g.applied.Load())
	if err != nil {
		return nil, err
	}
	state, err := snapshot.AppendCheckpoint(nil, term, g.members.Load())
	if err != nil {
		return nil, err
	}
	return g.machine.Checkpoint(state), nil
}

// reap deletes the segments that are no longer needed.
func (g *Group) reap() {
	if g.reaping {
		return
	}
	r := g.unreaped
	if r == nil {
		r = g.log.Reap()
	}
	if r != nil {
		g.reaping, g.unreaped = true, nil
		g.host.reaper.tasks.put(groupTask{g: g, removal: r})
	}
}

// housekeep is the part of the machine tick that every active group has, and every group once when it becomes idle.
func (g *Group) housekeep(idle bool) {
	if !g.phase.active() || g.closing() {
		return
	}
	// A repair, or a write of another log that needed its descriptor, may have flushed it.
	err := g.log.Err()
	if errors.Is(err, segment.ErrSyncFailed) {
		g.fence(err)
		return
	}
	if g.phase == phaseSolo && g.needsRaft() {
		g.shard.touch(g) // it may have waited for a write that ended without another turn
	}
	g.reap()
	g.trimQuarantineToLog()
	g.log.SetStandby(g.isPartition() && Role(g.role.Load()) == Follower)
	now := g.shard.lastTick
	if g.checkpointDue && now-g.failedAt >= checkpointRetry {
		g.guard(func(g *Group) { g.keep(false) })
	}
	g.switchDurability()
	if !g.phase.active() || !g.mayHaveCached() || g.keeping {
		return
	}
	if appended := g.log.Appended(); g.unflushed && appended != g.flushed && (idle || now-g.flushedAt >= flushEvery) {
		g.flushedAt, g.unflushed = now, false
		g.startTask(groupTask{g: g, flush: true, first: g.flushed == 0, appended: appended})
	}
}

func (g *Group) startTask(t groupTask) {
	g.keeping = true
	if t.flush {
		t.waiters = g.flushWaiters
		g.flushWaiters = nil
	}
	g.host.checkpointer.tasks.put(t)
}
