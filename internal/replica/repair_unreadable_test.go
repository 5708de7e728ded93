package replica

import (
	"errors"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// badSector is a byte of a file on one node that cannot be read until it is written.
type badSector struct {
	node      uint64
	file      string
	at        int64
	permanent bool // writes fail too
}

// clusterWithBadSector is a filled cluster and the place for its bad sector.
func clusterWithBadSector(t *testing.T) (*doubtCluster, *filler, *atomic.Pointer[badSector]) {
	d, bad := newDoubtCluster(t, 3, withData(64<<10, 1000)), new(atomic.Pointer[badSector])
	tune := d.tune
	d.tune = func(cfg *Config) {
		tune(cfg)
		node := cfg.NodeID
		cfg.FS = vfs.NewFaulty(cfg.FS, func(op vfs.Op) error {
			switch s := bad.Load(); {
			case s == nil || s.node != node || op.Name != s.file || op.Off > s.at || op.Off+int64(op.Len) <= s.at:
			case op.Kind == vfs.OpRead, op.Kind == vfs.OpWrite && s.permanent:
				return syscall.EIO
			case op.Kind == vfs.OpWrite:
				bad.Store(nil)
			}
			return nil
		})
	}
	for _, n := range d.nodes {
		d.kill(n)
		d.boot(n)
	}
	f := &filler{t: t, c: d.cluster}
	f.send(100, 500)
	d.waitEqual(upTo(f.next))
	return d, f, bad
}

// breakLeader makes a sector of the leader's oldest segment unreadable.
func breakLeader(d *doubtCluster, bad *atomic.Pointer[badSector], permanent bool) *member {
	l, evicted := d.leader(), make(chan struct{})
	l.g.shard.inbox.post(item{ctl: controlFunc(func(*shard) { l.g.log.Evict(); close(evicted) })})
	<-evicted
	bad.Store(&badSector{l.id, l.g.Log().Segments()[0].File, 20_000, permanent})
	return l
}

func TestUnreadableSectorIsRepairedForAReader(t *testing.T) {
	inVirtualTime(t, testUnreadableSectorIsRepairedForAReader)
}

func testUnreadableSectorIsRepairedForAReader(t *testing.T) {
	d, f, bad := clusterWithBadSector(t)
	l := breakLeader(d, bad, false)
	readAll(t, l, f.next)
	if bad.Load() != nil {
		t.Error("the sector was not rewritten")
	}
	untouched(t, l)
}

func TestUnreadableSectorIsRepairedAtStart(t *testing.T) {
	inVirtualTime(t, testUnreadableSectorIsRepairedAtStart)
}

func testUnreadableSectorIsRepairedAtStart(t *testing.T) {
	d, f, bad := clusterWithBadSector(t)
	n := d.others(d.leader())[0]
	s := n.g.Log().Segments()[1]
	d.kill(n)
	bad.Store(&badSector{node: n.id, file: s.File, at: 5000})
	d.boot(n)
	waitFor(t, "the repair", func() bool { return bad.Load() == nil && !n.g.Damaged() })
	f.send(1, 10)
	d.waitEqual(upTo(f.next))
	untouched(t, n)
}

func TestLeaderThatCannotRepairTransfers(t *testing.T) {
	inVirtualTime(t, testLeaderThatCannotRepairTransfers)
}

func testLeaderThatCannotRepairTransfers(t *testing.T) {
	d, f, bad := clusterWithBadSector(t)
	l := breakLeader(d, bad, true)
	var err error
	var buf reader.Result
	for offset := uint64(0); err == nil && offset < f.next; offset++ {
		err = ReadLog(l.g.Log(), &buf, offset, 1, 1<<20, f.next)
		buf.Release()
	}
	if err := l.g.Repair(t.Context(), err); !errors.Is(err, ErrRepair) || !errors.Is(err, syscall.EIO) {
		t.Fatalf("repair: %v", err)
	}
	waitFor(t, "another leader", func() bool { return l.g.Status().Leader != l.id && l.g.Status().Leader != 0 })
}

// With two voters, nobody can supply entries that only the corrupt replica has, and nobody can lead without that replica.
func TestCorruptUncommittedEntriesAreGivenUpWithoutALeader(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		d := newDoubtCluster(t, 2, withData(64<<10, 1000))
		f := &filler{t: t, c: d.cluster}
		f.send(3, 500)
		d.waitEqual(upTo(f.next))
		leader := d.leader()
		follower := d.others(leader)[0]
		d.net.isolate(follower.id, true)
		for i := range uint64(20) {
			uncommitted := newCommand(100 + i)
			uncommitted.pad = 500
			if err := leader.g.Submit(t.Context(), uncommitted); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		s := leader.g.Log().Segments()[0]
		d.kill(leader)
		d.kill(follower)
		leader.fs.Corrupt(s.File, middle(s), 1)
		d.boot(follower)
		d.boot(leader)
		f.send(1, 10)
		d.waitEqual(upTo(f.next))
	})
}

