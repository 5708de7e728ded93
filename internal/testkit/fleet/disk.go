package fleet

import (
	"bytes"
	"errors"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/testkit/simprocess"
)

// mount returns the file system for a start of node i. A machine without a disk gets an empty one.
func (f *Fleet) mount(i int, p *simprocess.Process) vfs.FS {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	if f.Disks[i] == nil {
		f.Disks[i] = vfs.NewMem(uint64(i))
	}
	fault := f.Fault
	return p.Mount(f.Disks[i], func(op vfs.Op) error {
		f.Mu.Lock()
		full := f.full[i]
		f.Mu.Unlock()
		switch {
		case full != "" && op.Kind == vfs.OpWrite && strings.HasPrefix(op.Name, full):
			return syscall.ENOSPC
		case fault != nil:
			return fault(op)
		}
		return nil
	})
}

// Fill makes the writes below a directory of a node's data directory fail with ENOSPC, until free is called.
func (f *Fleet) Fill(i int, dir string) (free func()) {
	set := func(dir string) {
		f.Mu.Lock()
		defer f.Mu.Unlock()
		f.full[i] = dir
	}
	set(path.Join(DataDir, dir))
	return func() { set("") }
}

// Glob returns the sorted paths on a disk that match a pattern, which is relative to the data directory.
func (f *Fleet) Glob(i int, pattern string) []string {
	found := []string{DataDir}
	for part := range strings.SplitSeq(pattern, "/") {
		var below []string
		for _, dir := range found {
			entries, _ := f.Disks[i].List(dir) // it may be a file, or just deleted
			for _, e := range entries {
				if ok, _ := path.Match(part, e.Name); ok {
					below = append(below, path.Join(dir, e.Name))
				}
			}
		}
		found = below
	}
	return found
}

// SegmentPattern matches the segments of all partitions.
const SegmentPattern = "streams/*/topics/*/partitions/*/*/*.log"

// Only returns the one path that matches a pattern.
func (f *Fleet) Only(i int, pattern string) string {
	f.T.Helper()
	found := f.Glob(i, pattern)
	if len(found) != 1 {
		f.T.Fatalf("%s on n%d: %q", pattern, i, found)
	}
	return found[0]
}

func (f *Fleet) ReadFile(i int, name string) []byte {
	f.T.Helper()
	data, err := vfs.ReadFile(f.Disks[i], name, 64<<20)
	if err != nil {
		f.T.Fatal(err)
	}
	return data
}

func (f *Fleet) FlipBits(i int, name string, at int64, mask byte) {
	f.T.Helper()
	if f.Running[i] == nil && strings.HasSuffix(name, ".log") {
		f.EmptyJournal(i)
	}
	if !f.Disks[i].Corrupt(name, at, mask) {
		f.T.Fatalf("%s on n%d has no byte %d", name, i, at)
	}
}

// EmptyJournal moves the records of a killed node's journal to their segments, so that its next start repairs no damage to those.
func (f *Fleet) EmptyJournal(i int) {
	f.T.Helper()
	const header = 4096
	disk, file := f.Disks[i], filepath.Join(DataDir, journal.FileName)
	found, err := journal.Read(disk, DataDir)
	if err == nil && len(found.Records) > 0 {
		content := f.ReadFile(i, file)
		clear(content[header:])
		err = errors.Join(journal.Replay(disk, DataDir, found.Records, 1), vfs.ReplaceFile(disk, file, content))
	}
	if err != nil {
		f.T.Fatal(err)
	}
}

// ReplaceWithFile puts an empty file in the place of a directory.
func (f *Fleet) ReplaceWithFile(i int, dir string) {
	f.T.Helper()
	if err := errors.Join(f.Disks[i].RemoveAll(dir), vfs.ReplaceFile(f.Disks[i], dir, nil)); err != nil {
		f.T.Fatal(err)
	}
}

// Stored counts the messages of a node's first partition that a file system has, in its segments or in the journal.
func Stored(t *testing.T, fs vfs.FS, dir string) (n uint32) {
	t.Helper()
	found, err := journal.Read(fs, dir)
	if err == nil {
		fs, err = journal.Overlay(fs, dir, found.Records)
	}
	if err != nil {
		t.Fatal(err)
	}
	dir = filepath.Join(dir, "streams", "0", "topics", "0", "partitions")
	parts, err := fs.List(dir)
	if err != nil {
		return 0 // not durable itself
	}
	for _, p := range parts {
		err := segment.Dump(fs, filepath.Join(dir, p.Name), func(item segment.DumpItem) error {
			if r, ok := item.(*segment.DumpRecord); ok && r.DumpData != nil && !r.Corrupt() {
				n += r.Count
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return n
}

// CopyDirBetweenDisks replaces a directory on the disk of a stopped node by that of another.
func (f *Fleet) CopyDirBetweenDisks(from, to int, dir string) {
	entries, err := f.Disks[from].List(dir)
	err = errors.Join(err, f.Disks[to].RemoveAll(dir), f.Disks[to].MkdirAll(dir))
	for _, e := range entries {
		if name := filepath.Join(dir, e.Name); e.Dir {
			f.CopyDirBetweenDisks(from, to, name)
		} else {
			b, readErr := vfs.ReadFile(f.Disks[from], name, 64<<20)
			err = errors.Join(err, readErr, vfs.ReplaceFile(f.Disks[to], name, b))
		}
	}
	if err != nil {
		f.T.Fatal(err)
	}
}

// PartitionFiles lists the files of a node's partitions whose paths contain a text.
func (f *Fleet) PartitionFiles(i int, text string) (files []string) {
	for dirs := []string{filepath.Join(DataDir, store.StreamsDir)}; len(dirs) > 0; dirs = dirs[1:] {
		entries, _ := f.Disks[i].List(dirs[0])
		for _, e := range entries {
			if name := filepath.Join(dirs[0], e.Name); e.Dir {
				dirs = append(dirs, name)
			} else if strings.Contains(name, text) {
				files = append(files, name)
			}
		}
	}
	return files
}

// Holds reports whether any file below a directory has a text in it.
func Holds(t testing.TB, fs vfs.FS, dir, text string) bool {
	t.Helper()
	entries, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(entries, func(e vfs.DirEntry) bool {
		name := filepath.Join(dir, e.Name)
		if e.Dir {
			return Holds(t, fs, name, text)
		}
		b, err := vfs.ReadFile(fs, name, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		return bytes.Contains(b, []byte(text))
	})
}

// SmallDisk is an in-memory disk of 32 MiB. A node fills an eighth of its disk with ballast, up to 64 MiB, and every clone copies that.
func SmallDisk(seed uint64) *vfs.Mem {
	disk := vfs.NewMem(seed)
	disk.SetCapacity(32 << 20)
	return disk
}

// The table takes a third of a disk.
const (
	TableDisk = 6 << 20
	TableKeys = 120
)
