package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// byFile returns the records whose guards exist, by the path of their file. Those whose guards cannot be checked have failed.
func byFile(fs vfs.FS, dir string, records []Record) (files map[string][]Record, failed *ReplayError) {
	files, failed = map[string][]Record{}, new(ReplayError)
	guards := map[string]error{}
	for _, r := range records {
		err, known := guards[r.Guard]
		if !known {
			_, err = fs.Stat(filepath.Join(dir, r.Guard))
			guards[r.Guard] = err
		}
		switch {
		case err == nil:
			path := filepath.Join(dir, r.File)
			files[path] = append(files[path], r)
		case !vfs.IsNotExist(err):
			failed.add(err, r)
		}
	}
	return files, failed
}

// ReplayError says that the records of some files could not be replayed. All others are durable in their files.
type ReplayError struct {
	Records []Record // of those files, oldest first
	Err     error    // of one of them
}

func (e *ReplayError) add(err error, records ...Record) {
	e.Records = append(e.Records, records...)
	e.Err = err
}

// Error implements error.
func (e *ReplayError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *ReplayError) Unwrap() error { return e.Err }

// Replay writes records to their files and flushes those, so many at a time. It may be repeated after an error or a crash.
func Replay(fs vfs.FS, dir string, records []Record, parallel int) error {
	files, failed := byFile(fs, dir, records)
	err := replayFiles(fs, dir, files, parallel, failed)
	if err == nil && failed.Err != nil {
		err = failed
	}
	if err != nil {
		return fmt.Errorf("replay journal: %w", err)
	}
	return nil
}

// replayFiles lets many files share one flush of their volume, where that is possible. It returns only the error of that flush.
func replayFiles(fs vfs.FS, dir string, files map[string][]Record, parallel int, failed *ReplayError) error {
	var volume vfs.Volume
	if len(files) >= vfs.ManyFlushes {
		v, err := fs.OpenVolume(dir)
		if err == nil {
			defer v.Close()
			volume = v
		}
	}
	var replays errgroup.Group
	replays.SetLimit(parallel)
	paths := slices.Sorted(maps.Keys(files))
	errs := make([]error, len(paths))
	for i, path := range paths {
		flush := volume == nil || !volume.Has(filepath.Dir(path))
		replays.Go(func() error {
			errs[i] = replayFile(fs, path, files[path], flush)
			return nil
		})
	}
	_ = replays.Wait() // each file has its own outcome
	for i, err := range errs {
		if err != nil {
			failed.add(err, files[paths[i]]...)
		}
	}
	if volume == nil {
		return nil
	}
	return volume.Sync()
}

func replayFile(fs vfs.FS, path string, records []Record, flush bool) (err error) {
	f, err := fs.OpenFile(path, os.O_RDWR)
	if vfs.IsNotExist(err) {
		return nil // deleted by retention: a file is durable before it gets records
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	restored := int64(0)
	for _, r := range records {
		// Overwriting alone does not bring back the blocks of a failed flush.
		if end := r.Offset + int64(r.dataBytes()); end > restored {
			if restored, err = vfs.RestoreLostRange(f, max(r.Offset, restored), end); err != nil {
				return err
			}
		}
		// Overwriting needs free space on a copy-on-write file system, but after a mere kill the bytes are there.
		if _, err := f.WritevAt(r.Data, r.Offset); err != nil && !(vfs.IsDiskFull(err) && holds(f, r)) {
			return err
		}
	}
	if !flush {
		return nil
	}
	return f.Datasync()
}

// holds reports whether a file has the bytes of a record.
func holds(f vfs.File, r Record) bool {
	found := make([]byte, r.dataBytes())
	_, err := f.ReadAt(found, r.Offset)
	return err == nil && bytes.Equal(found, bytes.Join(r.Data, nil))
}

// Overlay returns a file system in which files that are opened for reading look as if the records had been replayed.
func Overlay(fs vfs.FS, dir string, records []Record) (vfs.FS, error) {
	files, failed := byFile(fs, dir, records)
	return overlayFS{fs, files}, failed.Err
}

type overlayFS struct {
	vfs.FS
	files map[string][]Record
}

func (o overlayFS) OpenFile(name string, flag int) (vfs.File, error) {
	f, err := o.FS.OpenFile(name, flag)
	if records := o.files[filepath.Clean(name)]; err == nil && flag == os.O_RDONLY && records != nil {
		return overlayFile{f, records}, nil
	}
	return f, err
}

type overlayFile struct {
	vfs.File
	records []Record // ascending
}

func (f overlayFile) Size() (int64, error) {
	size, err := f.File.Size()
	last := &f.records[len(f.records)-1]
	return max(size, last.Offset+int64(last.dataBytes())), err
}

func (f overlayFile) ReadAt(p []byte, off int64) (int, error) {
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	read, err := f.File.ReadAt(p, off)
	if err != nil && !errors.Is(err, io.EOF) {
		return read, err
	}
	clear(p[read:])
	for _, r := range f.records {
		at := r.Offset - off
		for _, b := range r.Data {
			if at < int64(len(p)) && at+int64(len(b)) > 0 {
				copy(p[max(at, 0):], b[max(-at, 0):])
			}
			at += int64(len(b))
		}
	}
	if left := size - off; left < int64(len(p)) {
		return int(max(left, 0)), io.EOF
	}
	return len(p), nil
}
