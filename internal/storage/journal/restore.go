package journal

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// Restore does for the files below one directory what a start does for all: it writes their records again, and flushes the files. It is
// for an owner that has closed them after a failed flush, and must precede their reopening. It does nothing if the journal has no records
// of them. If records may be missing, it first calls lost, whose error ends the attempt. After an error it may be repeated.
func (j *Journal) Restore(dir string, lost func(*CorruptError) error) error {
	if len(j.guardsIn(dir)) == 0 {
		return nil
	}
	j.maintaining <- struct{}{}
	defer func() { <-j.maintaining }()
	guards := j.guardsIn(dir) // a checkpoint that began before the failure may have flushed them meanwhile
	if len(guards) == 0 {
		return nil
	}
	found, err := j.readRetired()
	if err != nil {
		return err
	}
	if found.Corrupt != nil {
		err = lost(found.Corrupt)
		if err != nil {
			return err
		}
	}
	// The other logs are open, and are written and truncated meanwhile.
	own := slices.DeleteFunc(slices.Clone(found.Records), func(r Record) bool { return !slices.Contains(guards, r.Guard) })
	err = Replay(j.cfg.FS, j.cfg.Dir, own, 1)
	if err != nil {
		return err
	}
	j.forget(guards)
	return nil
}

// Inherit replaces the first Maintain if the replay at the start has failed for some records. The earlier process's journal then stays,
// and takes no more records, until Restore or Abandon has dealt with those.
func (j *Journal) Inherit(unreplayed []Record) (err error) {
	j.file, err = j.cfg.FS.OpenFile(filepath.Join(j.cfg.Dir, FileName), os.O_RDONLY)
	if err != nil {
		return fmt.Errorf("open journal: %w", err)
	}
	j.contents = &Contents{Records: unreplayed}
	j.state = retained
	j.stats.Failed = true
	byGuard := map[string][]Record{}
	for _, r := range unreplayed {
		byGuard[r.Guard] = append(byGuard[r.Guard], r)
	}
	for guard, own := range byGuard {
		j.orphans[guard] = true
		j.pending[guard] = source{flush: func() error { return Replay(j.cfg.FS, j.cfg.Dir, own, 1) }}
	}
	return nil
}

// Abandon gives up the records that Restore could not write. Their owner must remove its guards before it changes a file.
func (j *Journal) Abandon(dir string) {
	j.maintaining <- struct{}{}
	defer func() { <-j.maintaining }()
	j.forget(j.guardsIn(dir))
}

// forget drops the records of some guards, and lets a retained journal try its removal again.
func (j *Journal) forget(guards []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, guard := range guards {
		delete(j.pending, guard)
	}
	if j.state == retained {
		j.state = broken
		j.wake()
	}
}

// guardsIn returns the guards of a closed log whose records are still needed.
func (j *Journal) guardsIn(dir string) (guards []string) {
	relative, _ := j.Relative(dir)
	j.mu.Lock()
	defer j.mu.Unlock()
	for guard := range j.orphans {
		if _, needed := j.pending[guard]; !needed {
			delete(j.orphans, guard)
		} else if path.Dir(guard) == relative {
			guards = append(guards, guard)
		}
	}
	return guards
}

// readRetired stops the journal, so that its file no longer changes, and reads that once for all the logs that a fault has hit.
func (j *Journal) readRetired() (*Contents, error) {
	j.retire()
	if j.contents == nil {
		found, err := Read(j.cfg.FS, j.cfg.Dir)
		if err != nil {
			return nil, err
		}
		j.contents = &found
	}
	return j.contents, nil
}
