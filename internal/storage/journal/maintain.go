package journal

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// Maintain does the slow work that Config.Wake has announced: the creation of the file, a checkpoint, or the removal after a failure.
func (j *Journal) Maintain() {
	j.maintaining <- struct{}{}
	defer func() { <-j.maintaining }()
	j.mu.Lock()
	j.woken = false
	state, due := j.state, j.checkpointDue()
	j.mu.Unlock()
	var err error
	switch {
	case state == creating:
		err = j.create()
	case state == broken:
		err = j.remove()
	case due:
		err = j.checkpoint()
	}
	if err != nil && !j.setFailed(true) {
		j.cfg.Logger.Error("journal is disabled; flushing each partition separately", "error", err)
	}
}

// setFailed returns the previous value.
func (j *Journal) setFailed(failed bool) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	before := j.stats.Failed
	j.stats.Failed = failed
	return before
}

// Close flushes the files that depend on the journal, and removes it. After an error it stays, and the next start replays it. No Append
// may be running.
func (j *Journal) Close() error {
	j.maintaining <- struct{}{}
	defer func() { <-j.maintaining }()
	var err error
	if j.file != nil {
		err = j.remove()
	}
	if j.file != nil {
		_ = j.file.Close() // every batch that counts was flushed
		return err
	}
	j.setState(removed)
	return err
}

// retire stops accepting records, and waits for the batch that is being written.
func (j *Journal) retire() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.state = retained
	j.demand = 0
	for j.writing {
		j.written.Wait()
	}
}

func (j *Journal) setState(s state) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.state, j.demand = s, 0
}

func (j *Journal) create() error {
	if !j.cfg.Allowed() {
		j.setState(absent)
		return nil
	}
	f, err := j.cfg.FS.Create(filepath.Join(j.cfg.Dir, FileName))
	if err != nil {
		j.setState(absent)
		return fmt.Errorf("create journal: %w", err)
	}
	j.file = f
	if err := j.format(); err != nil {
		return errors.Join(fmt.Errorf("create journal: %w", err), j.discard())
	}
	if err := j.cfg.Mark(true); err != nil { // until then the next start deletes the file unread
		return errors.Join(fmt.Errorf("create journal: %w", err), j.remove())
	}
	j.setFailed(false)
	j.setState(active)
	j.cfg.Logger.Debug("journal created", "bytes", j.cfg.Bytes)
	return nil
}

// format gives the file its header and its disk space. The ring reads as zeros.
func (j *Journal) format() error {
	size := pageSize + int64(j.sectors)*sectorSize
	j.filled = 0
	if _, err := j.file.WriteAt(encodeHeader(j.sectors), 0); err != nil {
		return err
	}
	if err := j.file.Preallocate(0, size); err != nil {
		return err
	}
	if err := j.file.Truncate(size); err != nil {
		return err
	}
	if err := j.file.Datasync(); err != nil {
		return err
	}
	return j.cfg.FS.SyncDir(j.cfg.Dir)
}

// checkpoint frees the space of all durable batches.
func (j *Journal) checkpoint() error {
	upTo, err := j.flushSources()
	if err != nil {
		j.retire()
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.tail = upTo
	j.stats.Checkpoints++
	if j.awaitTurn() && j.reusable < upTo {
		j.commit(nil, 0) // an empty batch records the new tail
	}
	return nil
}

// flushSources flushes the files of all records before the returned sector.
func (j *Journal) flushSources() (upTo uint64, err error) {
	j.mu.Lock()
	upTo, sources := j.head, maps.Clone(j.pending)
	j.mu.Unlock()
	j.cfg.ExpectFlushes(len(sources))
	var flushes errgroup.Group
	flushes.SetLimit(j.cfg.Parallel)
	for _, guard := range slices.Sorted(maps.Keys(sources)) {
		flushes.Go(func() error {
			err := sources[guard].flush()
			if err != nil && j.isVoid(guard) {
				err = nil // the log has failed, and was deleted
			}
			j.mu.Lock()
			defer j.mu.Unlock()
			s, found := j.pending[guard]
			switch {
			case !found: // its owner has flushed and closed it meanwhile
			case err != nil:
				return fmt.Errorf("flush journaled files: %w", err)
			case s.end <= upTo:
				delete(j.pending, guard)
			}
			return nil
		})
	}
	return upTo, flushes.Wait()
}

func (j *Journal) isVoid(guard string) bool {
	_, err := j.cfg.FS.Stat(filepath.Join(j.cfg.Dir, guard))
	return vfs.IsNotExist(err)
}

// remove flushes the files that depend on the journal, and deletes it.
func (j *Journal) remove() error {
	j.retire()
	if _, err := j.flushSources(); err != nil {
		return err
	}
	if err := j.cfg.Mark(false); err != nil {
		return fmt.Errorf("remove journal: %w", err)
	}
	return j.discard()
}

// discard deletes the file of a directory that is not marked. Further demand creates a new one.
func (j *Journal) discard() error {
	j.mu.Lock()
	j.state = absent
	j.demand = 0
	j.reusable, j.tail, j.head = 0, 0, 0
	j.mu.Unlock()
	j.contents = nil
	_ = j.file.Close() // its content is obsolete
	j.file, j.buf = nil, nil
	return Remove(j.cfg.FS, j.cfg.Dir)
}

// Remove deletes the journal of a directory, if there is one. The directory must be marked as needing no replay.
func Remove(fs vfs.FS, dir string) error {
	if err := fs.Remove(filepath.Join(dir, FileName)); err != nil && !vfs.IsNotExist(err) {
		return fmt.Errorf("remove journal: %w", err)
	}
	return nil
}
