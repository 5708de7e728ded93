package server

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// failMetadataReads makes the metadata log unreadable on the nodes that start from now on, while the result is true.
func failMetadataReads(f *fleet) *atomic.Bool {
	var failing atomic.Bool
	failing.Store(true)
	f.fault = func(op vfs.Op) error {
		if failing.Load() && op.Kind == vfs.OpRead && strings.Contains(op.Name, "metadata") && strings.HasSuffix(op.Name, ".log") {
			return syscall.EIO
		}
		return nil
	}
	return &failing
}

// The read error is transient, and meanwhile the other nodes lose their disks.
func TestUnreadableMetadataIsKeptWithoutQuorum(t *testing.T) {
	t.Parallel()
	for name, others := range map[string][]int{"two nodes": {2}, "three nodes": {2, 3}} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(_ *testing.T, f *fleet) {
				f.grow(1 + len(others))
				f.await("all nodes to vote", func() bool { return len(f.running[1].Catalog().NodeTable().Metadata.Members) == len(f.running) })
				f.stop(1)
				f.wipe(others[1:]...)
				f.await("the loss of the quorum", func() bool { return strings.Contains(f.running[2].Condition(), "metadata leaderless") })
				failing := failMetadataReads(f)
				f.refused(1, "the files are kept", first)
				failing.Store(false)
				f.wipe(2)
				f.start(1, first)
				for _, i := range others {
					f.start(i, joining(1))
				}
				f.settle()
				f.expect(2, "a")
			})
		})
	}
}

// The second half is the procedure of docs/operations/lost-quorum.md.
func TestUnreadableMetadataIsSetAsideAndPutBack(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(3)
		f.stop(1)
		failing := failMetadataReads(f)
		for i := 2; i <= 3; i++ { // so that n1 cannot resynchronize
			f.block(i, 1, true)
		}
		f.start(1, first)
		f.only(1, "metadata/damaged")
		f.wipe(2, 3)
		failing.Store(false)
		for i := 2; i <= 3; i++ {
			f.block(i, 1, false)
			f.start(i, joining(1))
		}
		f.await("the obstacle", func() bool {
			return strings.Contains(f.running[1].RecoveryObstacle(), "no node has a copy of the metadata")
		})

		f.stop(1)
		disk, dir, saved := f.disks[1], filepath.Join(dataDir, "metadata"), filepath.Join(dataDir, "saved")
		if err := errors.Join(disk.Rename(filepath.Join(dir, "damaged"), saved), disk.RemoveAll(dir), disk.Rename(saved, dir)); err != nil {
			t.Fatal(err)
		}
		f.start(1, first)
		f.settle()
		f.expect(2, "a")
	})
}

func TestLearnerIsNamedWhenNoVoterHasMetadata(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(_ *testing.T, f *fleet) {
		f.grow(3)
		f.start(4, joining(1))
		f.settle()
		f.wipe(1, 2, 3)
		for i := 1; i <= 3; i++ {
			f.start(i, joining(4))
		}
		f.await("the obstacle", func() bool { return strings.Contains(f.running[2].RecoveryObstacle(), "stop n4 and n2") })
		f.stop(4)
		f.stop(2)
		f.copyDirBetweenDisks(4, 2, filepath.Join(dataDir, "metadata"))
		f.start(4, joining(1))
		f.start(2, joining(4))
		f.await("the metadata on n1", func() bool { return f.running[1].Catalog().Bootstrapped() })
	})
}

func TestUnreadableMetadataTailIsNotTruncated(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.grow(3)
		readable := int64(len(f.readFile(1, f.only(1, "metadata/*/*.log")))) + 8<<10 // two pages beyond the checkpoint
		c := f.connect(1)
		for i := range 64 {
			if _, err := c.CreateStream(t.Context(), fmt.Sprintf("s%0250d", i)); err != nil {
				t.Fatal(err)
			}
		}
		stopAbruptly(f, 1)
		before := f.readFile(1, f.only(1, "metadata/*/*.log"))
		var healed atomic.Bool
		f.fault = func(op vfs.Op) error {
			switch {
			case healed.Load() || !strings.Contains(op.Name, "metadata"):
			case op.Kind == vfs.OpMkdir && filepath.Base(op.Name) == "damaged", op.Kind == vfs.OpTruncate:
				healed.Store(true)
			case op.Kind == vfs.OpRead && filepath.Ext(op.Name) == ".log" && op.Off+int64(op.Len) > readable:
				return syscall.EIO
			}
			return nil
		}
		for i := 2; i <= 3; i++ { // so that n1 cannot resynchronize
			f.block(i, 1, true)
		}
		f.start(1, first)
		if kept := f.readFile(1, f.only(1, "metadata/damaged/*/*.log")); string(kept) != string(before) {
			t.Errorf("%d of %d bytes were kept", len(kept), len(before))
		}
	})
}
