package replica

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

// TestStartsAfterPowerLoss: the machine went down, and the next start ends early, before it has stored what that means or before
// it has opened the logs. The one after it, under the same kernel, knows what happened: it finds holes in what was not flushed,
// and takes them for no damage.
func TestStartsAfterPowerLoss(t *testing.T) { inVirtualTime(t, testStartsAfterPowerLoss) }

func testStartsAfterPowerLoss(t *testing.T) {
	mem := vfs.NewMem(1)
	h := openHost(t, testConfig(mem))
	gc := groupConfig(5, &listMachine{t: t})
	gc.SegmentBytes = 4096
	g := startGroup(t, h, gc)
	for v := range uint64(200) {
		if err := submit(t, g, v+1).wait(t); err != nil {
			t.Fatal(err)
		}
	}
	for seed := range uint64(20) {
		for _, stored := range []bool{false, true} {
			left := mem.CrashClone(seed)
			cfg := testConfig(vfs.NewFaulty(left, func(op vfs.Op) error {
				if !stored && op.Kind == vfs.OpCreate && strings.Contains(op.Name, "suspects.meta") {
					return syscall.ENOSPC
				}
				return nil
			}))
			cfg.BootID = "boot-2"
			early, err := Open(t.Context(), cfg)
			if (err == nil) != stored {
				t.Fatalf("first start: %v", err)
			}
			cfg.FS = left.KillClone()
			if early != nil {
				closeHost(t, early)
			}
			again := openHost(t, cfg)
			if again.Identity().Unclean == stored || !again.Suspect() {
				t.Errorf("stored %v: unclean %v, suspect %v", stored, again.Identity().Unclean, again.Suspect())
			}
			gc.Machine = &listMachine{t: t}
			if _, err := again.StartGroup(t.Context(), gc); err != nil {
				t.Errorf("stored %v, seed %d: %v", stored, seed, err)
			}
			closeHost(t, again)
		}
	}
}

// TestSuspicionIsDismissedOnFullDisk: nothing repeats a dismissal, so it must take effect even if it cannot be stored.
func TestSuspicionIsDismissedOnFullDisk(t *testing.T) {
	var refused atomic.Bool
	h := openHost(t, testConfig(vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate && strings.Contains(op.Name, "suspects.meta") && !refused.Swap(true) {
			return syscall.ENOSPC
		}
		return nil
	})))
	h.dir.Suspects.Add(5, nodedir.TailLost)
	h.dir.Suspects.Add(6, nodedir.TailLost) // or there is nothing to write
	g := startGroup(t, h, groupConfig(5, &listMachine{t: t}))
	waitFor(t, "the write of the table", refused.Load)
	closeHost(t, h) // waits for the outcome
	if g.Suspect() {
		t.Error("the sole replica is still suspect")
	}
}

// inLog tells the files of groups' logs from the node's own.
func inLog(op vfs.Op) bool { return strings.HasPrefix(op.Name, "/data/groups/") }

// logFails is a disk on which one kind of operation on the logs fails while it is broken.
func logFails(kind vfs.OpKind, broken *atomic.Bool) vfs.FS {
	return vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
		if broken.Load() && op.Kind == kind && inLog(op) {
			return &os.PathError{Op: "disk", Path: op.Name, Err: syscall.EIO}
		}
		return nil
	})
}

func TestFlushErrorFencesOnlyItsGroup(t *testing.T) {
	onEitherClock(t, testFlushErrorFencesOnlyItsGroup)
}

