package nodedir

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// guarded returns the configuration of a directory with a small emergency space, and its log.
func guarded(fs vfs.FS) (Config, *bytes.Buffer) {
	cfg := testConfig(GuardInodes(fs, testPath, "streams", "coordinators"))
	cfg.BallastBytes = 4096
	cfg.ReserveBytes = 4096
	log := new(bytes.Buffer)
	cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	return cfg, log
}

// fillWithFiles creates up to 2,000 files in a directory, and returns the error that stops it.
func fillWithFiles(fs vfs.FS, dir string) error {
	err := fs.MkdirAll(dir)
	for i := 0; err == nil && i < 2000; i++ {
		err = createEmpty(fs, filepath.Join(dir, fmt.Sprint(i)))
	}
	return err
}

func TestEachKindOfFileLeavesInodesForTheNext(t *testing.T) {
	mem := vfs.NewMem(1)
	mem.SetInodes(640) // the reserve is 40
	cfg, log := guarded(mem)
	d := open(t, cfg)
	for _, tt := range []struct {
		dir  string
		left uint64
	}{{"streams/0", 20}, {"coordinators/0", 10}, {"metadata", 0}} {
		err := fillWithFiles(cfg.FS, filepath.Join(testPath, tt.dir))
		if !errors.Is(err, ErrNoInodes) || !vfs.IsDiskFull(err) {
			t.Errorf("%s: got %v, want %v", tt.dir, err, ErrNoInodes)
		}
		free, _, _ := mem.Inodes("")
		if free != tt.left {
			t.Errorf("%s has left %d inodes, want %d", tt.dir, free, tt.left)
		}
	}
	err := createEmpty(cfg.FS, filepath.Join(testPath, "streams/0/0"))
	if err != nil {
		t.Errorf("an existing file is refused: %v", err)
	}
	if d.Space.ReleaseBallast() {
		t.Error("the ballast is released although only inodes are missing")
	}
	d.Space.Tick(time.Second)
	if d.Space.Admit(1) || !d.Space.OutOfInodes() || !d.Space.AdmitAs(Remedy, 100) || !strings.Contains(log.String(), "out of inodes") {
		t.Errorf("the disk is not full for lack of inodes:\n%s", log)
	}

	err = mem.RemoveAll(filepath.Join(testPath, "streams"))
	if err != nil {
		t.Fatal(err)
	}
	d.Space.Tick(2 * time.Second)
	spares, _ := mem.List(filepath.Join(testPath, SpareInodesName))
	if !d.Space.Admit(1) || d.Space.OutOfInodes() || len(spares) != 10 {
		t.Errorf("after a deletion the disk is full, or has %d of 10 spare files:\n%s", len(spares), log)
	}
}

// fixedInodes reports counts that have nothing to do with the files.
type fixedInodes struct {
	vfs.FS
	free, total uint64
}

func (f fixedInodes) Inodes(string) (free, total uint64, err error) { return f.free, f.total, nil }

func TestUnusableInodeCountsLimitNothing(t *testing.T) {
	for name, fs := range map[string]vfs.FS{"no count": vfs.NewMem(1), "never any free": fixedInodes{vfs.NewMem(1), 0, 1 << 20}} {
		cfg, log := guarded(fs)
		d := open(t, cfg)
		err := fillWithFiles(cfg.FS, filepath.Join(testPath, "streams/0"))
		if err != nil || d.Space.Full() || log.Len() > 0 {
			t.Errorf("%s: error %v, full %t, log:\n%s", name, err, d.Space.Full(), log)
		}
	}
}

// On XFS and ZFS, a disk without free bytes reports hardly any free inodes either.
func TestInodesThatRunOutWithTheBytesAreNotTheCause(t *testing.T) {
	cfg, log := guarded(&freeFS{FS: fixedInodes{vfs.NewMem(1), 3, 1 << 20}, free: 1024})
	d := open(t, cfg)
	if !d.Space.Full() || d.Space.OutOfInodes() || strings.Contains(log.String(), "inodes") {
		t.Errorf("full %t, out of inodes %t, log:\n%s", d.Space.Full(), d.Space.OutOfInodes(), log)
	}
}

// A quota makes writes fail although the file system reports free space.
func TestSpaceWarningsDoNotRepeatWithEachCheck(t *testing.T) {
	for name, ballastFails := range map[string]bool{"the ballast is recreated": false, "it cannot be": true} {
		cfg, log := guarded(vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
			if ballastFails && op.Kind == vfs.OpPreallocate {
				return syscall.EDQUOT
			}
			return nil
		}))
		d := open(t, cfg)
		for i := range 300 {
			d.Space.ReleaseBallast()
			d.Space.Tick(time.Duration(i) * spaceEvery)
		}
		lines := strings.Count(log.String(), "\n")
		if lines == 0 || lines > 30 {
			t.Errorf("%s: %d lines in 300 checks", name, lines)
		}
	}
}
