package segment

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

const (
	checkpointHeaderSize = 64
	checkpointMagic      = "WPCKPT\x00"
	checkpointVersion    = 1
	checkpointPrefix     = "state-"
	checkpointSuffix     = ".ckpt"
	// checkpointsKept is how many stay: the newest, and the one before it in
	// case that the newest turns out corrupt.
	checkpointsKept = 2
)

// CheckpointName is the file name of the checkpoint at an index.
func CheckpointName(index uint64) string {
	return checkpointPrefix + strconv.FormatUint(index, 10) + checkpointSuffix
}

// Checkpoint is the applied state of a group at an index, for the directory of its log.
type Checkpoint struct {
	Dir          string
	Group, Index uint64
	Body         []byte
}

// WriteCheckpoint stores a checkpoint durably and deletes all but the newest two. The log must be durable up to index before (Log.Sync),
// since recovery relies on it. It may run on any goroutine, one at a time for a directory.
func WriteCheckpoint(fs vfs.FS, dir string, group, index uint64, body []byte) error {
	c := Checkpoint{dir, group, index, body}
	return c.failure(c.write(fs))
}

func (c Checkpoint) write(fs vfs.FS) error {
	dirs, err := vfs.MakeDirs(fs, c.Dir)
	if err != nil {
		return err
	}
	for _, d := range dirs {
		if err := fs.SyncDir(d); err != nil {
			return err
		}
	}
	if err := vfs.ReplaceFile(fs, c.path(), c.header(), c.Body); err != nil {
		return err
	}
	return c.prune(fs)
}

// WriteCheckpoints is WriteCheckpoint for different groups, so many at a time. Many of them share two rounds of the volume in place
// of two flushes each. One that fails does not keep the others from being written.
func (h *Handles) WriteCheckpoints(fs vfs.FS, cs []Checkpoint, parallel int) error {
	errs, staged := make([]error, len(cs)), make([]bool, len(cs))
	atOnce(len(cs), parallel, func(i int) {
		if staged[i] = len(cs) >= vfs.ManyFlushes && h.volume.covers(cs[i].Dir); staged[i] {
			errs[i] = cs[i].stage(fs)
		} else {
			errs[i] = cs[i].write(fs)
		}
	})
	afterRound := func(step func(Checkpoint) error) {
		round := h.volume.next()
		atOnce(len(cs), parallel, func(i int) {
			if staged[i] && errs[i] == nil {
				if errs[i] = h.volume.sync(round); errs[i] == nil {
					errs[i] = step(cs[i])
				}
			}
		})
	}
	// A file gets its name only when it is durable: a start after a kill would find it, and delete the segments that it covers.
	afterRound(func(c Checkpoint) error { return fs.Rename(c.stagedPath(), c.path()) })
	afterRound(func(c Checkpoint) error { return c.prune(fs) })
	for i, c := range cs {
		errs[i] = c.failure(errs[i])
	}
	return errors.Join(errs...)
}

func (c Checkpoint) path() string { return filepath.Join(c.Dir, CheckpointName(c.Index)) }

// stagedPath is the same for every index, so that stops that are cut short do not leave more and more files.
func (c Checkpoint) stagedPath() string { return filepath.Join(c.Dir, "state.tmp") }

func (c Checkpoint) header() []byte {
	h := make([]byte, checkpointHeaderSize)
	copy(h, checkpointMagic)
	h[7] = checkpointVersion
	le.PutUint64(h[8:], c.Group)
	le.PutUint64(h[16:], c.Index)
	le.PutUint64(h[24:], uint64(len(c.Body)))
	le.PutUint64(h[32:], xxh3.Hash(c.Body))
	le.PutUint64(h[56:], xxh3.Hash(h[:56]))
	return h
}

// stage writes the file where nobody looks for it, and does not flush it.
func (c Checkpoint) stage(fs vfs.FS) error {
	f, err := fs.Create(c.stagedPath())
	if err != nil {
		return err
	}
	_, err = f.WritevAt([][]byte{c.header(), c.Body}, 0)
	if err = errors.Join(err, f.Close()); err != nil {
		_ = fs.Remove(c.stagedPath())
	}
	return err
}

