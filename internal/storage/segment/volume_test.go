package segment

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
)

// crowdedNode has more logs than files that may be open. The first one is on another volume.
type crowdedNode struct {
	t    *testing.T
	mem  *vfs.Mem
	logs []*Log
	ops  map[vfs.OpKind]int

	vfs.Volume
	meanwhile func() error // when a round has flushed everything
}

const crowdedFiles = 4

func newCrowdedNode(t *testing.T) *crowdedNode {
	n := &crowdedNode{t: t, mem: vfs.NewMem(1), ops: map[vfs.OpKind]int{}}
	fs := vfs.NewFaulty(n.mem, func(op vfs.Op) error { n.ops[op.Kind]++; return nil })
	n.Volume, _ = fs.OpenVolume("node")
	h := NewHandles(crowdedFiles, 1<<20)
	h.UseVolume(n)
	for i := range 30 {
		l, _, err := List(fs, fmt.Sprint("node/", i)).Open(Options{Group: uint64(i), Handles: h}, 0)
		if err != nil {
			t.Fatal(err)
		}
		n.logs = append(n.logs, l)
	}
	return n
}

func (n *crowdedNode) Has(dir string) bool { return dir != "node/0" }

func (n *crowdedNode) Sync() error {
	err := n.Volume.Sync()
	if f := n.meanwhile; f != nil {
		n.meanwhile = nil
		return f()
	}
	return err
}

func (n *crowdedNode) write(logs ...*Log) {
	n.t.Helper()
	for _, l := range logs {
		w, err := l.Append(nextBatches(l, rand.New(rand.NewPCG(1, 1)), 1, 1, 2, 100))
		if err == nil {
			err = w.Do()
		}
		if open := l.o.Handles.Open(); err != nil || open > crowdedFiles+1 {
			n.t.Fatalf("%d files are open, %v", open, err)
		}
	}
}

// flush flushes logs, and looks whether a loss of power leaves them whole.
func (n *crowdedNode) flush(logs ...*Log) {
	n.t.Helper()
	for _, l := range logs {
		if err := l.Sync(); err != nil {
			n.t.Fatal(err)
		}
		for seed := range uint64(8) {
			after, _, err := List(n.mem.CrashClone(seed), l.dir).Open(Options{Group: l.o.Group}, 0)
			if err != nil || after.LastIndex() != l.LastIndex() {
				n.t.Fatalf("%s has lost what was flushed: %v", l.dir, err)
			}
		}
	}
}

func (n *crowdedNode) expect(rounds, files int) {
	n.t.Helper()
	if r, f := n.ops[vfs.OpSyncVolume], n.ops[vfs.OpSync]; r != rounds || f != files {
		n.t.Fatalf("%d rounds and %d flushes of files, want %d and %d", r, f, rounds, files)
	}
}

func TestOneRoundForAllLogs(t *testing.T) {
	n := newCrowdedNode(t)
	n.write(n.logs[1:]...)
	n.expect(0, 0)
	n.flush(n.logs[1:]...)
	n.expect(1, 0)
	// Files that stay open are flushed by themselves again.
	n.write(n.logs[1:3]...)
	n.flush(n.logs[1:3]...)
	n.expect(1, 2)
}

func TestWriteDuringARound(t *testing.T) {
	n := newCrowdedNode(t)
	n.write(n.logs[1:]...)
	n.meanwhile = func() error { n.write(n.logs[2:]...); return nil }
	n.flush(n.logs[1:]...)
	n.expect(2, 0)
}

func TestLogOnAnotherVolume(t *testing.T) {
	n := newCrowdedNode(t)
	n.write(n.logs...)
	n.expect(0, 1) // before its file was closed
	n.write(n.logs[0])
	n.flush(n.logs[1], n.logs[0])
	n.expect(1, 2)
}