func startSoleReplica(t *testing.T, fs vfs.FS) (*Group, *listMachine, error) {
	m := &listMachine{t: t}
	gc := groupConfig(PartitionGroup(5, 0), m)
	withData(64<<10, 1000)(&gc)
	g, err := openHost(t, testConfig(fs)).StartGroup(t.Context(), gc)
	return g, m, err
}

// corruptSoleReplica returns the disk and the segment of a killed replica with the records 1 to 4, of which one has a corrupt byte.
func corruptSoleReplica(t *testing.T, corrupt, at int64) (*vfs.Mem, string) {
	disk := vfs.NewMem(1)
	g, _, err := startSoleReplica(t, disk)
	if err != nil {
		t.Fatal(err)
	}
	waitReady(t, g)
	for value := range uint64(4) {
		c := newCommand(value + 1)
		if err := errors.Join(g.Submit(t.Context(), c), c.wait(t)); err != nil {
			t.Fatal(err)
		}
	}
	s := g.Log().Segments()[0]
	disk = disk.KillClone()
	const recordBytes = 256 + 48 + 8
	hurtFile(t, disk, s.File, s.FileBytes-(5-corrupt)*recordBytes+at)
	return disk, s.File
}

// The header of the last record is intact, so its offset must not be used again.
func TestFailedOpeningKeepsTheOffsetOfACorruptLastRecord(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		disk, file := corruptSoleReplica(t, 4, 308)
		for failing := range int32(12) {
			var opened atomic.Int32
			fs := disk.KillClone()
			_, _, _ = startSoleReplica(t, vfs.NewFaulty(fs, func(op vfs.Op) error {
				if op.Name == file && op.Kind == vfs.OpOpen && opened.Add(1) == failing {
					return syscall.EMFILE
				}
				return nil
			}))
			g, _, err := startSoleReplica(t, fs.KillClone())
			if err != nil {
				t.Fatalf("after opening %d has failed: %v", failing, err)
			}
			if waitReady(t, g); g.Log().NextOffset() != 4 {
				t.Errorf("after opening %d has failed, the next offset is %d, want 4", failing, g.Log().NextOffset())
			}
		}
	})
}

// Each time the segment is opened, all reads after the first few fail. Only a later start can read it all.
func TestReadErrorsTruncateNothingAfterACorruptRecord(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		disk, file := corruptSoleReplica(t, 2, 100)
		for succeeding := range int32(6) {
			var reads atomic.Int32
			fs := disk.KillClone()
			_, _, _ = startSoleReplica(t, vfs.NewFaulty(fs, func(op vfs.Op) error {
				switch {
				case op.Name != file:
				case op.Kind == vfs.OpOpen:
					reads.Store(0)
				case op.Kind == vfs.OpRead && reads.Add(1) > succeeding:
					return syscall.EIO
				}
				return nil
			}))
			g, m, err := startSoleReplica(t, fs.KillClone())
			if err != nil {
				t.Fatalf("after %d reads: %v", succeeding, err)
			}
			if waitReady(t, g); !slices.Contains(m.list(), 4) {
				t.Errorf("after %d reads, the log has only %v", succeeding, m.list())
			}
		}
	})
}