func testFlushErrorFencesOnlyItsGroup(t *testing.T) {
	mem := vfs.NewMem(1)
	var broken atomic.Bool
	fs := vfs.NewFaulty(mem, func(op vfs.Op) error {
		if broken.Load() && op.Kind == vfs.OpSync && strings.HasPrefix(op.Name, "/data/groups/5/") {
			return &os.PathError{Op: "sync", Path: op.Name, Err: syscall.EIO}
		}
		return nil
	})
	cfg := testConfig(fs)
	cfg.Shards = 1
	h := openHost(t, cfg)
	gc, gc2 := groupConfig(5, &listMachine{t: t}), groupConfig(6, &listMachine{t: t})
	gc.Persisted, gc2.Persisted = true, true
	g, other := startGroup(t, h, gc), startGroup(t, h, gc2)
	if err := submit(t, g, 1).wait(t); err != nil {
		t.Fatal(err)
	}
	broken.Store(true)
	c := submit(t, g, 2)
	if err := c.wait(t); !errors.Is(err, ErrOutcomeUnknown) {
		t.Errorf("outcome after a failed flush: %v", err)
	}
	broken.Store(false)
	var fenced *FencedError
	waitFor(t, "the fence", func() bool { return g.Err() != nil })
	if err := g.Submit(t.Context(), newCommand(3)); !errors.As(err, &fenced) || !errors.Is(err, segment.ErrSyncFailed) {
		t.Errorf("submit: %v", err)
	}
	if err := g.ReadBarrier(t.Context()); !errors.As(err, &fenced) {
		t.Errorf("read barrier: %v", err)
	}
	if err := submit(t, other, 1).wait(t); err != nil {
		t.Errorf("the neighbour: %v", err)
	}
	closeHost(t, h)
	// What was acknowledged is there after the machine was restarted too. The rest may not be, however orderly the stop was.
	cfg = testConfig(mem.CrashClone(5))
	cfg.BootID = "the next"
	h = openHost(t, cfg)
	if !h.Identity().Unclean {
		t.Error("after a flush that failed, a new boot finds a clean stop")
	}
	m := &listMachine{t: t}
	gc.Machine = m
	startGroup(t, h, gc)
	if got := m.list(); len(got) < 1 || got[0] != 1 {
		t.Errorf("values %v", got)
	}
}

// TestFlushErrorMetByRaft: a flush fails on another goroutine, and raft reads the log for a peer before the shard hears of that.
func TestFlushErrorMetByRaft(t *testing.T) {
	three := uint64(3) // has nothing yet, so that raft reads what it lacks
	for _, tt := range []struct {
		name string
		meet func(r *rig)
	}{
		{"in a message", func(r *rig) {
			r.step(&raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: &three, Term: ptr(r.g.Status().Term)})
		}},
		{"in a frame of answers for many groups", func(r *rig) {
			r.g.shard.inbox.post(item{ctl: controlFunc(func(*shard) {
				_ = r.g.rn.Step(&raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: &three, Term: ptr(r.g.Status().Term)}) // ends the probe
				(*participant)(r.g).Acknowledged(three)
			})})
			if turns(r.h); r.g.phase.active() {
				r.t.Error("it goes on")
			}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var broken atomic.Bool
			r := newRig(t, logFails(vfs.OpSync, &broken))
			r.lead()
			c := submit(t, r.g, 1)
			turns(r.h)
			broken.Store(true)
			if err := r.g.Log().Sync(); !errors.Is(err, segment.ErrSyncFailed) {
				t.Fatalf("the flush: %v", err)
			}
			st := r.g.Status()
			tt.meet(r)
			if err := r.g.Err(); !errors.Is(err, segment.ErrSyncFailed) || strings.Contains(err.Error(), "invariant") {
				t.Fatalf("fenced: %v", err)
			}
			r.step(&raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: ptr(uint64(2)), Term: &st.Term, Index: &st.LastIndex})
			if err := c.wait(t); !errors.Is(err, ErrOutcomeUnknown) {
				t.Errorf("outcome of what was under way: %v", err)
			}
			if got := r.m.list(); len(got) > 0 {
				t.Errorf("applied: %v", got)
			}
		})
	}
}

// TestReadErrorMetByRaft: the disk fails when raft reads what a peer lacks. The replica waits for a repair, or for the error to end.
func TestReadErrorMetByRaft(t *testing.T) {
	var broken atomic.Bool
	r := newRig(t, logFails(vfs.OpRead, &broken))
	r.lead()
	submit(t, r.g, 1)
	turns(r.h)
	st := r.g.Status()
	r.step(&raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: ptr(uint64(2)), Term: &st.Term, Index: &st.LastIndex})
	r.g.Log().Evict()
	broken.Store(true)
	r.step(&raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: ptr(uint64(3)), Term: &st.Term}) // accepts the probe
	if r.g.damaged == nil || !errors.Is(r.g.damaged.cause, syscall.EIO) || r.g.Err() != nil {
		t.Fatalf("waits for a repair: %t, fenced: %v", r.g.damaged != nil, r.g.Err())
	}
	broken.Store(false)
	r.tick(5)
	if r.g.damaged != nil || r.g.Suspect() || r.g.Status().LastIndex != st.LastIndex {
		t.Errorf("the disk reads again: waits for a repair: %t, suspect: %t, %+v", r.g.damaged != nil, r.g.Suspect(), r.g.Status())
	}
}

