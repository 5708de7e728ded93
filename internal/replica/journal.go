package replica

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// hostJournal is the node's journal, with the requests for its background work.
type hostJournal struct {
	*journal.Journal // nil = the host is configured without one
	due              *backlog[struct{}]
}

// newHostJournal takes the records that replayJournal has left.
func newHostJournal(h *Host, unreplayed []journal.Record) (hostJournal, error) {
	c := &h.cfg
	if c.JournalBytes == 0 {
		return hostJournal{}, nil
	}
	due := newBacklog[struct{}]()
	j := journal.New(journal.Config{
		FS: c.FS, Dir: c.Dir, Bytes: c.JournalBytes, Run: h.run, Parallel: h.parallel(flushParallel), Logger: c.Logger,
		// The journal takes at most a quarter of the free space.
		Allowed:       func() bool { return h.dir.Space.HasHeadroom(4 * c.JournalBytes) },
		Mark:          h.dir.MarkJournaled,
		Wake:          func() { due.put(struct{}{}) },
		ExpectFlushes: h.handles.ExpectFlushes,
	})
	if len(unreplayed) > 0 {
		return hostJournal{Journal: j, due: due}, j.Inherit(unreplayed)
	}
	j.Maintain() // it serves from the first write
	return hostJournal{Journal: j, due: due}, nil
}

func (j hostJournal) maintain([]struct{}) { j.Maintain() }

// restoreFromJournal is replayJournal for a log that this process has closed after a failed flush, or for which replayJournal has failed.
// A replica without the caching mark counts as complete, but some acknowledged entries may be durable only in the journal.
func (f *groupFiles) restoreFromJournal() error {
	j := f.host.journal
	if j.Journal == nil {
		return nil
	}
	err := j.Restore(f.cfg.Dir, func(corrupt *journal.CorruptError) error {
		f.logger().Error("the journal is corrupt: the newest writes to this replica may be lost", "error", corrupt)
		return f.recordLoss(nodedir.TailLost | nodedir.LogLost)
	})
	if vfs.IsUnreadable(err) && !f.host.interrupted.has(f.cfg.ID) {
		return f.abandonJournal(err)
	}
	return err
}

// abandonJournal gives up the records that a log has not taken since the node's start, but only for a complete copy.
func (f *groupFiles) abandonJournal(cause error) error {
	if !f.hasCompleteCopy(0) {
		return f.unconfirmed(&record.CorruptionError{File: f.cfg.Dir, Reason: cause.Error(), Err: cause})
	}
	f.logger().Error("the journal cannot be replayed to this replica; resynchronizing from other replicas", "error", cause)
	err := f.recordLoss(nodedir.TailLost | nodedir.LogLost)
	if err != nil {
		return err
	}
	f.host.takeInherited(f.cfg) // so that the log does not keep its guard
	f.host.journal.Abandon(f.cfg.Dir)
	return nil
}

// replayJournal restores the acknowledged writes that the last process had made durable in its journal only, and removes the journal.
// It runs before any log is opened. If only some logs fail, it keeps the journal and returns their records: the others need not wait.
func replayJournal(c *Config, dir *nodedir.Dir, parallel int) (unreplayed []journal.Record, err error) {
	if !dir.Journaled() {
		// A crash has interrupted its creation or removal, if it exists. If it stays, the next journal replaces it.
		_ = journal.Remove(c.FS, c.Dir)
		return nil, nil
	}
	found, err := journal.Read(c.FS, c.Dir)
	if err != nil {
		return nil, err
	}
	if found.Corrupt != nil {
		c.Logger.Error("the journal is corrupt: the newest writes may be lost on this node, "+
			"and its replicas cannot vote until they have resynchronized", "error", found.Corrupt)
		for _, id := range dir.Groups() {
			if id != MetadataGroup {
				dir.Suspects.Add(id, nodedir.TailLost|nodedir.LogLost)
			}
		}
		if err := dir.Suspects.Save(); err != nil {
			return nil, err
		}
	}
	replay := func() error {
		if err := journal.Replay(c.FS, c.Dir, found.Records, parallel); err != nil {
			return err
		}
		return dir.MarkJournaled(false)
	}
	if err = replay(); vfs.IsDiskFull(err) && dir.Space.ReleaseBallast() {
		err = replay()
	}
	if failed, some := errors.AsType[*journal.ReplayError](err); some && c.JournalBytes != 0 {
		c.Logger.Error("the journal cannot be replayed to some replicas; they start once that succeeds", "error", err)
		return failed.Records, nil
	}
	if err != nil {
		return nil, fmt.Errorf("recover the newest writes: %w", err)
	}
	c.Logger.Info("journal replayed", "records", len(found.Records))
	return nil, journal.Remove(c.FS, c.Dir)
}
