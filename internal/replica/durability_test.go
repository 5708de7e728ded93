package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// switchRig is a manual host with one group, whose power fails on a copy of its disk before every file operation.
type switchRig struct {
	*journalHost
	disk  *vfs.Mem
	group *Group

	acked    uint64 // the values up to this one
	promised bool   // AwaitPersisted has confirmed that the group is persisted
	fault    func(vfs.Op) error
	steps    uint64
	losses   int // power failures that took an acknowledged value
}

func newSwitchRig(t *testing.T, disk *vfs.Mem, acked uint64, persisted bool) *switchRig {
	r := &switchRig{disk: disk, acked: acked}
	r.journalHost = openJournalHost(t, vfs.NewFaulty(disk, func(op vfs.Op) error {
		if op.Kind.Changes() && t.Context().Err() == nil {
			r.losePower(t)
		}
		if r.fault != nil {
			return r.fault(op)
		}
		return nil
	}), testBoot)
	r.group, _ = r.startGroup(0, persisted)
	r.turns()
	return r
}

func (h *journalHost) startGroup(partition uint32, persisted bool) (*Group, *listMachine) {
	m := new(listMachine)
	cfg := groupConfig(PartitionGroup(1, partition), m)
	cfg.Persisted = persisted
	g, err := h.StartGroup(h.t.Context(), cfg)
	if err != nil {
		h.t.Fatal(err)
	}
	return g, m
}

// losePower checks that a replica has every acknowledged value or is suspect, and that it is not suspect once that was promised.
func (r *switchRig) losePower(t *testing.T) {
	r.steps++
	h := openJournalHost(t, r.disk.CrashClone(r.steps), "after the power failure")
	suspect := h.HasSuspectReplica(PartitionGroup(1, 0))
	_, m := h.startGroup(0, true)
	h.turns()
	lost := uint64(len(m.list())) < r.acked
	if lost {
		r.losses++
	}
	if lost && !suspect || suspect && r.promised {
		t.Fatalf("step %d: %d of %d values are left; suspect: %t, promised: %t", r.steps, len(m.list()), r.acked, suspect, r.promised)
	}
}

// writeEachTurn submits a value before each of some turns, so that writes meet every step of a switch.
func (r *switchRig) writeEachTurn(turns int) {
	for range turns {
		c := newCommand(1)
		c.pad = 600
		c.after = func(c *command) {
			if c.err == nil {
				r.acked++
			}
		}
		if err := r.group.TrySubmit(c); err != nil {
			r.t.Fatal(err)
		}
		r.Turn()
		r.losePower(r.t)
	}
	r.turns()
	r.losePower(r.t)
}

func (r *switchRig) inEffect(persisted bool) bool {
	ctx, cancel := context.WithCancel(r.t.Context())
	cancel()
	return r.group.AwaitPersisted(ctx, persisted) == nil
}

func (r *switchRig) expectInEffect(persisted bool) {
	r.t.Helper()
	if !r.inEffect(persisted) {
		r.t.Fatalf("persisted = %t is not in effect", persisted)
	}
	r.promised = persisted
}

func (r *switchRig) setPersisted(persisted bool) {
	r.promised = false
	r.group.SetPersisted(persisted)
}

func TestPowerFailsAtEveryStepOfASwitch(t *testing.T) {
	r := newSwitchRig(t, vfs.NewMem(1), 0, true)
	for _, persisted := range []bool{true, false, true} {
		r.setPersisted(persisted)
		r.writeEachTurn(6)
		r.expectInEffect(persisted)
		r.writeEachTurn(3)
	}
	if r.losses == 0 {
		t.Error("no power failure has taken a cached write")
	}
}

func TestSwitchIsUndoneAtEveryStep(t *testing.T) {
	for turns := range 4 {
		for _, persisted := range []bool{true, false} {
			r := newSwitchRig(t, vfs.NewMem(1), 0, persisted)
			r.writeEachTurn(2)
			r.setPersisted(!persisted)
			for range turns {
				r.Turn()
			}
			r.setPersisted(persisted)
			r.writeEachTurn(6)
			r.expectInEffect(persisted)
			r.losePower(t)
		}
	}
}