func TestWriteErrorFences(t *testing.T) { inVirtualTime(t, testWriteErrorFences) }

func testWriteErrorFences(t *testing.T) {
	var broken atomic.Bool
	fs := logFails(vfs.OpWrite, &broken)
	h := openHost(t, testConfig(fs))
	g := startGroup(t, h, groupConfig(5, &listMachine{t: t}))
	broken.Store(true)
	if err := submit(t, g, 2).wait(t); !errors.Is(err, ErrOutcomeUnknown) {
		t.Errorf("outcome after a failed write: %v", err)
	}
	if err := g.Submit(t.Context(), newCommand(3)); err == nil {
		t.Error("a request was taken after a failed write")
	}
	closeHost(t, h)
}

func TestVoteErrorFences(t *testing.T) { inVirtualTime(t, testVoteErrorFences) }

func testVoteErrorFences(t *testing.T) {
	var broken atomic.Bool
	fs := vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
		if broken.Load() && op.Kind == vfs.OpSync && strings.Contains(op.Name, "votes.log") {
			return &os.PathError{Op: "sync", Path: op.Name, Err: syscall.EIO}
		}
		return nil
	})
	h := openHost(t, testConfig(fs))
	before := startGroup(t, h, groupConfig(4, &listMachine{t: t}))
	broken.Store(true)
	g, err := h.StartGroup(t.Context(), groupConfig(5, &listMachine{t: t}))
	if err != nil {
		t.Fatal(err)
	}
	var fenced *FencedError
	if err := g.WaitReady(t.Context()); !errors.As(err, &fenced) {
		t.Errorf("a group whose vote cannot be stored: %v", err)
	}
	if err := submit(t, before, 1).wait(t); err != nil {
		t.Errorf("a group that leads already: %v", err)
	}
}

// TestFullWhileTriedAgain sends while the log writer repeats a write that found no room, and the disk says that it has room:
// what was admitted then would wait for the disk, too, in place of a refusal.
func TestFullWhileTriedAgain(t *testing.T) { inVirtualTime(t, testFullWhileTriedAgain) }

func testFullWhileTriedAgain(t *testing.T) {
	var full atomic.Bool
	tries := make(chan chan struct{})
	fs := vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
		if !full.Load() || op.Kind != vfs.OpWrite {
			return nil
		}
		goOn := make(chan struct{})
		select {
		case tries <- goOn:
			select {
			case <-goOn:
			case <-t.Context().Done():
			}
		case <-t.Context().Done():
		}
		return &os.PathError{Op: "write", Path: op.Name, Err: syscall.ENOSPC}
	})
	h := openHost(t, testConfig(fs))
	gc := groupConfig(5, &listMachine{t: t})
	gc.Persisted = true
	g := startGroup(t, h, gc)
	if err := submit(t, g, 1).wait(t); err != nil {
		t.Fatal(err)
	}
	full.Store(true)
	stuck := submit(t, g, 2)
	for !g.Status().DiskFull {
		select {
		case goOn := <-tries:
			close(goOn)
		case <-time.After(time.Millisecond): // the group may hear of it after the last try
		}
	}
	again := <-tries
	waitFor(t, "a disk that says it has room", func() bool { return !h.Metrics().DiskFull })
	if err := submit(t, g, 3).wait(t); !errors.Is(err, ErrDiskFull) {
		t.Errorf("request while a write is tried again: %v", err)
	}
	full.Store(false)
	close(again)
	if err := stuck.wait(t); err != nil {
		t.Errorf("the write that waited: %v", err)
	}
}

// countedLines is a log whose lines are counted.
type countedLines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (c *countedLines) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.b.Write(p)
}

func (c *countedLines) with(text string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return bytes.Count(c.b.Bytes(), []byte(text))
}

