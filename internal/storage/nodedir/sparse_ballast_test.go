package nodedir

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

const sparseDiskSize = 4 << 20

// sparseFS is a disk on which the ballast gets only some blocks, and the other files take used bytes.
type sparseFS struct {
	vfs.FS

	backed, used int64
}

func (f *sparseFS) Stat(name string) (vfs.FileInfo, error) {
	st, err := f.FS.Stat(name)
	st.Unallocated = max(0, st.Size-f.backed)
	return st, err
}

func (f *sparseFS) Free(dir string) (free, total uint64, err error) {
	st, _ := f.Stat(filepath.Join(dir, ballastName))
	return uint64(max(0, sparseDiskSize-f.used-st.Size+st.Unallocated)), sparseDiskSize, nil
}

func TestLimitsDoNotDependOnTheBlocksOfTheBallast(t *testing.T) {
	const size = 4 << 10
	// The emergency space is 640 KiB. Sends leave all of it, and the classes from Rewrite on 16, 12, 8 and 1 32nds.
	want := []int64{640 << 10, 320 << 10, 240 << 10, 160 << 10, 20 << 10}
	for _, backed := range []int64{sparseDiskSize, 100 << 10, 0} {
		for _, restart := range []bool{false, true} {
			disk := &sparseFS{FS: vfs.NewMem(1), backed: backed}
			cfg := testConfig(disk)
			cfg.BallastBytes, cfg.ReserveBytes = 0, 0
			d := open(t, cfg)
			for d.Space.Admit(size) {
				disk.used += size
			}
			if free, _, _ := disk.Free(cfg.Path); int64(free) != d.Space.Threshold() {
				t.Errorf("%d bytes backed: sends stop at %d, but the threshold is %d", backed, free, d.Space.Threshold())
			}
			left := []int64{sparseDiskSize - disk.used}
			for class := Rewrite; class < Start; class++ {
				if restart {
					closeDir(t, d)
					d = open(t, cfg)
				}
				for disk.used < sparseDiskSize && d.Space.AdmitAs(class, size) {
					disk.used += size
				}
				left = append(left, sparseDiskSize-disk.used)
			}
			if !slices.Equal(left, want) {
				t.Errorf("%d bytes backed, restart %v: the classes leave %v, want %v", backed, restart, left, want)
			}
			disk.used = 0
			if d.Space.Tick(time.Second); d.Space.Full() {
				t.Errorf("%d bytes backed: an empty disk is full", backed)
			}
			closeDir(t, d)
		}
	}
}

type sizelessFS struct{ vfs.FS }

func (sizelessFS) Free(string) (free, total uint64, err error) { return 0, 0, errors.ErrUnsupported }

func TestDiskOfUnknownSizeDoesNotStayFull(t *testing.T) {
	cfg := testConfig(sizelessFS{vfs.NewMem(1)})
	s := openSpace(&cfg)
	s.ReleaseBallast()
	if s.Tick(time.Second); s.Full() || !s.Admit(1) {
		t.Error("still full after one failed write")
	}
}