func TestSwitchWaitsForItsMark(t *testing.T) {
	for _, persisted := range []bool{true, false} {
		r := newSwitchRig(t, vfs.NewMem(1), 0, !persisted)
		r.writeEachTurn(2)
		r.fault = func(op vfs.Op) error {
			if op.Kind == vfs.OpCreate && strings.Contains(op.Name, "suspects") {
				return syscall.ENOSPC
			}
			return nil
		}
		r.setPersisted(persisted)
		r.writeEachTurn(4)
		if r.inEffect(persisted) {
			t.Fatalf("persisted = %t is in effect, although the mark could not be stored", persisted)
		}
		r.fault = nil
		for range 2 * switchRetry / stageTick {
			r.clock.Advance(stageTick)
			r.turns()
		}
		r.expectInEffect(persisted)
		r.writeEachTurn(2)
	}
}

// A killed process of 0.7.0 leaves cached writes, but no mark.
func TestPowerFailsAtEveryStepOfTheUpgrade(t *testing.T) {
	old := newSwitchRig(t, vfs.NewMem(1), 0, false)
	old.writeEachTurn(6)
	disk := old.disk.KillClone()
	meta, err := vfs.ReadFile(disk, "/data/"+nodedir.MetaName, 4096)
	if err != nil {
		t.Fatal(err)
	}
	meta[56] = 0
	binary.LittleEndian.PutUint64(meta[120:], xxh3.Hash(meta[:120]))
	if err := disk.Remove("/data/suspects.meta"); err != nil {
		t.Fatal(err)
	}
	if err := vfs.ReplaceFile(disk, "/data/"+nodedir.MetaName, meta); err != nil {
		t.Fatal(err)
	}
	r := newSwitchRig(t, disk, old.acked, true)
	r.expectInEffect(true)
	r.writeEachTurn(3)
	if r.losses == 0 {
		t.Error("no power failure has taken a cached write")
	}
}

// flushCounter is a disk that counts its flushes.
type flushCounter struct {
	*vfs.Mem
	names []string
}

func (c *flushCounter) open(t *testing.T, boot string) *journalHost {
	h := &journalHost{t: t, clock: new(clock.Manual)}
	cfg := testConfig(vfs.NewFaulty(c.Mem, func(op vfs.Op) error {
		if op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir || op.Kind == vfs.OpSyncVolume {
			c.names = append(c.names, op.Name)
		}
		return nil
	}))
	cfg.Dir, cfg.BootID, cfg.Shards, cfg.Manual, cfg.Clock = "/data", boot, 1, true, h.clock
	cfg.JournalBytes = 4 << 20
	h.Host = openHost(t, cfg)
	return h
}

func (h *journalHost) startMany(groups uint32) {
	for i := range groups {
		g, m := h.startGroup(i, true)
		h.groups, h.machines = append(h.groups, g), append(h.machines, m)
	}
	h.turns()
}

func TestManyLogsShareTheirFlushes(t *testing.T) {
	const groups, few = 3 * vfs.ManyFlushes, 30
	disk := &flushCounter{Mem: vfs.NewMem(1)}
	h := disk.open(t, testBoot)
	expect := func(what string, most int) {
		t.Helper()
		if len(disk.names) > most {
			t.Errorf("%s of %d logs took %d flushes, want at most %d", what, groups, len(disk.names), most)
		}
		disk.names = nil
	}
	disk.names = nil
	h.startMany(groups)
	expect("the creation", 2)
	h.write(1)
	expect("the first write", 1)
	killed, crashed := disk.KillClone(), disk.CrashClone(1)
	closeHost(t, h.Host)
	for _, start := range []struct {
		after, boot string
		disk        *vfs.Mem
	}{
		{"a graceful shutdown", "boot-2", disk.CrashClone(1)}, {"a kill", testBoot, killed}, {"a power failure", "boot-2", crashed},
	} {
		disk = &flushCounter{Mem: start.disk}
		h = disk.open(t, start.boot)
		h.startMany(groups)
		expect("the start after "+start.after, few)
		h.write(1)
		expect("the first write after "+start.after, 1)
		h = (&flushCounter{Mem: disk.CrashClone(2)}).open(t, "boot-3")
		h.startMany(groups)
		for i, m := range h.machines {
			if got := m.list(); !slices.Equal(got, []uint64{1, 1}) {
				t.Fatalf("after %s and a power failure, group %d has %v", start.after, i, got)
			}
		}
	}
}