// TestFullDisk fills the disk in different ways.
func TestFullDisk(t *testing.T) {
	for _, persisted := range []bool{false, true} {
		runInVirtualTime(t, fmt.Sprintf("writes fail, persisted=%v", persisted), func(t *testing.T) {
			mem := vfs.NewMem(1)
			var full atomic.Bool
			var failed atomic.Int64
			fs := vfs.NewFaulty(mem, func(op vfs.Op) error {
				if full.Load() && op.Kind == vfs.OpWrite {
					failed.Add(1)
					return &os.PathError{Op: "write", Path: op.Name, Err: syscall.ENOSPC}
				}
				return nil
			})
			cfg := testConfig(fs)
			var lines countedLines
			cfg.Logger = slog.New(slog.NewTextHandler(&lines, nil))
			h := openHost(t, cfg)
			m := &listMachine{t: t}
			gc := groupConfig(5, m)
			gc.Persisted = persisted
			g := startGroup(t, h, gc)
			if err := submit(t, g, 1).wait(t); err != nil {
				t.Fatal(err)
			}
			full.Store(true)
			// The free space says nothing yet: these reach raft, and wait.
			stuck := []*command{submit(t, g, 2), submit(t, g, 3)}
			waitFor(t, "the full disk", func() bool { return g.Status().DiskFull })
			for range 5 {
				if err := submit(t, g, 99).wait(t); !errors.Is(err, ErrDiskFull) {
					t.Fatalf("request to a full disk: %v", err)
				}
			}
			if st := g.Status(); st.Role != Leader || st.Applied == st.LastIndex {
				t.Errorf("status %+v", st)
			}
			tries := failed.Load()
			waitFor(t, "more tries", func() bool { return failed.Load() > tries+5 })
			if n := lines.with("waiting for free disk space"); n != 1 {
				t.Errorf("%d lines in the log about one write that waits", n)
			}
			full.Store(false)
			acked := []uint64{1}
			for _, c := range stuck {
				switch err := c.wait(t); {
				case err == nil:
					acked = append(acked, c.value)
				case !errors.Is(err, ErrDiskFull):
					t.Errorf("stuck %d: %v", c.value, err)
				}
			}
			if len(acked) < 2 {
				t.Error("no request got stuck: the test tests nothing")
			}
			waitFor(t, "room", func() bool { return submit(t, g, 4).wait(t) == nil })
			want := append(acked, 4)
			if got := m.list(); !slices.Equal(got, want) {
				t.Errorf("values %v, want %v", got, want)
			}
			h2 := openHost(t, testConfig(mem.KillClone()))
			m2 := &listMachine{t: t}
			gc.Machine = m2
			startGroup(t, h2, gc)
			if got := m2.list(); !slices.Equal(got, want) {
				t.Errorf("after a restart %v, want %v", got, want)
			}
		})
	}
	runInVirtualTime(t, "refused before the log", func(t *testing.T) {
		mem := vfs.NewMem(1)
		mem.SetCapacity(1 << 20)
		cfg := testConfig(mem)
		cfg.ReserveBytes = 256 << 10
		h := openHost(t, cfg)
		g := startGroup(t, h, groupConfig(5, &listMachine{t: t}))
		acked := uint64(0)
		for v := uint64(1); ; v++ {
			c := newCommand(v)
			c.pad = 10_000
			if err := g.Submit(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			if err := c.wait(t); err != nil {
				if !errors.Is(err, ErrDiskFull) {
					t.Fatalf("%d: %v", v, err)
				}
				break
			}
			acked = v
		}
		if st := g.Status(); st.DiskFull || st.LastIndex != st.Applied {
			t.Errorf("a write had to wait: %+v", st)
		}
		if free, _, _ := mem.Free("/"); free < 200<<10 || acked < 40 {
			t.Errorf("refused with %d bytes free after %d requests", free, acked)
		}
		mem.SetCapacity(2 << 20)
		waitFor(t, "room", func() bool { return submit(t, g, 1000).wait(t) == nil })
	})
	runInVirtualTime(t, "close while full", func(t *testing.T) {
		var full atomic.Bool
		mem := vfs.NewMem(1)
		fs := vfs.NewFaulty(mem, func(op vfs.Op) error {
			if full.Load() && op.Kind == vfs.OpWrite {
				return &os.PathError{Op: "write", Path: op.Name, Err: syscall.ENOSPC}
			}
			return nil
		})
		h := openHost(t, testConfig(fs))
		g := startGroup(t, h, groupConfig(5, &listMachine{t: t}))
		full.Store(true)
		c := submit(t, g, 2)
		waitFor(t, "the full disk", func() bool { return g.Status().DiskFull })
		closeHost(t, h)
		if err := c.wait(t); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("outcome of a write that was given up: %v", err)
		}
		h2 := openHost(t, testConfig(mem.KillClone()))
		m := &listMachine{t: t}
		startGroup(t, h2, groupConfig(5, m))
		if got := m.list(); len(got) != 0 {
			t.Errorf("values %v", got)
		}
	})
	runInVirtualTime(t, "start while full", func(t *testing.T) {
		var full atomic.Bool
		fs := vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
			if full.Load() && op.Kind == vfs.OpWrite {
				return &os.PathError{Op: "write", Path: op.Name, Err: syscall.ENOSPC}
			}
			return nil
		})
		h := openHost(t, testConfig(fs))
		full.Store(true)
		g, err := h.StartGroup(t.Context(), groupConfig(5, &listMachine{t: t}))
		if err != nil {
			t.Fatal(err)
		}
		waitFor(t, "the full disk", func() bool { return g.Status().DiskFull })
		full.Store(false)
		waitReady(t, g)
	})
}

