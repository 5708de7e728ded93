package nodedir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// The emergency space includes inodes. Admission alone cannot reserve them, because existing replicas create files without a request:
// checkpoints, indexes and their first segments. So the limits apply to the creation of each file:
//
//	free < reserve:      the disk is full, and rejects sends and new topics (Space)
//	free < reserve / 2:  partitions get no new files (InodeGuard)
//	free < reserve / 4:  nor do coordinators; the rest is for the metadata, and so for starts and the deletion of topics
//	nothing is free:     another program has taken the rest, and spare files are deleted one by one

// SpareInodesName is the directory of the spare files, which are empty.
const SpareInodesName = "spare-inodes"

const (
	maxInodeReserve = 1024
	maxSpareInodes  = 32
	// startInodes are freed before a start, which creates some files without the guard, such as its log.
	startInodes = 4
)

// ErrNoInodes is the cause of a refused or failed creation of a file. vfs.IsDiskFull is true for it.
var ErrNoInodes = fmt.Errorf("the file system is out of inodes: %w", syscall.ENOSPC)

var errUnreliableInodes = errors.New("the file system creates files although it reports no free inodes")

// inodeReserve is computed for each measurement: XFS and ZFS allocate inodes on demand, so their total changes.
func inodeReserve(total uint64) uint64 { return min(maxInodeReserve, total/16) }

// InodeGuard is the file system of a node. It keeps inodes for a start and for the deletion of topics, and names their lack in errors.
// It limits nothing on a file system without a count of inodes.
type InodeGuard struct {
	vfs.FS

	dir                      string
	partitions, coordinators string // prefixes of paths

	creating   atomic.Int64 // inodes that limited creations in progress may take
	unreliable atomic.Bool
}

// GuardInodes wraps the file system of the data directory dir. partitions and coordinators are the names of their subdirectories.
func GuardInodes(files vfs.FS, dir, partitions, coordinators string) *InodeGuard {
	prefix := func(name string) string { return filepath.Join(dir, name) + string(filepath.Separator) }
	return &InodeGuard{FS: files, dir: dir, partitions: prefix(partitions), coordinators: prefix(coordinators)}
}

// PrepareStart deletes spare files if hardly any inodes are free.
func (g *InodeGuard) PrepareStart() {
	free, _, err := g.Inodes(g.dir)
	for err == nil && free < startInodes && g.releaseSpare() {
		free++
	}
}

// Inodes implements vfs.FS. Some network and FUSE file systems always report that none is free, which counts as no report.
func (g *InodeGuard) Inodes(dir string) (free, total uint64, err error) {
	if g.unreliable.Load() {
		return 0, 0, errUnreliableInodes
	}
	free, total, err = g.FS.Inodes(dir)
	if err != nil || free > 0 || !g.canCreate() {
		return free, total, err
	}
	free, total, err = g.FS.Inodes(dir) // a file may have been deleted meanwhile
	if err == nil && free == 0 && g.canCreate() {
		g.unreliable.Store(true)
		return 0, 0, errUnreliableInodes
	}
	return free, total, err
}

func (g *InodeGuard) canCreate() bool {
	name := filepath.Join(g.dir, "inode.probe")
	_ = g.FS.Remove(name) // a crash may have left it
	err := createEmpty(g.FS, name)
	if err != nil {
		return false
	}
	_ = g.FS.Remove(name)
	return true
}

// OpenFile implements vfs.FS.
func (g *InodeGuard) OpenFile(name string, flag int) (f vfs.File, err error) {
	if flag&os.O_CREATE == 0 {
		return g.FS.OpenFile(name, flag)
	}
	err = g.create(name, func() (err error) {
		f, err = g.FS.OpenFile(name, flag)
		return err
	})
	return f, err
}

// Create implements vfs.FS.
func (g *InodeGuard) Create(name string) (f vfs.File, err error) {
	err = g.create(name, func() (err error) {
		f, err = g.FS.Create(name)
		return err
	})
	return f, err
}