func TestOneLogUsesTheJournalAndStaysInTheDirectory(t *testing.T) {
	disk := &flushCounter{Mem: vfs.NewMem(1)}
	for start := range 2 { // a new log, and one that a killed process has left
		h := disk.open(t, testBoot)
		disk.names = nil
		h.startMany(1)
		if slices.Contains(disk.names, "/") {
			t.Errorf("start %d has flushed %q", start, disk.names)
		}
		disk.names = nil
		h.write(1)
		if !slices.Equal(disk.names, []string{testJournal}) {
			t.Errorf("the first write after start %d has flushed %q", start, disk.names)
		}
		disk = &flushCounter{Mem: disk.KillClone()}
	}
}

// A process can die between a write and its flush. The next one counts the entry as stored.
func TestStartFlushesWhatAKilledProcessHasLeft(t *testing.T) {
	for _, groups := range []uint32{1, vfs.ManyFlushes} {
		disk := &flushCounter{Mem: vfs.NewMem(1)}
		h := disk.open(t, testBoot)
		for i := range groups {
			g, _ := h.startGroup(i, false)
			h.groups = append(h.groups, g)
		}
		h.turns()
		h.write(20)
		disk = &flushCounter{Mem: disk.KillClone()}
		h = disk.open(t, testBoot)
		for i := range groups {
			h.startGroup(i, true)
		}
		h = (&flushCounter{Mem: disk.CrashClone(1)}).open(t, "boot-2")
		h.startMany(groups)
		for i, m := range h.machines {
			if !slices.Equal(m.list(), upTo(20)) {
				t.Fatalf("group %d of %d has %v", i, groups, m.list())
			}
		}
	}
}

// The disk's health is judged by its oldest operation, which must not be a whole round.
func TestWideRoundIsNoLongWait(t *testing.T) {
	waits, oldest := new(vfs.OpCounter), 0
	cfg := testConfig(vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
		if op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir {
			waits.Sample()
		}
		if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".log") {
			oldest = max(oldest, waits.Sample())
		}
		return nil
	}))
	h := &journalHost{t: t, clock: new(clock.Manual)}
	cfg.Shards, cfg.Manual, cfg.Clock, cfg.DiskWaits = 1, true, h.clock, waits
	h.Host = openHost(t, cfg)
	h.startMany(vfs.ManyFlushes / 4)
	h.write(1)
	if oldest < 2 || oldest > 4 {
		t.Errorf("each flush took two samples, and the oldest wait %d", oldest)
	}
}

// gapMachine records whether its replica has led with a truncated log.
type gapMachine struct {
	*listMachine
	truncations *int
	announces   *bool
	done        func()
}

func (m *gapMachine) LeadTruncated(done func()) {
	*m.truncations++
	m.done = done
}

func (m *gapMachine) AnnounceTruncation() Request {
	if !*m.announces || m.done == nil {
		return nil
	}
	c, done := newCommand(0), m.done
	m.done = nil
	c.after = func(c *command) {
		if c.err == nil {
			done()
		}
	}
	return c
}

// gapStage has one persisted group with a value.
type gapStage struct {
	*stage
	truncations int
	announces   bool
}

const gapGroup = 5

func newGapStage(t *testing.T) *gapStage {
	s := &gapStage{stage: newStage(t, 3), announces: true}
	s.ids = []GroupID{gapGroup}
	s.mode = func(gc *GroupConfig) {
		gc.Persisted = true
		gc.Machine = &gapMachine{listMachine: gc.Machine.(*listMachine), truncations: &s.truncations, announces: &s.announces}
	}
	for _, n := range s.nodes {
		n.open(gapGroup)
	}
	s.write(s.leader(gapGroup), gapGroup, 1)
	return s
}

func (s *gapStage) losePower(nodes ...*actor) {
	for _, n := range nodes {
		n.kill()
		n.fs = n.fs.RemountClone(n.id)
	}
}

func (s *gapStage) unconfirmed(n *actor) bool { return n.h.dir.Suspects.Truncated(gapGroup) }

func (s *gapStage) expectTruncations(want int) {
	s.t.Helper()
	if s.truncations != want {
		s.t.Fatalf("%d leaders have left a gap, want %d", s.truncations, want)
	}
}

