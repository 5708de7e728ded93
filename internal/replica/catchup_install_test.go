package replica

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// installTest is a group on a node of its own, whose files a copy replaces.
type installTest struct {
	name         string
	segmentBytes int64
	reused       int    // segments that stay
	crashes      uint64 // at each step

	both, older, newer []uint64 // values in both logs, and only in one of them
	pads               [3]int
}

func (tt *installTest) config(m *listMachine) GroupConfig {
	gc := groupConfig(5, m)
	gc.Persisted = true
	withData(tt.segmentBytes, 1000)(&gc)
	return gc
}

// grow has a node write values to the log, and stop.
func (tt *installTest) grow(t *testing.T, fs *vfs.Mem, values []uint64, pad int) {
	t.Helper()
	h := openHost(t, testConfig(fs))
	g := startGroup(t, h, tt.config(&listMachine{t: t}))
	for _, v := range values {
		c := newCommand(v)
		c.pad = pad
		if err := g.Submit(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		if err := c.wait(t); err != nil {
			t.Fatal(err)
		}
	}
	closeHost(t, h)
}

// manifestOf describes the log that a node has left, with the body of its checkpoint.
func (tt *installTest) manifest(t *testing.T, fs vfs.FS, dir string) (*snapshot.Manifest, []byte) {
	t.Helper()
	index, body, err := segment.List(fs, dir).LoadCheckpoint(5)
	if err != nil {
		t.Fatal(err)
	}
	log, _, err := segment.List(fs, dir).Open(segment.Options{Group: 5, SegmentBytes: tt.segmentBytes, SameBoot: true}, index)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	log.Applied(index)
	pieces, err := log.SnapshotFiles(index)
	if err != nil {
		t.Fatal(err)
	}
	return &snapshot.Manifest{
		Group: 5, Index: index, Term: 1, CheckpointBytes: int64(len(body)), CheckpointSum: xxh3.Hash(body), Pieces: pieces,
	}, body
}

// TestInstallCrashes ends a node before each change that it makes on the disk while a copy takes the place of its files, as a
// killed process and as a lost power. The next start finds the old log or the new one, and all of it.
func TestInstallCrashes(t *testing.T) {
	testrace.SkipSequential(t)
	for _, tt := range []installTest{
		{"many segments", 4 << 10, 8, 5, upTo(60), upTo(90)[60:], upTo(180)[100:], [3]int{300, 300, 500}},
		{"a longer segment", 1 << 20, 0, 20, upTo(20), upTo(60)[20:], upTo(103)[100:], [3]int{9000, 9000, 100}},
	} {
		runInVirtualTime(t, tt.name, tt.run)
	}
}

func (tt *installTest) run(t *testing.T) {
	before := vfs.NewMem(1)
	tt.grow(t, before, tt.both, tt.pads[0])
	other := before.KillClone()
	tt.grow(t, before, tt.older, tt.pads[1])
	tt.grow(t, other, tt.newer, tt.pads[2])
	older, newer := slices.Concat(tt.both, tt.older), slices.Concat(tt.both, tt.newer)

	dir := tt.config(&listMachine{t: t}).Dir
	man, body := tt.manifest(t, other, dir)
	// stage leaves what a complete copy consists of.
	stage := func(fs vfs.FS, d snapshot.Dir) (reused int) {
		if err := segment.WriteCheckpoint(fs, d.Staging(man.Index), 5, man.Index, body); err != nil {
			t.Fatal(err)
		}
		for _, p := range man.Pieces {
			if segment.VerifySnapshotFile(fs, dir, 5, p, nil) == nil {
				reused++
				continue
			}
			b, err := vfs.ReadFile(other, filepath.Join(dir, p.Name()), 1<<20)
			if err == nil {
				err = fs.MkdirAll(filepath.Join(d.Staging(man.Index), p.Dir()))
			}
			if err == nil {
				err = vfs.ReplaceFile(fs, filepath.Join(d.Staging(man.Index), p.Name()), b[:p.Length])
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := d.Seal(man); err != nil {
			t.Fatal(err)
		}
		return reused
	}
	committed := false
	for step := 0; ; step++ {
		fs := newStepFS(before.KillClone(), dir, math.MaxInt)
		h := openHost(t, testConfig(fs))
		g, _, err := h.recover(tt.config(&listMachine{t: t}))
		if err != nil {
			t.Fatal(err)
		}
		if reused := stage(fs, g.files.dir()); reused != tt.reused {
			t.Fatalf("%d of %d segments stay, want %d", reused, len(man.Pieces), tt.reused)
		}
		fs.left = step
		l, _, err := g.files.openAfter([]func() error{
			func() error { return g.files.closeReplaced(g.log) },
			func() error { return g.files.dir().Commit(man.Index) },
		})
		if err != nil {
			t.Fatal(err)
		}
		_ = l.log.Close()
		closeHost(t, h)
		if fs.frozen == nil {
			t.Logf("%d steps", step)
			break
		}
		flushed := committed // by the step before
		for seed := range tt.crashes {
			left, boot := fs.frozen.KillClone(), testBoot
			if seed > 0 {
				left, boot = fs.frozen.CrashClone(uint64(step)*tt.crashes+seed), "boot-2"
			}
			cfg := testConfig(left)
			cfg.BootID = boot
			h := openHost(t, cfg)
			m := &listMachine{t: t}
			g := startGroup(t, h, tt.config(m))
			found := m.list()
			at := fmt.Sprintf("step %d (%s), crash %d", step, fs.what, seed)
			switch {
			case slices.Equal(found, newer):
				committed = committed || seed == 0
			case flushed || !slices.Equal(found, older):
				t.Errorf("%s: %d values: %v", at, len(found), found)
			}
			if left := leftovers(t, &member{fs: left, g: g}); len(left) > 0 {
				t.Errorf("%s: left over: %v", at, left)
			}
			closeHost(t, h)
		}
	}
	if !committed {
		t.Error("the copy never took the place of the files")
	}
}

// TestInstallOfEarlierRelease starts on what an earlier release leaves when it dies while it puts a copy in place.
func TestInstallOfEarlierRelease(t *testing.T) {
	for _, name := range []string{"install", "installed"} {
		runInVirtualTime(t, name, func(t *testing.T) {
			d, f, victim := filledCluster(t, 100, 500)
			d.kill(victim)
			dir := victim.g.cfg.Dir
			if err := victim.fs.MkdirAll(filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
			if err := victim.fs.Rename(filepath.Join(dir, "0"), filepath.Join(dir, name, "0")); err != nil {
				t.Fatal(err)
			}
			d.boot(victim)
			f.send(5, 10)
			d.waitEqual(upTo(f.next))
			waitFor(t, "the end of the suspicion", func() bool { return !victim.g.Suspect() })
			if _, err := victim.fs.Stat(filepath.Join(dir, name)); !vfs.IsNotExist(err) {
				t.Errorf("%s is still there: %v", name, err)
			}
		})
	}
}