// prune deletes old checkpoints; this one must be certain to stay. A leftover costs space, nothing else.
func (c Checkpoint) prune(fs vfs.FS) error {
	list, err := List(fs, c.Dir).checkpoints()
	list = slices.DeleteFunc(list, func(index uint64) bool { return index > c.Index })
	for _, old := range list[min(checkpointsKept, len(list)):] {
		_ = fs.Remove(filepath.Join(c.Dir, CheckpointName(old)))
	}
	return err
}

func (c Checkpoint) failure(err error) error {
	if err == nil {
		return nil
	}
	if vfs.IsDiskFull(err) {
		err = fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	return fmt.Errorf("write checkpoint %d of group %d: %w", c.Index, c.Group, err)
}

// checkpoints returns the indexes of the checkpoints, newest first.
func (d Dir) checkpoints() ([]uint64, error) {
	var out []uint64
	for _, f := range d.Entries {
		n, ok := strings.CutPrefix(f.Name, checkpointPrefix)
		if !ok || f.Dir {
			continue
		}
		n, ok = strings.CutSuffix(n, checkpointSuffix)
		index, err := strconv.ParseUint(n, 10, 64)
		if ok && err == nil && strconv.FormatUint(index, 10) == n {
			out = append(out, index)
		}
	}
	slices.Sort(out)
	slices.Reverse(out)
	return out, d.Err
}

// HasCheckpointAfter reports whether the name of a checkpoint, valid or not, shows that the log was once durable beyond an index.
func (d Dir) HasCheckpointAfter(index uint64) bool {
	list, _ := d.checkpoints() // a failed listing has no entries
	return len(list) > 0 && list[0] > index
}

// SetAsideCheckpointsAfter durably gives the checkpoints beyond an index a name that nothing reads. They may only have been unreadable.
func (d Dir) SetAsideCheckpointsAfter(index uint64) error {
	list, err := d.checkpoints()
	for _, later := range list {
		if later > index {
			name := filepath.Join(d.path, CheckpointName(later))
			err = errors.Join(err, d.fs.Rename(name, name+".skipped"))
		}
	}
	return errors.Join(err, d.fs.SyncDir(d.path))
}

// LoadCheckpoint returns the newest valid checkpoint, or
// ErrNoCheckpoint. Invalid or unreadable newer ones are passed over, but not one of another
// format version, which is a *record.VersionError.
func (d Dir) LoadCheckpoint(group uint64) (index uint64, body []byte, err error) {
	list, err := d.checkpoints()
	if err != nil {
		return 0, nil, err
	}
	for _, index := range list {
		body, ok, err := readCheckpoint(d.fs, filepath.Join(d.path, CheckpointName(index)), group, index)
		if err != nil {
			return 0, nil, err
		}
		if ok {
			return index, body, nil
		}
	}
	return 0, nil, ErrNoCheckpoint
}

// readCheckpoint reads one checkpoint and tells whether it is whole.
func readCheckpoint(fs vfs.FS, name string, group, index uint64) (body []byte, ok bool, err error) {
	f, err := fs.OpenFile(name, os.O_RDONLY)
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, false, err
	}
	if size < checkpointHeaderSize {
		return nil, false, nil
	}
	b := make([]byte, size)
	if unreadable, err := record.ReadZeroFilled(f, b, 0); unreadable != nil || err != nil {
		return nil, false, err
	}
	h, body := b[:checkpointHeaderSize], b[checkpointHeaderSize:]
	if err := record.CheckVersion(name, h, checkpointMagic, checkpointVersion); err != nil {
		return nil, false, err
	}
	return body, string(h[:7]) == checkpointMagic && h[7] == checkpointVersion &&
		le.Uint64(h[56:]) == xxh3.Hash(h[:56]) &&
		le.Uint64(h[8:]) == group && le.Uint64(h[16:]) == index &&
		le.Uint64(h[24:]) == uint64(len(body)) && le.Uint64(h[32:]) == xxh3.Hash(body), nil
}
