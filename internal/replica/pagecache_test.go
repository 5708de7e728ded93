package replica

import (
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
)

// failOneFlush is a disk on which the next flush of a segment below a directory fails, once armed is set.
func failOneFlush(fs vfs.FS, below string, armed *atomic.Bool) vfs.FS {
	return vfs.NewFaulty(fs, func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.Contains(op.Name, below) && strings.HasSuffix(op.Name, ".log") && armed.CompareAndSwap(true, false) {
			return syscall.EIO
		}
		return nil
	})
}

// TestRestartInTheSameBootAfterFailedFlush: what is acknowledged after the restart survives a reboot, whether the kernel has kept
// the pages that it could not write or has evicted them.
func TestRestartInTheSameBootAfterFailedFlush(t *testing.T) {
	for name, want := range map[string][]uint64{"cached": {1, 2, 3}, "evicted": {1, 3}} {
		runInVirtualTime(t, name, func(t *testing.T) {
			mem := vfs.NewMem(1)
			run := func(cfg Config) (*Host, *Group, *listMachine) {
				m := &listMachine{t: t}
				gc := groupConfig(MetadataGroup, m) // which does not start with a damaged end
				gc.Persisted = true
				h := openHost(t, cfg)
				return h, startGroup(t, h, gc), m
			}
			var armed atomic.Bool
			h, g, _ := run(testConfig(failOneFlush(mem, "/groups/", &armed)))
			if err := submit(t, g, 1).wait(t); err != nil {
				t.Fatal(err)
			}
			file := g.Log().Segments()[0].File
			armed.Store(true)
			if err := submit(t, g, 2).wait(t); !errors.Is(err, ErrOutcomeUnknown) {
				t.Fatalf("outcome of the failed flush: %v", err)
			}
			closeHost(t, h)
			if name == "evicted" {
				f, err := mem.OpenFile(file, os.O_RDONLY)
				if err != nil || f.DropCache(0, 1<<20) != nil {
					t.Fatalf("cannot evict %s: %v", file, err)
				}
			}

			_, g, _ = run(testConfig(mem))
			if err := submit(t, g, 3).wait(t); err != nil {
				t.Fatal(err)
			}
			cfg := testConfig(mem.CrashClone(1))
			cfg.BootID = "the next"
			if _, _, m := run(cfg); !slices.Equal(m.list(), want) {
				t.Errorf("after a reboot: %v, want %v", m.list(), want)
			}
		})
	}
}

// TestCopyAfterFailedFlush: the second try of a copy must not take bytes for stored that only the page cache has.
func TestCopyAfterFailedFlush(t *testing.T) { inVirtualTime(t, testCopyAfterFailedFlush) }

func testCopyAfterFailedFlush(t *testing.T) {
	var armed atomic.Bool
	c, _ := tunedCopyCluster(t, 3, withData(16<<10, 100), func(cfg *Config) { cfg.FS = failOneFlush(cfg.FS, incomingPrefix, &armed) })
	f := &filler{t: t, c: c}
	down := c.others(c.leader())[0]
	c.kill(down)
	for range 10 {
		f.send(20, 1000)
	}
	f.trimmed(2)
	armed.Store(true)
	c.start(down)
	c.waitEqual(upTo(f.next))
	if armed.Load() {
		t.Fatal("no flush of a copy has failed")
	}
	closeHost(t, down.h)
	rebooted := down.fs.CrashClone(1)
	for _, s := range down.g.Log().Segments() {
		cached, err := vfs.ReadFile(down.fs, s.File, 1<<20)
		stored, rerr := vfs.ReadFile(rebooted, s.File, 1<<20)
		if !slices.Equal(cached, stored) {
			t.Errorf("%s differs after a reboot: %v, %v", s.File, err, rerr)
		}
	}
}

// TestCorruptEndOfAPersistedLog: such a log counts as complete after a power loss. With a flipped bit in its end it is not, and the
// replica must not vote before it has the entries again.
func TestCorruptEndOfAPersistedLog(t *testing.T) { inVirtualTime(t, testCorruptEndOfAPersistedLog) }

func testCorruptEndOfAPersistedLog(t *testing.T) {
	d := newDoubtCluster(t, 3, func(gc *GroupConfig) { gc.Persisted = true })
	f := &filler{t: t, c: d.cluster}
	n := d.others(d.leader())[0]
	f.send(5, 10)
	d.waitEqual(upTo(f.next))
	s := n.g.Log().Segments()[0]
	for _, m := range d.nodes {
		d.powerOff(m, 1)
	}
	n.fs.Corrupt(s.File, s.FileBytes/2, 1)
	d.boot(n)
	if got := n.h.dir.Suspects.Of(5); got&nodedir.LogLost == 0 {
		t.Errorf("suspicion %d, and the log ends at %d instead of %d", got, n.g.Log().LastIndex(), s.LastIndex)
	}
	for _, m := range d.others(n) {
		d.boot(m)
	}
	d.waitEqual(upTo(f.next))
}
