package nodedir

import (
	"encoding/hex"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
)

// flushedAndKilled returns the disk of a node with group 4, which was killed after MarkFlushed.
func flushedAndKilled(t *testing.T, before func(*Dir)) *vfs.Mem {
	t.Helper()
	fs := vfs.NewMem(1)
	d := open(t, testConfig(fs))
	cacheWrites(t, d, 4)
	before(d)
	err := d.MarkFlushed()
	if err != nil {
		t.Fatal(err)
	}
	return fs.CrashClone(1)
}

func bootAs(fs vfs.FS, boot string) Config {
	cfg := testConfig(fs)
	cfg.BootID = boot
	return cfg
}

func expectState(t *testing.T, d *Dir, suspicion Suspicion, torn bool) {
	t.Helper()
	if d.Suspects.Of(4) != suspicion || d.Suspects.Torn(4) != torn {
		t.Errorf("suspicion %d and torn %t, want %d and %t", d.Suspects.Of(4), d.Suspects.Torn(4), suspicion, torn)
	}
}

func TestStartAfterMarkFlushed(t *testing.T) {
	nothing := func(*Dir) {}
	t.Run("same boot", func(t *testing.T) {
		d := open(t, testConfig(flushedAndKilled(t, nothing)))
		expectState(t, d, 0, false)
		if !d.Identity().Unflushed {
			t.Error("writes that were never acknowledged count as flushed")
		}
	})
	t.Run("the torn mark lasts until the log is opened", func(t *testing.T) {
		fs := flushedAndKilled(t, nothing)
		expectState(t, open(t, bootAs(fs, "boot-2")), 0, true)
		fs = fs.KillClone()
		d := open(t, bootAs(fs, "boot-2"))
		expectState(t, d, 0, true)
		d.Suspects.ClearTorn(4)
		err := d.Suspects.Save()
		if err != nil {
			t.Fatal(err)
		}
		expectState(t, open(t, bootAs(fs.KillClone(), "boot-2")), 0, false)
	})
	t.Run("the next run can lose power", func(t *testing.T) {
		for _, boot := range []string{testBoot, "boot-2"} {
			fs := flushedAndKilled(t, nothing)
			open(t, bootAs(fs, boot))
			if open(t, bootAs(fs.CrashClone(1), "boot-3")).Suspects.Of(4) != TailLost {
				t.Errorf("after a start in %s, a power failure goes unnoticed", boot)
			}
		}
	})
	t.Run("an unsaved suspicion stays", func(t *testing.T) {
		fs := flushedAndKilled(t, func(d *Dir) { d.Suspects.Add(4, TailLost) })
		open(t, bootAs(fs, "boot-2"))
		expectState(t, open(t, bootAs(fs.KillClone(), "boot-2")), TailLost, false)
	})
}

func TestFailedStartKeepsTheTornMark(t *testing.T) {
	for nth := 1; ; nth++ {
		fs := flushedAndKilled(t, func(*Dir) {})
		operations := 0
		failing := vfs.NewFaulty(fs, func(op vfs.Op) error {
			if op.Kind.Changes() {
				operations++
			}
			if operations >= nth {
				return syscall.EIO
			}
			return nil
		})
		_, _ = Open(bootAs(failing, "boot-2"))
		expectState(t, open(t, bootAs(fs.KillClone(), "boot-2")), 0, true)
		if operations < nth {
			return
		}
	}
}

// Releases before 0.7.0 take only a 1 in byte 56 of node.meta for a graceful shutdown, and read only the first byte of a group's flags.
// They therefore assume a power failure, which is safe.
func TestOlderReleasesSuspectAFlushedNode(t *testing.T) {
	fs := flushedAndKilled(t, func(*Dir) {})
	meta, err := vfs.ReadFile(fs, filepath.Join(testPath, MetaName), nodeMetaLen)
	if err != nil || meta[7] != 1 || meta[56] != 2 {
		t.Errorf("node.meta is %x (%v), want format version 1 and state 2", meta, err)
	}
	table := suspectTable{torn: map[group.ID]bool{4: true}}
	record := hex.EncodeToString(table.encode()[suspectsHeader:][:suspectsRecord])
	if record != "0400000000000000"+"0101000000000000" {
		t.Errorf("a torn group has the record %s", record)
	}
}
