package store

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// TestDeletedPartitionIsForgotten checks that nothing is kept of a partition that was deleted while the node could not remove
// its files. Power failed, so the start holds it for suspect, and no replica of it will ever be made sound: without a word the
// node would tell the others for good that its own word is in doubt.
func TestDeletedPartitionIsForgotten(t *testing.T) {
	const dir = "/node/streams/5/topics/5/partitions/0-1"
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	deleted := replica.PartitionGroup(1, 0)
	withFiles, withoutFiles := killedWith(ctx, t, deleted, dir)

	for name, fs := range map[string]*vfs.Mem{"with its files": withFiles, "files gone before the crash": withoutFiles} {
		t.Run(name, func(t *testing.T) {
			r := newRigOn(t, fs, "after", metadata.Config{}, nil)
			until(t, "the group is forgotten", func() bool {
				return !slices.Contains(r.host.RecordedGroups(), deleted) && !r.host.Self().Suspect
			})
			if _, err := fs.Stat(dir); !vfs.IsNotExist(err) {
				t.Errorf("the directory is still there: %v", err)
			}
			// The next start must not find it again, whether or not anything else changes meanwhile.
			until(t, "that is on the disk", func() bool {
				again, err := replica.Open(ctx, replica.Config{
					FS: fs.KillClone(), Dir: "/node", NodeID: 1, BootID: "after", Clock: clock.System(nil), Shards: 1, BallastBytes: -1,
				})
				if err != nil {
					t.Fatal(err)
				}
				suspect := again.Self().Suspect
				if err := again.Close(ctx); err != nil {
					t.Fatal(err)
				}
				return !suspect
			})
		})
	}
}

