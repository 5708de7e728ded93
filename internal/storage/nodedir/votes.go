package nodedir

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

const (
	votesName      = "votes.log"
	votesCompactAt = 1 << 20
	votesMaxSize   = 1 << 30
)

// Votes has the newest term and vote of every group. Save is called by one goroutine at a time; what else there is by any.
type Votes struct {
	fs        vfs.FS
	path      string
	space     *Space
	compactAt int64

	mu        sync.Mutex // the next two
	table     map[group.ID]Vote
	forgotten []group.ID // written with the next save

	file  vfs.File
	size  int64
	seq   uint64
	buf   []byte
	stale bool // what the device has of the file is unknown, so it must be rewritten before the next batch
}

// loadVotes reads the log and changes nothing; resume must follow before the first Save. lost reports that the log ends with a
// batch that does not verify and may have been durable.
func loadVotes(fs vfs.FS, dir string) (l *Votes, lost bool, err error) {
	l = &Votes{fs: fs, path: filepath.Join(dir, votesName), compactAt: votesCompactAt, table: map[group.ID]Vote{}}
	b, err := vfs.ReadFile(fs, l.path, votesMaxSize)
	switch {
	case vfs.IsNotExist(err):
		return l, false, nil
	case err != nil:
		return nil, false, fmt.Errorf("nodedir: read votes: %w", err)
	}
	good, seq, reason := readVotes(b, l.table)
	// A batch of another version is not a torn one: to cut it off would be to forget votes.
	if rest := b[good:]; len(rest) >= 8 {
		var version *record.VersionError
		if err := CheckMagic(l.path, rest, votesMagic); errors.As(err, &version) {
			return nil, false, fmt.Errorf("nodedir: read votes: %w", err)
		}
	}
	if reason != "" {
		return nil, false, &CorruptError{l.path, reason}
	}
	l.seq = seq
	if good == len(b) {
		l.size = int64(good)
	}
	// The first batch came with the file, in one step, so no crash has torn it.
	return l, good == 0 || good < len(b) && !tornVotes(b[good:], int64(good)), nil
}

// resume opens the log for writing. One that is missing, or has an invalid end, is rewritten.
func (l *Votes) resume() (err error) {
	if l.size == 0 {
		return l.rewrite()
	}
	if l.file, err = l.fs.OpenFile(l.path, os.O_RDWR); err != nil {
		return fmt.Errorf("nodedir: open votes: %w", err)
	}
	// What was read may not be on the device: the process died before the flush, or the flush failed. Nothing has depended on it so far,
	// but from now on this node does.
	if _, err = vfs.RestoreLostWrites(l.file, 0); err == nil {
		err = l.file.Datasync()
	}
	if err != nil {
		return fmt.Errorf("nodedir: flush votes: %w", err)
	}
	return nil
}

// Get is what was stored last of a group.
func (l *Votes) Get(id group.ID) Vote {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.table[id]
}

// Save makes the changes durable, and releases the ballast if the disk is full. The last change to a group wins. After an error the changes
// may or may not be found by the next start, and the caller may retry.
func (l *Votes) Save(changes []VoteChange) error {
	err := l.save(changes)
	if vfs.IsDiskFull(err) && l.space.ReleaseBallast() {
		err = l.save(changes)
	}
	return err
}

func (l *Votes) save(changes []VoteChange) error {
	// A batch whose flush has failed may stay in the page cache only. If the next one were appended to it, a power failure would leave a
	// hole before a valid batch, and the node could not start. The table has every vote that was reported as stored.
	if l.stale {
		err := l.rewrite()
		if err != nil {
			return err
		}
		l.stale = false
	}
	l.mu.Lock()
	forgotten := l.forgotten
	l.forgotten = nil
	l.mu.Unlock()
	if len(forgotten) > 0 {
		// First, because the id may be in use again in a test.
		all := make([]VoteChange, 0, len(forgotten)+len(changes))
		for _, id := range forgotten {
			all = append(all, VoteChange{Group: id})
		}
		changes = append(all, changes...)
	}
	err := l.append(changes)
	if err == nil {
		l.mu.Lock()
		for _, c := range changes {
			if c.Term == 0 {
				delete(l.table, c.Group)
			} else {
				l.table[c.Group] = c.Vote
			}
		}
		live := votesHeaderLen + len(l.table)*votesRecordLen
		l.mu.Unlock()
		if l.size > l.compactAt && l.size > 2*int64(live) {
			// What was just stored is in the old file and in the new one. A disk too full for a new one only leaves the log
			// long; after any other failure it is not known which of them the next start finds.
			rerr := l.rewrite()
			l.stale = rerr != nil && !vfs.IsDiskFull(rerr)
		}
		return nil
	}
	l.stale = !vfs.IsDiskFull(err)
	l.mu.Lock()
	l.forgotten = append(forgotten, l.forgotten...)
	l.mu.Unlock()
	return err
}

// forget drops the vote of a deleted group. It needs no flush: a vote that reappears after a crash belongs to no group.
func (l *Votes) forget(id group.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, there := l.table[id]; there {
		delete(l.table, id)
		l.forgotten = append(l.forgotten, id)
	}
}

// groups lists the groups with a vote.
func (l *Votes) groups() []group.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.table))
}

func (l *Votes) append(changes []VoteChange) error {
	l.buf = appendVotes(l.buf[:0], l.seq+1, changes)
	if _, err := l.file.WriteAt(l.buf, l.size); err != nil {
		// The next attempt writes to the same position with the same sequence number. If that one is shorter, the rest of this one
		// would look like a corrupt batch.
		_ = l.file.Truncate(l.size)
		return fmt.Errorf("nodedir: write votes: %w", err)
	}
	if err := l.file.Datasync(); err != nil {
		// Also when the disk is full: with delayed allocation the pages may be gone.
		return fmt.Errorf("nodedir: flush votes: %w: %w", vfs.ErrUnflushed, err)
	}
	l.seq++
	l.size += int64(len(l.buf))
	return nil
}

// rewrite replaces the log by one batch of the table, sorted by group so that runs repeat.
func (l *Votes) rewrite() error {
	l.mu.Lock()
	changes := make([]VoteChange, 0, len(l.table))
	for id, v := range l.table {
		changes = append(changes, VoteChange{id, v})
	}
	l.mu.Unlock()
	slices.SortFunc(changes, func(a, b VoteChange) int {
		if a.Group < b.Group {
			return -1
		}
		return 1
	})
	seq := l.seq + 1
	content := appendVotes(nil, seq, changes)
	if err := vfs.ReplaceFile(l.fs, l.path, content); err != nil {
		return fmt.Errorf("nodedir: rewrite votes: %w", err)
	}
	if l.file != nil {
		_ = l.file.Close() // superseded
	}
	var err error
	if l.file, err = l.fs.OpenFile(l.path, os.O_RDWR); err != nil {
		return fmt.Errorf("nodedir: open votes: %w", err)
	}
	l.size, l.seq = int64(len(content)), seq
	return nil
}

func (l *Votes) close() error {
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}
