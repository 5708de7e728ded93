package snapshot

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

const groupDir = "/group"

// diskWith returns a disk on which the files are durable.
func diskWith(t *testing.T, files map[string][]byte) *vfs.Mem {
	t.Helper()
	disk := vfs.NewMem(1)
	for name, content := range files {
		name = filepath.Join(groupDir, name)
		changed, err := vfs.MakeDirs(disk, filepath.Dir(name))
		if err == nil {
			err = syncDirs(disk, changed...)
		}
		if err == nil {
			err = vfs.ReplaceFile(disk, name, content)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return disk
}

// powerLosses returns what a power loss may leave of a disk before each of the file operations of run.
func powerLosses(t *testing.T, disk *vfs.Mem, run func(Dir) error) (left []*vfs.Mem) {
	t.Helper()
	fs := vfs.NewFaulty(disk, func(vfs.Op) error {
		for range 20 {
			left = append(left, disk.CrashClone(uint64(len(left))))
		}
		return nil
	})
	if err := run(Dir{FS: fs, Path: groupDir}); err != nil {
		t.Fatal(err)
	}
	return left
}

func exists(fs vfs.FS, name ...string) bool {
	_, err := fs.Stat(filepath.Join(slices.Insert(name, 0, groupDir)...))
	return err == nil
}

func TestInstallationIntoANewDirectorySurvivesAPowerLoss(t *testing.T) {
	man := Manifest{Group: 5, Index: 10, Term: 2, CheckpointBytes: 100, Pieces: []segment.SnapshotFile{
		{First: 1, Last: 4, Length: 1000, Chain: 5}, {BaseOffset: 3, First: 5, Last: 10, Before: 5, Length: 2000, Term: 1},
	}}
	files := map[string][]byte{
		filepath.Join(completeName, manifestName):                      man.Encode(),
		filepath.Join(completeName, segment.CheckpointName(man.Index)): nil,
	}
	for _, p := range man.Pieces {
		files[filepath.Join(completeName, p.Name())] = nil
	}
	install := func(d Dir) error { _, err := d.Recover(); return err }
	for i, disk := range powerLosses(t, diskWith(t, files), install) {
		if err := install(Dir{FS: disk, Path: groupDir}); err != nil {
			t.Fatal(err)
		}
		for _, p := range man.Pieces {
			if !exists(disk, p.Name()) {
				t.Fatalf("power loss %d: %s is gone", i, p.Name())
			}
		}
	}
}

func TestQuarantineSurvivesAPowerLoss(t *testing.T) {
	const name = "0/00000000000000000000.log"
	for i, disk := range powerLosses(t, diskWith(t, map[string][]byte{name: nil}), Dir.Quarantine) {
		if !exists(disk, name) && !exists(disk, QuarantineName, name) {
			t.Fatalf("power loss %d: the segment is gone", i)
		}
	}
}
