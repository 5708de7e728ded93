package replica

import (
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

// brokenDisk fails some operations below a directory while err is set. It is for manual hosts.
type brokenDisk struct {
	*vfs.Mem
	dir   string
	kinds []vfs.OpKind
	err   error

	// Reads of this file fail beyond a position, until it is truncated there.
	unreadable   string
	unreadableAt int64
}

func (d *brokenDisk) mount() vfs.FS {
	return vfs.NewFaulty(d.Mem, func(op vfs.Op) error {
		switch {
		case op.Name != d.unreadable:
		case op.Kind == vfs.OpRead && op.Off+int64(op.Len) > d.unreadableAt:
			return syscall.EIO
		case op.Kind == vfs.OpTruncate && op.Off <= d.unreadableAt:
			d.unreadable = ""
		}
		if strings.HasPrefix(op.Name, d.dir) && slices.Contains(d.kinds, op.Kind) {
			return d.err
		}
		return nil
	})
}

// evict drops the pages of a log that a failed flush has left in the page cache only.
func (d *brokenDisk) evict(t *testing.T, log *segment.Log) {
	for _, s := range log.Segments() {
		f, err := d.OpenFile(s.File, os.O_RDWR)
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(f.DropCache(0, 1<<30), f.Close())
		if err != nil {
			t.Fatal(err)
		}
	}
}

// restartGroup stops a fenced group of a manual host, and starts it with a new machine.
func restartGroup(t *testing.T, g *Group) (*Group, *listMachine) {
	t.Helper()
	if !IsStorageError(g.Err()) {
		t.Fatalf("the group has the error %v", g.Err())
	}
	err := g.host.StopGroup(t.Context(), g.ID(), false)
	if err != nil {
		t.Fatal(err)
	}
	m := &listMachine{t: t}
	cfg := g.cfg
	cfg.Machine = m
	next, err := g.host.StartGroup(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	turns(g.host)
	return next, m
}

// startSole starts a group that has acknowledged the value 1, and has not flushed it.
func startSole(t *testing.T, disk *brokenDisk) *Group {
	h := openJournalHost(t, disk.mount(), testBoot)
	g, err := h.StartGroup(t.Context(), groupConfig(PartitionGroup(1, 0), &listMachine{t: t}))
	if err != nil {
		t.Fatal(err)
	}
	h.groups = []*Group{g}
	h.turns()
	h.write(1)
	disk.dir = g.cfg.Dir
	return g
}

// A replica becomes suspect only if a flush has reached the kernel and failed.
func TestRestartAfterAStorageError(t *testing.T) {
	for _, tt := range []struct {
		name    string
		kind    vfs.OpKind
		err     error
		suspect bool
	}{
		{"failed write", vfs.OpWrite, syscall.EIO, false},
		{"read-only file system", vfs.OpWrite, syscall.EROFS, false},
		{"no descriptor for the flush of a directory", vfs.OpSyncDir, syscall.EMFILE, false},
		{"failed flush", vfs.OpSync, syscall.EIO, true},
		{"failed flush of a directory", vfs.OpSyncDir, syscall.EIO, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			disk := &brokenDisk{Mem: vfs.NewMem(1), kinds: []vfs.OpKind{tt.kind}}
			g := startSole(t, disk)
			disk.err = tt.err
			_ = g.Flush(t.Context(), 0) // the fence is checked below
			turns(g.host)
			_ = g.TrySubmit(newCommand(2))
			turns(g.host)
			disk.err = nil
			if g.Suspect() != tt.suspect {
				t.Errorf("suspect: %v", g.Suspect())
			}
			g, m := restartGroup(t, g)
			// It must not rely on pages that will never be written.
			err := g.Log().Sync()
			if err != nil {
				t.Fatal(err)
			}
			h := openJournalHost(t, disk.CrashClone(1), "the next")
			after := &listMachine{t: t}
			_, err = h.StartGroup(t.Context(), groupConfig(g.ID(), after))
			h.turns()
			if err != nil || !slices.Equal(m.list(), upTo(1)) || !slices.Equal(after.list(), upTo(1)) {
				t.Errorf("values %v, and after a power failure %v: %v", m.list(), after.list(), err)
			}
		})
	}
}

// The write fails, and nothing has reported yet that earlier pages could not be written either.
func TestFailedWriteMayHideAFailedFlush(t *testing.T) {
	disk := &brokenDisk{Mem: vfs.NewMem(1), kinds: []vfs.OpKind{vfs.OpWrite}}
	g := startSole(t, disk)
	disk.err = syscall.EIO
	submit(t, g, 2)
	turns(g.host)
	disk.kinds = []vfs.OpKind{vfs.OpSync}
	err := g.host.StopGroup(t.Context(), g.ID(), false)
	if err != nil || g.host.dir.Suspects.Of(g.ID()) != nodedir.TailLost {
		t.Errorf("suspicion %v, error %v", g.host.dir.Suspects.Of(g.ID()), err)
	}
	if !g.host.Unflushed() {
		t.Error("a shutdown would count as graceful, although the log was not flushed")
	}
}

// See segment.UnflushedTail.
func TestFailedFlushLeavesUnreadablePages(t *testing.T) {
	for _, flushed := range []bool{false, true} {
		disk := &brokenDisk{Mem: vfs.NewMem(1), kinds: []vfs.OpKind{vfs.OpSync}}
		g := startSole(t, disk)
		flush := func() {
			_ = g.Flush(t.Context(), 0)
			turns(g.host)
		}
		flush()
		first := g.Log().Segments()[0]
		submit(t, g, 2)
		turns(g.host)
		if flushed {
			flush()
			submit(t, g, 3)
			turns(g.host)
		}
		disk.err = syscall.EIO
		flush()
		disk.err = nil
		disk.unreadable = first.File
		disk.unreadableAt = first.FileBytes
		if !flushed {
			_, m := restartGroup(t, g)
			if !slices.Equal(m.list(), upTo(1)) {
				t.Errorf("values %v", m.list())
			}
			continue
		}
		// The value 2 was flushed, so it must outlast the read error.
		err := g.host.StopGroup(t.Context(), g.ID(), false)
		if err != nil {
			t.Fatal(err)
		}
		_, err = g.host.StartGroup(t.Context(), g.cfg)
		if !errors.Is(err, syscall.EIO) {
			t.Fatalf("start: %v", err)
		}
		disk.unreadable = ""
		_, err = g.host.StartGroup(t.Context(), g.cfg)
		turns(g.host)
		got := g.machine.(*listMachine).list()
		if err != nil || !slices.Equal(got, upTo(2)) {
			t.Errorf("values %v, error %v", got, err)
		}
	}
}

// The first attempt empties the journal, and fails.
func TestReadErrorCutsNothingThatTheJournalHasRestored(t *testing.T) {
	disk := &brokenDisk{Mem: vfs.NewMem(1), kinds: []vfs.OpKind{vfs.OpSync}}
	h := openJournalHost(t, disk.mount(), testBoot)
	h.startGroups()
	h.write(20)
	g := h.groups[0]
	disk.dir = g.cfg.Dir + "/"
	disk.err = syscall.EIO
	_ = g.Flush(t.Context(), 0)
	h.turns()
	file := g.Log().Segments()[0].File
	err := h.StopGroup(t.Context(), g.ID(), false)
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range []vfs.OpKind{vfs.OpRemove, vfs.OpRead} {
		disk.kinds = []vfs.OpKind{kind}
		_, err = h.StartGroup(t.Context(), g.cfg)
		if !errors.Is(err, syscall.EIO) {
			t.Fatalf("start with a failed %v of %s: %v", kind, file, err)
		}
	}
	disk.err = nil
	_, err = h.StartGroup(t.Context(), g.cfg)
	h.turns()
	got := h.machines[0].list()
	if err != nil || !slices.Equal(got, upTo(20)) {
		t.Errorf("values %v, error %v", got, err)
	}
}

func TestRestartRestoresFromTheJournal(t *testing.T) {
	disk := &brokenDisk{Mem: vfs.NewMem(1), kinds: []vfs.OpKind{vfs.OpSync}}
	h := openJournalHost(t, disk.mount(), testBoot)
	h.startGroups()
	h.write(20)
	g := h.groups[0]
	disk.dir = g.cfg.Dir + "/"
	disk.err = syscall.EIO
	_ = g.Flush(t.Context(), 0) // restartGroup checks the fence
	h.turns()
	disk.evict(t, g.Log())
	disk.err = nil
	h.groups[0], h.machines[0] = restartGroup(t, g)
	got := h.machines[0].list()
	if !slices.Equal(got, upTo(20)) {
		t.Fatalf("acknowledged values are lost: %v", got)
	}
	h.write(20)
	stats := h.journal.Stats()
	if !stats.Active || stats.Failed {
		t.Errorf("the journal has not resumed: %+v", stats)
	}
	h = openJournalHost(t, disk.CrashClone(1), "the next")
	h.startGroups()
	for i, m := range h.machines {
		got := m.list()
		if !slices.Equal(got, slices.Concat(upTo(20), upTo(20))) {
			t.Errorf("after a power failure, group %d has %v", i, got)
		}
	}
}

func TestRestartWithACorruptJournalIsSuspect(t *testing.T) {
	disk := &brokenDisk{Mem: vfs.NewMem(1), kinds: []vfs.OpKind{vfs.OpSync}}
	h := openJournalHost(t, disk.mount(), testBoot)
	h.startGroups()
	h.write(20)
	g := h.groups[0]
	disk.dir = g.cfg.Dir + "/"
	disk.err = syscall.EIO
	_ = g.Flush(t.Context(), 0)
	h.turns()
	disk.err = nil
	disk.Corrupt(testJournal, 1, 1)
	err := errors.Join(h.StopGroup(t.Context(), g.ID(), false), g.files.restoreFromJournal())
	if err != nil || h.dir.Suspects.Of(g.ID())&nodedir.LogLost == 0 {
		t.Errorf("suspicion %v, error %v", h.dir.Suspects.Of(g.ID()), err)
	}
}

func TestReopenInPlace(t *testing.T) {
	disk := &brokenDisk{Mem: vfs.NewMem(1), kinds: []vfs.OpKind{vfs.OpSync}}
	g := startSole(t, disk)
	disk.err = syscall.EIO
	_ = g.Flush(t.Context(), 0)
	turns(g.host)
	g.Reopen()
	turns(g.host)
	if !IsStorageError(g.Err()) {
		t.Fatalf("while the error lasts: %v", g.Err())
	}
	disk.err = nil
	g.Reopen()
	turns(g.host)
	c := submit(t, g, 2)
	turns(g.host)
	err := c.wait(t)
	got := g.machine.(*listMachine).list()
	if err != nil || !slices.Equal(got, upTo(2)) || g.host.Unflushed() {
		t.Errorf("values %v, unflushed %v, error %v", got, g.host.Unflushed(), err)
	}
	g.fence(errors.New("a broken invariant"))
	g.Reopen()
	turns(g.host)
	if g.Err() == nil {
		t.Error("a group has resumed that no storage error had fenced")
	}
}

// No later attempt could use the log, so the group must be opened again.
func TestFailedFlushEndsASuspension(t *testing.T) {
	disk := &brokenDisk{Mem: vfs.NewMem(1), kinds: []vfs.OpKind{vfs.OpSync}}
	r := newRig(t, disk.mount())
	r.lead()
	file := r.g.Log().Segments()[0].File
	disk.dir = path.Dir(file)
	disk.err = syscall.EIO
	r.g.fence(&record.CorruptionError{File: file, Err: syscall.EIO})
	r.tick(5)
	disk.err = nil
	g, _ := restartGroup(t, r.g)
	if g.Err() != nil || !g.Suspect() {
		t.Errorf("suspect %v, error %v", g.Suspect(), g.Err())
	}
}

// restart stops a node's replica after a storage error, and starts it again.
func (n *actor) restart(id GroupID) {
	err := n.h.StopGroup(n.stage.t.Context(), id, false)
	if err != nil {
		n.stage.t.Fatal(err)
	}
	n.open(id)
}

// See presence.Table.Retire.
func TestRestartedFollowerRenewsNoLease(t *testing.T) {
	const id = 5
	s := newStage(t, 3, id)
	a := s.leader(id)
	s.write(a, id, 1)
	s.until("sleep", 10*time.Second, func() bool { return s.asleep(id) })
	b := s.nodes[a.id%3]
	c := s.nodes[b.id%3]
	b.groups[id].fence(syscall.EIO)
	b.restart(id)
	// Only the pings of the nodes pass between A and B.
	s.pipes[[2]uint64{b.id, a.id}].drops = func(*raftpb.Message) bool { return true }
	s.pipes[[2]uint64{a.id, c.id}].cut = true
	s.pipes[[2]uint64{c.id, a.id}].cut = true
	s.until("the leader to wake", 3*stageTick, func() bool { return !a.groups[id].presence.Asleep() })
	for range 500 {
		s.pass(10 * time.Millisecond)
		s.checkLeases(id)
	}
}

func TestRestartedFollowerKeepsItsPromise(t *testing.T) {
	const id = 5
	s := newStage(t, 3, id)
	a := s.leader(id)
	s.write(a, id, 1)
	s.until("a lease", 10*time.Second, a.groups[id].Leased)
	b := s.nodes[a.id%3]
	s.isolate(a, true)
	b.groups[id].fence(syscall.EIO)
	b.restart(id)
	s.settle()
	s.until("the end of the lease", 10*time.Second, func() bool {
		leased := a.groups[id].Leased()
		if leased && !b.groups[id].presence.Bound(b.clock.Mono()) {
			t.Fatal("the follower may vote while its promise gives the leader a lease")
		}
		return !leased
	})
}

// See interruptions.firstNonce.
func TestFollowerLosesItsTailTwiceUnderOneLeader(t *testing.T) {
	const id = 5
	s := newStage(t, 3, id)
	a := s.leader(id)
	b := s.nodes[a.id%3]
	for value := uint64(1); value <= 3; value++ {
		s.write(a, id, value)
		last := b.groups[id].Log().Segments()[0]
		b.groups[id].fence(syscall.EIO)
		err := b.h.StopGroup(t.Context(), id, false)
		if err != nil {
			t.Fatal(err)
		}
		b.h.addSuspicion(id, nodedir.TailLost)
		f, err := b.fs.OpenFile(last.File, os.O_RDWR)
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(f.Truncate(last.FileBytes-1), f.Close())
		if err != nil {
			t.Fatal(err)
		}
		b.open(id)
		s.until("the resynchronization", 10*time.Second, func() bool {
			return !b.groups[id].Suspect() && slices.Equal(b.ms[id].list(), upTo(value))
		})
	}
	if s.leader(id) != a {
		t.Error("the leader has changed")
	}
}
