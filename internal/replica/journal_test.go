package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/segment"
)

const testJournal = "/data/" + journal.FileName

// journalHost is a manual host with persisted groups in one shard.
type journalHost struct {
	*Host
	t        *testing.T
	clock    *clock.Manual
	groups   []*Group
	machines []*listMachine
}

func openJournalHost(t *testing.T, fs vfs.FS, boot string) *journalHost {
	h := &journalHost{t: t, clock: new(clock.Manual)}
	cfg := testConfig(fs)
	cfg.Dir, cfg.BootID, cfg.Shards, cfg.Manual, cfg.Clock = "/data", boot, 1, true, h.clock
	cfg.JournalBytes = 64 << 10
	h.Host = openHost(t, cfg)
	return h
}

func (h *journalHost) startGroups() {
	for i := range uint32(3) {
		m := new(listMachine)
		cfg := groupConfig(PartitionGroup(1, i), m)
		cfg.Persisted = true
		g, err := h.StartGroup(h.t.Context(), cfg)
		if err != nil {
			h.t.Fatal(err)
		}
		h.groups, h.machines = append(h.groups, g), append(h.machines, m)
	}
	h.turns()
}

func (h *journalHost) turns() {
	h.clock.Advance(time.Millisecond)
	for h.Turn() {
	}
}

// write has every group acknowledge the values from 1 to n.
func (h *journalHost) write(n uint64) {
	for _, value := range upTo(n) {
		var commands []*command
		for _, g := range h.groups {
			commands = append(commands, submit(h.t, g, value))
		}
		h.turns()
		for _, c := range commands {
			if err := c.wait(h.t); err != nil {
				h.t.Fatal(err)
			}
		}
	}
}

// directoryFormat returns the format version of node.meta, and whether there is a journal.
func directoryFormat(t *testing.T, fs vfs.FS) (version byte, hasJournal bool) {
	b, err := vfs.ReadFile(fs, "/data/"+nodedir.MetaName, 4096)
	if err != nil {
		t.Fatal(err)
	}
	_, err = fs.Stat(testJournal)
	return b[7], err == nil
}

// TestJournalReplay cuts the power of a node, and again at every step of its next start.
func TestJournalReplay(t *testing.T) {
	fs := vfs.NewMem(1)
	h := openJournalHost(t, fs, testBoot)
	h.startGroups()
	h.write(24)
	if version, has := directoryFormat(t, fs); version != 2 || !has {
		t.Fatalf("version %d, journal %v: releases without a journal must refuse this directory", version, has)
	}
	check := func(when string, fs *vfs.Mem) {
		h := openJournalHost(t, fs, when)
		if found, err := journal.Read(fs, "/data"); err != nil || len(found.Records) > 0 || found.Corrupt != nil {
			t.Errorf("%s: the journal holds %+v after the replay (%v)", when, found, err)
		}
		h.startGroups()
		for i, m := range h.machines {
			if got := m.list(); !slices.Equal(got, upTo(24)) {
				t.Fatalf("%s: group %d has %v", when, i, got)
			}
		}
	}
	for seed := range uint64(2) {
		crashed, steps := fs.CrashClone(seed), uint64(0)
		openJournalHost(t, vfs.NewFaulty(crashed, func(op vfs.Op) error {
			if steps++; op.Kind.Changes() && crashed != nil {
				check(fmt.Sprint("step ", steps), crashed.CrashClone(steps))
			}
			return nil
		}), "boot-2")
		check("boot-3", crashed.CrashClone(seed))
		crashed = nil
	}
	if err := h.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if version, has := directoryFormat(t, fs); version != 1 || has {
		t.Errorf("version %d, journal %v after a graceful shutdown", version, has)
	}
	check("shutdown", fs.CrashClone(1))
}

// An idle group has no write of its own that would reveal that its log has become unusable.
func TestFailedJournalCheckpointFencesIdleGroup(t *testing.T) {
	failing := ""
	h := openJournalHost(t, vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
		if failing != "" && strings.HasPrefix(op.Name, failing) && op.Kind == vfs.OpSync {
			return syscall.EIO
		}
		return nil
	}), testBoot)
	h.startGroups()
	h.write(5)
	idle := h.groups[0]
	failing, h.groups = idle.cfg.Dir+"/", h.groups[1:]
	h.write(200) // fills the journal
	if err := idle.Err(); !errors.Is(err, segment.ErrSyncFailed) {
		t.Errorf("the group has the error %v, and its log %v", err, idle.Log().Err())
	}
}

// TestLostJournalMakesReplicasSuspect: a persisted replica is not suspect after a power failure, so it must learn that flushed entries
// are gone.
func TestLostJournalMakesReplicasSuspect(t *testing.T) {
	fs := vfs.NewMem(1)
	h := openJournalHost(t, fs, testBoot)
	h.startGroups()
	h.write(5)
	for name, harm := range map[string]func(*vfs.Mem){
		"intact":  func(*vfs.Mem) {},
		"corrupt": func(fs *vfs.Mem) { fs.Corrupt(testJournal, 4096+100, 1) },
		"missing": func(fs *vfs.Mem) { _ = fs.Remove(testJournal) },
	} {
		crashed := fs.CrashClone(1)
		harm(crashed)
		suspicion := openJournalHost(t, crashed, "boot-2").dir.Suspects.Of(h.groups[0].ID())
		if lost := suspicion&nodedir.LogLost != 0; lost == (name == "intact") {
			t.Errorf("%s journal: suspicion %v", name, suspicion)
		}
	}
}
