package sim

import (
	"bytes"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// disk is that of a node. What is written is there for the next process; what was flushed also outlives a loss of power.
type disk struct {
	w   *world
	mem *vfs.Mem
	fs  vfs.FS   // as the running process sees it
	old *vfs.Mem // what was there before it started

	changes int // operations until the node dies in the middle of one, 0 = it does not
	dies    func()
	dead    bool       // the process has ended: nothing reaches the disk any more
	noFlush string     // a flush of a file below fails, once
	fails   vfs.OpKind // the next operation of this kind does, 0 = none
	full    bool
	// crowded simulates a full disk that also has no space for another entry in the node's directory. This shows when the first new entry
	// is flushed; from then on (shut) no file can be created there.
	crowded, shut bool

	unwritten []string // files of which a flush has failed since the page cache was last lost

	beside func(file string) // what others do while a file of a partition gets another name
}

var errDead = syscall.ESHUTDOWN

// mount is for a new process.
func (d *disk) mount() {
	d.dead, d.changes, d.noFlush, d.fails = false, 0, "", 0
	d.old = d.mem.KillClone()
	d.fs = vfs.NewFaulty(d.mem, d.inject)
}

func (d *disk) inject(op vfs.Op) error {
	if d.dead {
		return errDead
	}
	if op.Kind == d.fails {
		d.w.say("disk", "%s of %s fails", op.Kind, op.Name)
		d.fails = 0
		return syscall.EIO
	}
	if !op.Kind.Changes() {
		return nil
	}
	if d.changes > 0 {
		if d.changes--; d.changes == 0 {
			d.dies()
			return errDead
		}
	}
	if d.noFlush != "" && (op.Kind == vfs.OpSync && strings.HasPrefix(op.Name, d.noFlush) || op.Kind == vfs.OpSyncVolume) {
		d.w.say("disk", "the flush of %s fails", filepath.Base(op.Name))
		d.noFlush, d.unwritten = "", append(d.unwritten, op.Name)
		return syscall.EIO
	}
	if d.lacksNames(op) {
		d.w.say("disk", "there is no room for names: %s of %s", op.Kind, op.Name)
		return syscall.ENOSPC
	}
	if op.Kind == vfs.OpRename && strings.HasPrefix(op.Name, partsDir) {
		d.beside(op.Name)
	}
	return nil
}

// lacksNames reports whether an operation fails for lack of space for a directory entry.
func (d *disk) lacksNames(op vfs.Op) bool {
	switch {
	case d.crowded && op.Kind == vfs.OpSyncDir && op.Name == dataDir:
		d.shut = true
		return true
	case d.shut && op.Kind == vfs.OpCreate && filepath.Dir(op.Name) == dataDir:
		return true
	}
	return d.full && op.Kind == vfs.OpSyncDir && d.w.chance(8)
}

// writeBack flushes a directory and all below it, as the system does by itself after a while.
func (d *disk) writeBack(dir string) {
	list, _ := d.mem.List(dir)
	for _, e := range list {
		name := path.Join(dir, e.Name)
		if e.Dir {
			d.writeBack(name)
		} else if f, err := d.mem.OpenFile(name, os.O_RDWR); err == nil {
			_ = f.Sync()
			_ = f.Close()
		}
	}
	_ = d.mem.SyncDir(dir)
}

// fill leaves little free space on the disk, until free.
func (d *disk) fill(room int) {
	d.full, d.crowded = true, d.w.chance(2)
	d.mem.SetCapacity(d.mem.Used() + int64(room))
}

func (d *disk) free() {
	d.full, d.crowded, d.shut = false, false, false
	d.mem.SetCapacity(0)
}

// epochSuffix is where the paths of the copies of a file differ: see replicaDir.
var epochSuffix = regexp.MustCompile(`@\d+`)

// corrupt flips a bit of a file, or makes a sector of it unreadable, unless another replica's copy of it is corrupt.
func (d *disk) corrupt(name string) bool {
	info, err := d.mem.Stat(name)
	copies := epochSuffix.ReplaceAllString(name, "")
	if d.w.rotten[copies] || err != nil || info.Size == 0 {
		return false
	}
	d.w.rotten[copies] = true
	at := d.w.rng.Int64N(info.Size)
	if d.w.chance(3) {
		d.w.say("disk", "the sector with byte %d of %s cannot be read", at, name)
		return d.mem.BreakSector(name, at)
	}
	d.w.say("disk", "a bit flips in byte %d of %s", at, name)
	return d.mem.Corrupt(name, at, 1<<d.w.rng.IntN(8))
}

// evict drops the clean pages of a file from the page cache, and reports whether that changes what is read.
func (d *disk) evict(name string) (changed bool) {
	f, err := d.mem.OpenFile(name, os.O_RDONLY)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	size, _ := f.Size()
	cached, stored := make([]byte, size), make([]byte, size)
	_, _ = f.ReadAt(cached, 0) // a bad sector ends both reads
	_ = f.DropCache(0, size)
	_, _ = f.ReadAt(stored, 0)
	return !bytes.Equal(cached, stored)
}