// TestRoundFails: the system tells of the failure once, and not whose file it was.
func TestRoundFails(t *testing.T) {
	n := newCrowdedNode(t)
	unused, closed, open := n.logs[1:10], n.logs[10:20], n.logs[20:20+crowdedFiles]
	n.write(closed...)
	n.write(open...)
	n.meanwhile = func() error { return syscall.EIO }
	for _, l := range closed {
		if err := l.Sync(); !errors.Is(err, ErrSyncFailed) {
			t.Errorf("%s: %v", l.dir, err)
		}
	}
	n.flush(open...)
	n.write(unused...)
	n.flush(unused...)
	n.expect(1, len(open)+len(unused))
}

func TestManyFlushesAreOneRound(t *testing.T) {
	n := newCrowdedNode(t)
	open := n.logs[1:3]
	for _, expected := range []int{vfs.ManyFlushes - 1, vfs.ManyFlushes} {
		n.write(open...)
		open[0].o.Handles.ExpectFlushes(expected)
		n.flush(open...)
	}
	n.expect(1, len(open))
}

// manyCheckpoints are enough to share rounds, for directories that exist.
func (n *crowdedNode) manyCheckpoints(index uint64) []Checkpoint {
	cs := make([]Checkpoint, vfs.ManyFlushes)
	for i := range cs {
		cs[i] = Checkpoint{Dir: fmt.Sprint("node/", i), Group: uint64(i), Index: index, Body: fmt.Append(nil, i, index)}
		if err := n.mem.MkdirAll(cs[i].Dir); err != nil {
			n.t.Fatal(err)
		}
	}
	return cs
}

func (n *crowdedNode) checkpoint(cs []Checkpoint) error {
	return n.logs[0].o.Handles.WriteCheckpoints(n.logs[0].fs, cs, 1)
}

// finds looks whether these are the newest checkpoints on a disk.
func (n *crowdedNode) finds(fs vfs.FS, cs []Checkpoint) {
	n.t.Helper()
	for _, c := range cs {
		if index, body, err := List(fs, c.Dir).LoadCheckpoint(c.Group); err != nil || string(body) != string(c.Body) {
			n.t.Fatalf("%s has checkpoint %d, want %d: %v", c.Dir, index, c.Index, err)
		}
	}
}

func TestCheckpointsShareRounds(t *testing.T) {
	n := newCrowdedNode(t)
	for i := 1; i <= checkpointsKept+1; i++ {
		cs := n.manyCheckpoints(uint64(i))
		if err := n.checkpoint(cs); err != nil {
			t.Fatal(err)
		}
		n.expect(2*i, i) // one is on another volume
		n.finds(n.mem.CrashClone(uint64(i)), cs)
	}
	if left := List(n.mem, "node/1").Entries; len(left) != checkpointsKept {
		t.Errorf("%v is left", left)
	}
}

func TestNoCheckpointWithoutItsRound(t *testing.T) {
	n := newCrowdedNode(t)
	old, cs := n.manyCheckpoints(1), n.manyCheckpoints(2)
	if err := n.checkpoint(old); err != nil {
		t.Fatal(err)
	}
	n.meanwhile = func() error { return syscall.EIO }
	if err := n.checkpoint(cs); !errors.Is(err, syscall.EIO) {
		t.Fatalf("after a round that failed: %v", err)
	}
	n.finds(n.mem, old[1:])
	// From then on each is flushed by itself.
	if err := n.checkpoint(cs); err != nil {
		t.Fatal(err)
	}
	n.finds(n.mem.CrashClone(1), cs)
}

func TestCheckpointThatDoesNotFit(t *testing.T) {
	n := newCrowdedNode(t)
	cs := n.manyCheckpoints(1)
	cs[1].Body = make([]byte, 8<<20)
	n.mem.SetCapacity(4 << 20)
	if err := n.checkpoint(cs); !errors.Is(err, ErrDiskFull) {
		t.Fatalf("on a full disk: %v", err)
	}
	n.finds(n.mem.CrashClone(1), cs[2:])
}