// TestYoungerPartitionIsForgotten: the first catalog of a start says nothing yet of a partition that was made and deleted before.
func TestYoungerPartitionIsForgotten(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	deleted := replica.PartitionGroup(40, 0)
	_, fs := killedWith(ctx, t, deleted, "/node/streams/5/topics/5/partitions/0-40")
	slow := &slowSweep{Mem: fs, hold: make(chan struct{})}
	r := newRigOn(t, slow, "after", metadata.Config{}, nil)
	p := r.connect()
	p.login()
	for i := 0; r.machine.Catalog().Index() < deleted.Created(); i++ {
		if _, err := p.do(&wire.CreateStream{Name: fmt.Sprint("s", i)}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := p.do(&wire.CreateTopic{Stream: wire.Name("s0"), Name: "t", PartitionsCount: 1}); err != nil {
		t.Fatal(err)
	}
	until(t, "the last catalog has been looked at", func() bool {
		return len(r.parts.Running()) == 1
	})
	close(slow.hold) // only now the first sweep ends
	until(t, "the group is forgotten", func() bool { return !slices.Contains(r.host.RecordedGroups(), deleted) && !r.host.Self().Suspect })
}

// slowSweep holds up who looks for the directories of streams.
type slowSweep struct {
	*vfs.Mem
	hold chan struct{}
}

func (s *slowSweep) List(dir string) ([]vfs.DirEntry, error) {
	if dir == "/node/"+StreamsDir {
		<-s.hold
	}
	return s.Mem.List(dir)
}

// killedWith is what a node leaves that was killed while it had a group, and what it leaves when the group's files are gone.
func killedWith(ctx context.Context, t *testing.T, group replica.GroupID, dir string) (withFiles, withoutFiles *vfs.Mem) {
	t.Helper()
	disk := vfs.NewMem(1)
	host, err := replica.Open(ctx, replica.Config{
		FS: disk, Dir: "/node", NodeID: 1, BootID: "before", Clock: clock.System(nil), Shards: 1, BallastBytes: -1,
	})
	if err != nil {
		t.Fatal(err)
	}
	g, err := host.StartGroup(ctx, replica.GroupConfig{ID: group, Dir: dir, Voters: []uint64{1}, Machine: metadata.New(metadata.Config{})})
	if err == nil {
		err = g.WaitReady(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	withFiles, withoutFiles = disk.KillClone(), disk.KillClone()
	if err := host.Close(ctx); err != nil {
		t.Fatal(err)
	}
	if err := withoutFiles.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	return withFiles, withoutFiles
}

// A partition of a new stream that has the id of a deleted one starts while the directories of the old one go.
func TestDirectoriesComeAndGo(t *testing.T) {
	p := &Store{cfg: Config{FS: vfs.OS(), Dir: t.TempDir()}}
	rounds := 300
	if testing.Short() {
		rounds = 50
	}
	var wg sync.WaitGroup
	for w := range 4 {
		wg.Go(func() {
			for i := range rounds {
				relative := path.Join(StreamsDir, "1", "topics", "0", "partitions", fmt.Sprintf("%d-%d", w, i))
				dir := path.Join(p.cfg.Dir, relative)
				if err := p.createDir(relative); err != nil {
					t.Error(err)
					return
				}
				if _, err := p.cfg.FS.List(dir); err != nil {
					t.Error(err)
					return
				}
				if err := p.removeDir(dir); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	if left, err := p.cfg.FS.List(path.Join(p.cfg.Dir, StreamsDir)); err != nil || len(left) > 0 {
		t.Errorf("%d left, %v", len(left), err)
	}
}

func TestCreatedDirectoriesSurviveAPowerLoss(t *testing.T) {
	disk := vfs.NewMem(1)
	var flushes atomic.Int32
	s := &Store{cfg: Config{Dir: "/", FS: vfs.NewFaulty(disk, func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir {
			flushes.Add(1)
		}
		return nil
	})}}
	create := func(topic, partition uint32, wantFlushes int32) string {
		t.Helper()
		dir := fmt.Sprintf(partitionDirFormat, 0, topic, partition, 1)
		flushes.Store(0)
		if err := s.createDir(dir); err != nil || flushes.Load() != wantFlushes {
			t.Fatalf("%s: %d flushes, %v; want %d", dir, flushes.Load(), err, wantFlushes)
		}
		for seed := range uint64(20) {
			if _, err := disk.CrashClone(seed).Stat("/" + dir); err != nil {
				t.Fatal(err)
			}
		}
		return "/" + dir
	}
	create(0, 0, 6)
	create(0, 1, 1)
	if err := s.removeDir(create(1, 0, 6)); err != nil {
		t.Fatal(err)
	}
	create(1, 1, 6) // its parents are new again
}

// A directory can exist without having been flushed although its replica has voted: the operator has created it to accept a loss, or the
// flush has failed when it was created again.
func TestEmptyDirectoryOfAVoterIsFlushed(t *testing.T) {
	i := Incarnation{GroupRef: metadata.GroupRef{Stream: 5, Topic: 5, Created: 1}}
	cfg := replica.GroupConfig{ID: replica.PartitionGroup(1, 0), Dir: path.Join("/node", relativeDir(i)), Voters: []uint64{1}}
	_, disk := killedWith(t.Context(), t, cfg.ID, cfg.Dir)
	disk = disk.CrashClone(0)
	if err := disk.RemoveAll(path.Join("/node", StreamsDir)); err != nil {
		t.Fatal(err)
	}
	host, err := replica.Open(t.Context(), replica.Config{
		FS: disk, Dir: "/node", NodeID: 1, BootID: "before", Clock: clock.System(nil), Shards: 1, BallastBytes: -1,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = host.Close(context.Background()) }()
	s := &Store{cfg: Config{Dir: "/node", FS: disk, Host: host}}
	if err := s.prepareDir(&cfg, i); !errors.Is(err, replica.ErrReplicaLost) {
		t.Fatalf("start without the directory: %v", err)
	}
	s.durableParent = path.Dir(relativeDir(i)) // as if the loss had happened while the node ran
	if err := errors.Join(disk.MkdirAll(cfg.Dir), s.prepareDir(&cfg, i)); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(20) {
		if _, err := disk.CrashClone(seed).Stat(cfg.Dir); err != nil {
			t.Fatal(err)
		}
	}
}
