package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// failMetadataReads makes the metadata log unreadable on the nodes that start from now on, while the result is true.
func failMetadataReads(f *fleet.Fleet) *atomic.Bool {
	var failing atomic.Bool
	failing.Store(true)
	f.Fault = func(op vfs.Op) error {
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
			fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
				f.Grow(1 + len(others))
				f.Await("all nodes to vote", func() bool { return len(f.Running[1].Catalog().NodeTable().Metadata.Members) == len(f.Running) })
				f.Stop(1)
				f.Wipe(others[1:]...)
				f.Await("the loss of the quorum", func() bool { return strings.Contains(f.Running[2].Condition(), "metadata leaderless") })
				failing := failMetadataReads(f)
				f.Refused(1, "the files are kept", fleet.First)
				failing.Store(false)
				f.Wipe(2)
				f.Start(1, fleet.First)
				for _, i := range others {
					f.Start(i, fleet.Joining(1))
				}
				f.Settle()
				f.Expect(2, "a")
			})
		})
	}
}

// The second half is the procedure of docs/operations/lost-quorum.md.
func TestUnreadableMetadataIsSetAsideAndPutBack(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		f.Stop(1)
		failing := failMetadataReads(f)
		for i := 2; i <= 3; i++ { // so that n1 cannot resynchronize
			f.Block(i, 1, true)
		}
		f.Start(1, fleet.First)
		f.Only(1, "metadata/damaged")
		f.Wipe(2, 3)
		failing.Store(false)
		for i := 2; i <= 3; i++ {
			f.Block(i, 1, false)
			f.Start(i, fleet.Joining(1))
		}
		f.Await("the obstacle", func() bool {
			return strings.Contains(f.Running[1].RecoveryObstacle(), "no node has a copy of the metadata")
		})

		f.Stop(1)
		disk, dir, saved := f.Disks[1], filepath.Join(fleet.DataDir, "metadata"), filepath.Join(fleet.DataDir, "saved")
		if err := errors.Join(disk.Rename(filepath.Join(dir, "damaged"), saved), disk.RemoveAll(dir), disk.Rename(saved, dir)); err != nil {
			t.Fatal(err)
		}
		f.Start(1, fleet.First)
		f.Settle()
		f.Expect(2, "a")
	})
}

func TestLearnerIsNamedWhenNoVoterHasMetadata(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		f.Start(4, fleet.Joining(1))
		f.Settle()
		f.Wipe(1, 2, 3)
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Joining(4))
		}
		f.Await("the obstacle", func() bool { return strings.Contains(f.Running[2].RecoveryObstacle(), "stop n4 and n2") })
		f.Stop(4)
		f.Stop(2)
		f.CopyDirBetweenDisks(4, 2, filepath.Join(fleet.DataDir, "metadata"))
		f.Start(4, fleet.Joining(1))
		f.Start(2, fleet.Joining(4))
		f.Await("the metadata on n1", func() bool { return f.Running[1].Catalog().Bootstrapped() })
	})
}

func TestUnreadableMetadataTailIsNotTruncated(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Grow(3)
		readable := int64(len(f.ReadFile(1, f.Only(1, "metadata/*/*.log")))) + 8<<10 // two pages beyond the checkpoint
		c := f.Connect(1)
		for i := range 64 {
			if _, err := c.CreateStream(t.Context(), fmt.Sprintf("s%0250d", i)); err != nil {
				t.Fatal(err)
			}
		}
		stopAbruptly(f, 1)
		before := f.ReadFile(1, f.Only(1, "metadata/*/*.log"))
		var healed atomic.Bool
		f.Fault = func(op vfs.Op) error {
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
			f.Block(i, 1, true)
		}
		f.Start(1, fleet.First)
		if kept := f.ReadFile(1, f.Only(1, "metadata/damaged/*/*.log")); string(kept) != string(before) {
			t.Errorf("%d of %d bytes were kept", len(kept), len(before))
		}
	})
}