// MkdirAll implements vfs.FS.
func (g *InodeGuard) MkdirAll(dir string) error {
	return g.create(dir, func() error { return g.FS.MkdirAll(dir) })
}

// Lock implements vfs.FS.
func (g *InodeGuard) Lock(name string) (lock io.Closer, err error) {
	err = g.create(name, func() (err error) {
		lock, err = g.FS.Lock(name)
		return err
	})
	return lock, err
}

// create runs an operation that makes name unless that exists.
func (g *InodeGuard) create(name string, do func() error) error {
	refusal := &fs.PathError{Op: "create", Path: name, Err: ErrNoInodes}
	quarters := g.protectedQuarters(name)
	if quarters > 0 {
		// Counted before the measurement, so that concurrent creations cannot all take the last inode above the limit.
		creating := g.creating.Add(1)
		defer g.creating.Add(-1)
		free, total, err := g.Inodes(g.dir)
		if err == nil && free < inodeReserve(total)*quarters/4+uint64(creating) && !g.exists(name) {
			return refusal
		}
	}
	for {
		err := do()
		if !errors.Is(err, syscall.ENOSPC) || !g.exhausted(filepath.Dir(name)) {
			return err
		}
		if quarters > 0 || !g.releaseSpare() {
			return refusal
		}
	}
}

// protectedQuarters returns how many quarters of the reserve a new file must leave.
func (g *InodeGuard) protectedQuarters(name string) uint64 {
	switch {
	case strings.HasPrefix(name, g.partitions):
		return 2
	case strings.HasPrefix(name, g.coordinators):
		return 1
	}
	return 0
}

func (g *InodeGuard) exists(name string) bool {
	_, err := g.FS.Stat(name)
	return err == nil
}

// exhausted reports whether the data directory has no free inode, and dir is within it.
func (g *InodeGuard) exhausted(dir string) bool {
	relative, err := filepath.Rel(g.dir, dir)
	if err != nil || !filepath.IsLocal(relative) {
		return false
	}
	free, _, err := g.FS.Inodes(g.dir)
	return err == nil && free == 0
}

// releaseSpare deletes one spare file, and reports whether there was one.
func (g *InodeGuard) releaseSpare() bool {
	dir := filepath.Join(g.dir, SpareInodesName)
	spares, _ := g.FS.List(dir) // it may not exist
	for _, spare := range spares {
		if g.FS.Remove(filepath.Join(dir, spare.Name)) == nil {
			return true
		}
	}
	return false
}

// checkInodes reports whether the free inodes are below the reserve. It requires s.mu.
func (s *Space) checkInodes() (short bool) {
	free, total, err := s.fs.Inodes(s.dir)
	if err != nil || s.reserve <= 0 {
		return false
	}
	reserve := inodeReserve(total)
	spares := min(maxSpareInodes, reserve/4)
	switch {
	case free < reserve:
		s.hasSpares = false // the guard may release some
		return true
	case !s.hasSpares && free > reserve+spares:
		err = s.createSpares(spares)
		if err != nil {
			s.ballastLog.Log(s.log.Warn, "failed to reserve inodes", "error", err)
		}
		s.hasSpares = err == nil
	}
	return false
}

func (s *Space) createSpares(count uint64) error {
	dir := filepath.Join(s.dir, SpareInodesName)
	err := s.fs.MkdirAll(dir)
	for i := uint64(0); err == nil && i < count; i++ {
		err = createEmpty(s.fs, filepath.Join(dir, strconv.FormatUint(i, 10)))
	}
	return err
}

// OutOfInodes reports whether the disk is full for lack of inodes, and not of bytes.
func (s *Space) OutOfInodes() bool { return s.outOfInodes.Load() }

func createEmpty(files vfs.FS, name string) error {
	f, err := files.OpenFile(name, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return err
	}
	return f.Close()
}