func TestMajorityServesAfterAPowerFailure(t *testing.T) {
	s := newGapStage(t)
	s.losePower(s.nodes...)
	for _, n := range s.nodes[:2] {
		n.start()
	}
	l := s.leader(gapGroup)
	s.write(l, gapGroup, 2)
	if got := l.ms[gapGroup].list(); !slices.Equal(got, []uint64{1, 0, 2}) {
		t.Errorf("values %v", got)
	}
	s.nodes[2].start()
	s.until("confirmation", 50*stageTick, func() bool { return !slices.ContainsFunc(s.nodes, s.unconfirmed) })
	l.kill()
	s.leader(gapGroup)
	s.expectTruncations(1)
}

func TestConfirmedReplicaLeavesNoGap(t *testing.T) {
	for i := range 3 {
		t.Run(fmt.Sprint("node ", i+1), func(t *testing.T) {
			s := newGapStage(t)
			n := s.nodes[i]
			s.losePower(n)
			l := s.leader(gapGroup)
			s.until("sleep", 100*stageTick, func() bool { return s.asleep(gapGroup) })
			n.start()
			if !s.unconfirmed(n) {
				t.Fatal("the replica needs no confirmation")
			}
			s.until("confirmation", 50*stageTick, func() bool { return !s.unconfirmed(n) })
			l.groups[gapGroup].shard.doFor(l.groups[gapGroup], func(g *Group) { g.planTransfer(n.id, make(chan error, 1)) })
			s.until("transfer", 50*stageTick, func() bool { return n.groups[gapGroup].Status().Ready })
			s.until("sleep", 100*stageTick, func() bool { return s.asleep(gapGroup) })
			s.expectTruncations(0)
		})
	}
}

// The first leader fails before it has announced the gap.
func TestTruncatedLeaderConfirmsNobody(t *testing.T) {
	s := newGapStage(t)
	s.announces = false
	s.losePower(s.nodes...)
	for _, n := range s.nodes {
		n.start()
	}
	l := s.leader(gapGroup)
	s.pass(20 * stageTick)
	l.kill()
	s.leader(gapGroup)
	s.expectTruncations(2)
}

func TestSuspectReplicaConfirmsNoSwitch(t *testing.T) {
	s := &gapStage{stage: newStage(t, 3, gapGroup)}
	s.write(s.leader(gapGroup), gapGroup, 1)
	n := s.nodes[0]
	s.losePower(n)
	s.isolate(n, true)
	n.start()
	n.groups[gapGroup].SetPersisted(true)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	confirms := func() bool { return n.groups[gapGroup].AwaitPersisted(ctx, true) == nil }
	s.pass(10 * stageTick)
	if confirms() {
		t.Fatal("a replica that may have lost its writes counts as persisted")
	}
	s.isolate(n, false)
	s.until("confirmation", 100*stageTick, confirms)
}

// The operator copies the directory of a stopped node to a new volume, and starts the node before that copy is on the disk.
func TestStartFlushesACopiedDirectory(t *testing.T) {
	old := &flushCounter{Mem: vfs.NewMem(1)}
	h := old.open(t, testBoot)
	h.startMany(1)
	h.write(3)
	closeHost(t, h.Host)
	disk := &flushCounter{Mem: vfs.NewMem(2).RemountClone(1)}
	copyUnflushed(t, old, disk, "/data")
	h = disk.open(t, testBoot)
	h.startMany(1)
	h.write(1)
	for seed := range uint64(8) {
		h = (&flushCounter{Mem: disk.CrashClone(seed)}).open(t, "boot-2")
		h.startMany(1)
		if got := h.machines[0].list(); !slices.Equal(got, []uint64{1, 2, 3, 1}) {
			t.Fatalf("seed %d: values %v", seed, got)
		}
	}
}

func copyUnflushed(t *testing.T, from, to vfs.FS, dir string) {
	entries, err := from.List(dir)
	err = errors.Join(err, to.MkdirAll(dir))
	for _, e := range entries {
		name := dir + "/" + e.Name
		if e.Dir {
			copyUnflushed(t, from, to, name)
			continue
		}
		content, readErr := vfs.ReadFile(from, name, 1<<20)
		f, createErr := to.Create(name)
		if createErr != nil {
			t.Fatal(createErr)
		}
		_, writeErr := f.WriteAt(content, 0)
		err = errors.Join(err, readErr, writeErr, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}
