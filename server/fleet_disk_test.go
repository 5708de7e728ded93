package server

import (
	"errors"
	"path"
	"strings"
	"syscall"

	"github.com/whippetmq/whippet/internal/base/vfs"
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
