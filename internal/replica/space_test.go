package replica

import (
	"errors"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// A transaction must be able to end on a full follower too. A gap is part of a restore, which can wait.
func TestClassOfReplicatedEntries(t *testing.T) {
	control := func(kind record.Kind) []byte { return record.AppendControl(nil, kind, nil) }
	for class, entries := range map[nodedir.Class][][]byte{
		nodedir.Ordinary: {recordtest.Gap(1, 1, 5)},
		nodedir.Rewrite:  {control(record.KindKept)},
		nodedir.Progress: {control(record.KindShare), control(record.KindCommands), control(record.KindEndTransaction)},
		nodedir.Session:  {control(record.KindCoordinator)},
		nodedir.Remedy:   {control(record.KindTrim), control(record.KindTier), recordtest.Marker(0, 1, txn.Producer{ID: 1}, 16, false)},
		nodedir.Start:    {nil},
	} {
		for i, data := range entries {
			if got := classOf(&raftpb.Entry{Data: data}); got != class {
				t.Errorf("entry %d of class %d has class %d", i, class, got)
			}
		}
	}
}

// The follower has one segment, which the others have deleted. What they retain fits only in its place.
func TestFullFollowerDeletesItsObsoleteActiveSegment(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f, full := fullFollower(t, 3<<20, 290)
		f.c.kill(full)
		f.send(130, 10_000)
		leader := f.c.leader().g
		waitFor(t, "the trim", func() bool { return leader.Log().FirstIndex() > 1 })
		f.c.start(full)
		f.c.waitEqual(upTo(f.next))
		waitFor(t, "its vote", func() bool { return !full.g.Suspect() })
	})
}

func TestDiskFillsWhileAnObsoleteLogIsDeleted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f, full := fullFollower(t, 3<<20, 290)
		f.c.kill(full)
		f.send(130, 10_000)
		var attempts atomic.Int32
		tune := f.c.tune
		f.c.tune = func(cfg *Config) {
			tune(cfg)
			cfg.FS = vfs.NewFaulty(cfg.FS, func(op vfs.Op) error {
				if op.Kind == vfs.OpMkdir && filepath.Base(op.Name) == snapshot.QuarantineName && attempts.Add(1) <= 3 {
					return syscall.ENOSPC
				}
				return nil
			})
		}
		f.c.start(full)
		waitFor(t, "further attempts", func() bool { return attempts.Load() > 3 })
		f.c.waitEqual(upTo(f.next))
	})
}

// The quarantined log may have entries that the obsolete one lacks.
func TestFullFollowerKeepsAQuarantinedLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f, full := fullFollower(t, 3<<20, 290)
		quarantine := filepath.Join(full.g.cfg.Dir, snapshot.QuarantineName)
		kept := filepath.Join(quarantine, "0", "00000000000000000000.log")
		if err := errors.Join(full.fs.MkdirAll(filepath.Dir(kept)), vfs.ReplaceFile(full.fs, kept, []byte("entries"))); err != nil {
			t.Fatal(err)
		}
		f.c.kill(full)
		f.send(130, 10_000)
		f.c.start(full)
		time.Sleep(30 * time.Second) // several downloads fail
		if _, err := full.fs.Stat(kept); err != nil {
			t.Fatal(err)
		}
		if err := full.fs.RemoveAll(quarantine); err != nil {
			t.Fatal(err)
		}
		f.c.waitEqual(upTo(f.next))
	})
}

// A producer of large batches stops just above the reserve.
func TestDiskThatRefusesBatchesIsFull(t *testing.T) {
	const reserve = 1 << 20
	for name, c := range map[string]struct {
		free, batch int64
		full        bool
	}{
		"almost at the reserve":             {reserve + 100<<10, 500 << 10, true},
		"a huge batch does not stop others": {3 * reserve, 3 << 20, false},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				var free atomic.Int64
				free.Store(c.free)
				cfg := testConfig(&freeFS{free: &free, FS: vfs.NewMem(1)})
				cfg.ReserveBytes = reserve
				h := openHost(t, cfg)
				g := startGroup(t, h, groupConfig(5, &listMachine{t: t}))
				for range 2 {
					large := newCommand(1)
					large.pad = int(c.batch)
					if err := g.Submit(t.Context(), large); err != nil {
						t.Fatal(err)
					}
					if err := large.wait(t); !errors.Is(err, ErrDiskFull) {
						t.Fatalf("a batch that does not fit: %v", err)
					}
				}
				if h.SpaceLow() != c.full {
					t.Errorf("reported as full: %t", h.SpaceLow())
				}
				free.Store(40 << 20)
				waitFor(t, "a write", func() bool { return submit(t, g, 2).wait(t) == nil })
			})
		})
	}
}