// ballastFS is a disk that has no room for logs while full is set, which the removal of the ballast ends. seen gets what is
// done to the ballast.
func ballastFS(under vfs.FS, free *atomic.Int64, full *atomic.Bool, seen func(vfs.Op)) *freeFS {
	return &freeFS{free: free, FS: vfs.NewFaulty(under, func(op vfs.Op) error {
		switch {
		case strings.HasSuffix(op.Name, "ballast"):
			if op.Kind == vfs.OpRemove {
				full.Store(false)
			}
			seen(op)
		case op.Kind == vfs.OpWrite && inLog(op) && full.Load():
			return &os.PathError{Op: "write", Path: op.Name, Err: syscall.ENOSPC}
		}
		return nil
	})}
}

func TestBallast(t *testing.T) { inVirtualTime(t, testBallast) }

func testBallast(t *testing.T) {
	mem := vfs.NewMem(1)
	mem.SetCapacity(100 << 20)
	free := atomic.Int64{}
	free.Store(50 << 20)
	var removed, placed atomic.Int32
	var full atomic.Bool
	fs := ballastFS(mem, &free, &full, func(op vfs.Op) {
		switch op.Kind {
		case vfs.OpRemove:
			removed.Add(1)
		case vfs.OpPreallocate:
			placed.Add(1)
		}
	})
	cfg := testConfig(fs)
	cfg.BallastBytes, cfg.ReserveBytes = 8<<20, 1<<20
	h := openHost(t, cfg)
	if placed.Load() != 1 {
		t.Fatalf("the ballast was placed %d times at the start", placed.Load())
	}
	g := startGroup(t, h, groupConfig(5, &listMachine{t: t}))
	free.Store(4 << 20)
	full.Store(true)
	if err := submit(t, g, 1).wait(t); err != nil {
		t.Fatalf("the write that the ballast makes room for: %v", err)
	}
	if removed.Load() != 1 {
		t.Fatalf("the ballast was removed %d times", removed.Load())
	}
	if err := submit(t, g, 2).wait(t); !errors.Is(err, ErrDiskFull) {
		t.Errorf("a request while the ballast is gone: %v", err)
	}
	free.Store(40 << 20)
	waitFor(t, "the ballast", func() bool { return placed.Load() == 2 })
	waitFor(t, "room", func() bool { return submit(t, g, 3).wait(t) == nil })
}

// TestVital: below the reserve only what is vital is admitted, with the ballast's room if need be, and without the ballast
// down to the floor of its class.
func TestVital(t *testing.T) { inVirtualTime(t, testVital) }

