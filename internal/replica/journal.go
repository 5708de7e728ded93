package replica

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// hostJournal is the node's journal, with the requests for its background work.
type hostJournal struct {
	*journal.Journal // nil = the host is configured without one
	due              *backlog[struct{}]
}

func newHostJournal(h *Host) hostJournal {
	c := &h.cfg
	if c.JournalBytes == 0 {
		return hostJournal{}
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
	j.Maintain() // it serves from the first write
	return hostJournal{Journal: j, due: due}
}

func (j hostJournal) maintain([]struct{}) { j.Maintain() }

// restoreFromJournal is replayJournal for a log that this process has closed after a failed flush. A replica without the caching mark
// counts as complete whatever has become of the page cache, but some acknowledged entries may be durable only in the journal.
func (f *groupFiles) restoreFromJournal() error {
	j := f.host.journal
	if j.Journal == nil {
		return nil
	}
	return j.Restore(f.cfg.Dir, func(corrupt *journal.CorruptError) error {
		f.logger().Error("the journal is corrupt: the newest writes to this replica may be lost", "error", corrupt)
		return f.recordLoss(nodedir.TailLost | nodedir.LogLost)
	})
}

// replayJournal restores the acknowledged writes that the last process had made durable in its journal only, and removes the journal.
// It runs before any log is opened.
func replayJournal(c *Config, dir *nodedir.Dir, parallel int) error {
	if !dir.Journaled() {
		// A crash has interrupted its creation or removal, if it exists. If it stays, the next journal replaces it.
		_ = journal.Remove(c.FS, c.Dir)
		return nil
	}
	found, err := journal.Read(c.FS, c.Dir)
	if err != nil {
		return err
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
			return err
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
	if err != nil {
		return fmt.Errorf("recover the newest writes: %w", err)
	}
	c.Logger.Info("journal replayed", "records", len(found.Records))
	return journal.Remove(c.FS, c.Dir)
}
