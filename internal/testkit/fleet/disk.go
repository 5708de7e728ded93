package server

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
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/testkit/simprocess"
)

// mount returns the file system for a start of node i. A machine without a disk gets an empty one.
func (f *fleet) mount(i int, p *simprocess.Process) vfs.FS {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.disks[i] == nil {
		f.disks[i] = vfs.NewMem(uint64(i))
	}
	fault := f.fault
	return p.Mount(f.disks[i], func(op vfs.Op) error {
		f.mu.Lock()
		full := f.full[i]
		f.mu.Unlock()
		switch {
		case full != "" && op.Kind == vfs.OpWrite && strings.HasPrefix(op.Name, full):
			return syscall.ENOSPC
		case fault != nil:
			return fault(op)
		}
		return nil
	})
}

// fill makes the writes below a directory of a node's data directory fail with ENOSPC, until free is called.
func (f *fleet) fill(i int, dir string) (free func()) {
	set := func(dir string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.full[i] = dir
	}
	set(path.Join(dataDir, dir))
	return func() { set("") }
}

// glob returns the sorted paths on a disk that match a pattern, which is relative to the data directory.
func (f *fleet) glob(i int, pattern string) []string {
	found := []string{dataDir}
	for part := range strings.SplitSeq(pattern, "/") {
		var below []string
		for _, dir := range found {
			entries, _ := f.disks[i].List(dir) // it may be a file, or just deleted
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

// segmentPattern matches the segments of all partitions.
const segmentPattern = "streams/*/topics/*/partitions/*/*/*.log"

// only returns the one path that matches a pattern.
func (f *fleet) only(i int, pattern string) string {
	f.t.Helper()
	found := f.glob(i, pattern)
	if len(found) != 1 {
		f.t.Fatalf("%s on n%d: %q", pattern, i, found)
	}
	return found[0]
}

func (f *fleet) readFile(i int, name string) []byte {
	f.t.Helper()
	data, err := vfs.ReadFile(f.disks[i], name, 64<<20)
	if err != nil {
		f.t.Fatal(err)
	}
	return data
}

func (f *fleet) flipBits(i int, name string, at int64, mask byte) {
	f.t.Helper()
	if !f.disks[i].Corrupt(name, at, mask) {
		f.t.Fatalf("%s on n%d has no byte %d", name, i, at)
	}
}

// replaceWithFile puts an empty file in the place of a directory.
func (f *fleet) replaceWithFile(i int, dir string) {
	f.t.Helper()
	if err := errors.Join(f.disks[i].RemoveAll(dir), vfs.ReplaceFile(f.disks[i], dir, nil)); err != nil {
		f.t.Fatal(err)
	}
}

// stored counts the messages of a node's first partition that a file system has.
func stored(t *testing.T, fs vfs.FS, dir string) (n uint32) {
	t.Helper()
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

// copyDirBetweenDisks replaces a directory on the disk of a stopped node by that of another.
func (f *fleet) copyDirBetweenDisks(from, to int, dir string) {
	entries, err := f.disks[from].List(dir)
	err = errors.Join(err, f.disks[to].RemoveAll(dir), f.disks[to].MkdirAll(dir))
	for _, e := range entries {
		if name := filepath.Join(dir, e.Name); e.Dir {
			f.copyDirBetweenDisks(from, to, name)
		} else {
			b, readErr := vfs.ReadFile(f.disks[from], name, 64<<20)
			err = errors.Join(err, readErr, vfs.ReplaceFile(f.disks[to], name, b))
		}
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

// partitionFiles lists the files of a node's partitions whose paths contain a text.
func (f *fleet) partitionFiles(i int, text string) (files []string) {
	for dirs := []string{filepath.Join(dataDir, store.StreamsDir)}; len(dirs) > 0; dirs = dirs[1:] {
		entries, _ := f.disks[i].List(dirs[0])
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

// holds reports whether any file below a directory has a text in it.
func holds(t testing.TB, fs vfs.FS, dir, text string) bool {
	t.Helper()
	entries, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(entries, func(e vfs.DirEntry) bool {
		name := filepath.Join(dir, e.Name)
		if e.Dir {
			return holds(t, fs, name, text)
		}
		b, err := vfs.ReadFile(fs, name, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		return bytes.Contains(b, []byte(text))
	})
}

// smallDisk is an in-memory disk of 32 MiB. A node fills an eighth of its disk with ballast, up to 64 MiB, and every clone copies that.
func smallDisk(seed uint64) *vfs.Mem {
	disk := vfs.NewMem(seed)
	disk.SetCapacity(32 << 20)
	return disk
}

// The table takes a third of a disk.
const (
	tableDisk = 6 << 20
	tableKeys = 120
)