func testVital(t *testing.T) {
	free, full := atomic.Int64{}, atomic.Bool{}
	free.Store(50 << 20)
	fs := ballastFS(vfs.NewMem(1), &free, &full, func(vfs.Op) {})
	cfg := testConfig(fs)
	cfg.BallastBytes, cfg.ReserveBytes = 8<<20, 1<<20
	h := openHost(t, cfg)
	g := startGroup(t, h, groupConfig(5, &listMachine{t: t}))
	value := uint64(0)
	vital := func() error {
		value++
		c := newCommand(value)
		c.class = nodedir.Remedy
		if err := g.Submit(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		return c.wait(t)
	}
	ordinary := func() error { value++; return submit(t, g, value).wait(t) }

	free.Store(200 << 10)
	waitFor(t, "a refusal", func() bool { return errors.Is(ordinary(), ErrDiskFull) })
	if err := vital(); err != nil {
		t.Errorf("a vital request with no room but the ballast's: %v", err)
	}
	full.Store(true)
	if err := vital(); err != nil {
		t.Errorf("a vital request whose write finds no room: %v", err)
	}
	if _, err := fs.Stat(filepath.Join(cfg.Dir, "ballast")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the ballast after a write found no room: %v", err)
	}
	free.Store(600 << 10)
	if err := vital(); err != nil {
		t.Errorf("a vital request above its floor: %v", err)
	}
	if err := ordinary(); !errors.Is(err, ErrDiskFull) {
		t.Errorf("an ordinary request below the reserve: %v", err)
	}
	free.Store(200 << 10)
	if err := vital(); !errors.Is(err, ErrDiskFull) {
		t.Errorf("a vital request below its floor: %v", err)
	}
	free.Store(40 << 20)
	waitFor(t, "room", func() bool { return ordinary() == nil })
	if err := vital(); err != nil {
		t.Errorf("a vital request with room: %v", err)
	}
}

// TestVitalsMeetTheBallast: the write that takes the ballast's room does not get those behind it refused.
func TestVitalsMeetTheBallast(t *testing.T) {
	for _, persisted := range []bool{false, true} {
		runInVirtualTime(t, fmt.Sprintf("persisted=%v", persisted), func(t *testing.T) {
			free, full := atomic.Int64{}, atomic.Bool{}
			free.Store(50 << 20)
			fs := ballastFS(vfs.NewMem(1), &free, &full, func(op vfs.Op) {
				if op.Kind == vfs.OpRemove {
					free.Store(8 << 20)
				}
			})
			cfg := testConfig(fs)
			cfg.BallastBytes, cfg.ReserveBytes = 8<<20, 1<<20
			h := openHost(t, cfg)
			gc := groupConfig(5, &listMachine{t: t})
			gc.Persisted = persisted
			g := startGroup(t, h, gc)
			free.Store(900 << 10)
			full.Store(true)
			var all []*command
			for v := range uint64(2000) {
				c := newCommand(v + 1)
				c.class = nodedir.Remedy
				if err := g.Submit(t.Context(), c); err != nil {
					t.Fatal(err)
				}
				all = append(all, c)
			}
			for _, c := range all {
				if err := c.wait(t); err != nil {
					t.Fatalf("request %d: %v", c.value, err)
				}
			}
			if full.Load() {
				t.Error("the ballast was not needed: the test tests nothing")
			}
		})
	}
}

// TestVitalAmongOthers: requests of one turn are told apart, and keep their order.
func TestVitalAmongOthers(t *testing.T) { onEitherClock(t, testVitalAmongOthers) }

func testVitalAmongOthers(t *testing.T) {
	free := atomic.Int64{}
	free.Store(50 << 20)
	cfg := testConfig(&freeFS{FS: vfs.NewMem(1), free: &free})
	cfg.BallastBytes, cfg.ReserveBytes = 8<<20, 1<<20
	h := openHost(t, cfg)
	m := &listMachine{t: t}
	g := startGroup(t, h, groupConfig(5, m))
	free.Store(200 << 10)
	waitFor(t, "a refusal", func() bool { return errors.Is(submit(t, g, 1000).wait(t), ErrDiskFull) })
	var all []*command
	for v := range uint64(300) {
		c := newCommand(v + 1)
		if v%3 == 1 {
			c.class = nodedir.Remedy
		}
		if err := g.Submit(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		all = append(all, c)
	}
	next := uint64(0)
	for _, c := range all {
		err := c.wait(t)
		switch vital := c.class > nodedir.Ordinary; {
		case !vital && !errors.Is(err, ErrDiskFull), vital && err != nil:
			t.Fatalf("request %d, vital %v: %v", c.value, vital, err)
		case vital && c.index < next:
			t.Fatalf("request %d has position %d, behind those of later ones", c.value, c.index)
		case vital:
			next = c.index + 1
		}
	}
}

// freeFS is a file system whose free space is set by hand.
type freeFS struct {
	vfs.FS
	free *atomic.Int64
}

func (f *freeFS) Free(string) (free, total uint64, err error) {
	return uint64(f.free.Load()), 1 << 40, nil
}

// TestCrashes kills the process or the machine at a random operation, again and again, and compares what comes back with
// a model: what was acknowledged is there, in order, and nothing that was never sent is.
func TestCrashes(t *testing.T) {
	for _, tt := range []struct {
		name      string
		persisted bool
		power     bool
	}{
		{"persisted groups, power loss", true, true},
		{"persisted groups, killed", true, false},
		{"replicated groups, killed", false, false},
	} {
		runOnEitherClock(t, tt.name, func(t *testing.T) {
			seed := testseed.Get(t)
			rng := rand.New(rand.NewPCG(seed, 0))
			mem := vfs.NewMem(seed)
			const groups = 3
			acked := make([]map[uint64]bool, groups)
			sent := make([]uint64, groups)
			for i := range acked {
				acked[i] = map[uint64]bool{}
			}
			rounds := 25
			if testing.Short() {
				rounds = 8
			}
			for round := range rounds {
				left := atomic.Int64{}
				left.Store(1 << 40)
				var clone *vfs.Mem
				var mu sync.Mutex
				dead := atomic.Bool{}
				died := make(chan struct{})
				current := mem
				fs := vfs.NewFaulty(current, func(op vfs.Op) error {
					if op.Kind.Changes() && left.Add(-1) == 0 {
						dead.Store(true)
						mu.Lock()
						if tt.power {
							clone = current.CrashClone(rng.Uint64())
						} else {
							clone = current.KillClone()
						}
						mu.Unlock()
						close(died)
					}
					if dead.Load() {
						return &os.PathError{Op: "any", Path: op.Name, Err: syscall.EIO}
					}
					return nil
				})
				cfg := testConfig(fs)
				if tt.power {
					cfg.BootID = fmt.Sprint("boot-", round)
				}
				cfg.CheckpointBytes = 4 << 10
				h, err := Open(t.Context(), cfg)
				if err != nil {
					t.Fatalf("round %d: %v", round, err)
				}
				gs := make([]*Group, groups)
				for i := range gs {
					m := &listMachine{t: t}
					gc := groupConfig(GroupID(10+i), m)
					gc.Persisted = tt.persisted
					gc.SegmentBytes = 8 << 10
					gs[i] = startGroup(t, h, gc)
					got := m.list()
					have := map[uint64]bool{}
					for j, v := range got {
						if v == 0 || v > sent[i] {
							t.Fatalf("round %d, group %d: value %d was never sent", round, i, v)
						}
						if j > 0 && got[j-1] >= v {
							t.Fatalf("round %d, group %d: %d behind %d", round, i, v, got[j-1])
						}
						have[v] = true
					}
					for v := range acked[i] {
						if !have[v] {
							t.Fatalf("round %d, group %d: acknowledged %d is gone (%d values)", round, i, v, len(got))
						}
					}
				}
				left.Store(1 + rng.Int64N(150))
				var wg sync.WaitGroup
				for i, g := range gs {
					wg.Go(func() {
						flying := make(chan struct{}, 20)
						for {
							select {
							case <-died:
								return
							case flying <- struct{}{}:
							}
							mu.Lock()
							sent[i]++
							c := newCommand(sent[i])
							mu.Unlock()
							c.pad = int(c.value % 300)
							c.after = func(c *command) {
								<-flying
								mu.Lock()
								defer mu.Unlock()
								// What finishes beside the death may be in the clone or not.
								if c.err == nil && !dead.Load() {
									acked[i][c.value] = true
								}
							}
							if err := g.Submit(t.Context(), c); err != nil {
								return
							}
						}
					})
				}
				<-died
				wg.Wait()
				closeHost(t, h)
				mu.Lock()
				mem = clone
				mu.Unlock()
			}
		})
	}
}

// TestStartNeedsNoTick starts a group while the clock stands still: a sole voter waits for nobody.
func TestStartNeedsNoTick(t *testing.T) { inVirtualTime(t, testStartNeedsNoTick) }

func testStartNeedsNoTick(t *testing.T) {
	cfg := testConfig(vfs.NewMem(1))
	cfg.Clock = clock.NewManual(1)
	h := openHost(t, cfg)
	g := startGroup(t, h, groupConfig(5, &listMachine{t: t}))
	if err := submit(t, g, 1).wait(t); err != nil {
		t.Fatal(err)
	}
}
