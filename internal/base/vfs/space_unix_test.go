//go:build unix

package vfs

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"
)

func TestImplausibleDiskSizes(t *testing.T) {
	for name, tt := range map[string]struct{ freeBlocks, blocks, blockSize, free, total uint64 }{
		"ordinary":              {1, 2, 4096, 4096, 8192},
		"full":                  {0, 2, 4096, 0, 8192},
		"8 EiB":                 {1<<43 - 1, 1<<43 - 1, 1 << 20, MaxDiskBytes, MaxDiskBytes},
		"product wraps to zero": {1 << 52, 1 << 52, 4096, MaxDiskBytes, MaxDiskBytes},
		"huge, nearly full":     {1, math.MaxUint64, 4096, 4096, MaxDiskBytes},
		"more free than total":  {3, 2, 4096, 8192, 8192},
		"no blocks":             {0, 0, 4096, 0, 0},
		"no block size":         {1, 2, 0, 0, 0},
	} {
		free, total, err := diskSpace(tt.freeBlocks, tt.blocks, tt.blockSize)
		if free != tt.free || total != tt.total || (err != nil) != (tt.total == 0) {
			t.Errorf("%s: %d of %d, error %v", name, free, total, err)
		}
	}
}

func TestStatReportsHoles(t *testing.T) {
	name := filepath.Join(t.TempDir(), "sparse")
	if err := errors.Join(os.WriteFile(name, nil, filePerm), os.Truncate(name, 64<<20)); err != nil {
		t.Fatal(err)
	}
	if st, err := OS().Stat(name); err != nil || st.Size != 64<<20 || st.Unallocated < 63<<20 {
		t.Errorf("%+v, error %v", st, err)
	}
}

func TestImplausibleInodeCounts(t *testing.T) {
	for name, tt := range map[string]struct {
		free, total uint64
		known       bool
	}{
		"ordinary":             {1, 2, true},
		"none free":            {0, 2, true},
		"no count":             {0, 0, false},
		"-1 free":              {math.MaxUint64, 1000, false},
		"more free than total": {1_000_000, 999, false},
	} {
		free, total, err := inodeCounts(tt.free, tt.total)
		if (err == nil) != tt.known || tt.known && (free != tt.free || total != tt.total) {
			t.Errorf("%s: %d of %d, error %v", name, free, total, err)
		}
	}
}
