package vfs

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testalloc"
)

func TestOpCounterTellsBusyFromStuck(t *testing.T) {
	var c OpCounter
	op := c.Begin(0)
	for i := range uint32(3 * opBuckets) {
		if age := c.Sample(); age != 1 {
			t.Fatalf("sample %d of overlapping short operations: age %d", i, age)
		}
		next := c.Begin(i)
		op.End()
		op = next
	}
	stuck := []RunningOp{op}
	for want := 1; want < 3*opBuckets; want++ {
		if age := c.Sample(); age != want {
			t.Fatalf("age %d, want %d", age, want)
		}
		stuck = append(stuck, c.Begin(0))
	}
	for _, op := range stuck {
		op.End()
	}
	if age := c.Sample(); age != 0 {
		t.Errorf("age %d without operations", age)
	}
}

func TestUncachedReadsAreNotAwaited(t *testing.T) {
	var w *OpWatch
	w = WatchOps(NewFaulty(NewMem(1), func(op Op) error {
		if op.Kind == OpRead && (w.Awaited.Sample() != 0 || w.Other.Sample() != 1) {
			t.Error("a scrub would make a busy disk look slow")
		}
		return nil
	}))
	if err := ReplaceFile(w, "/f", []byte{1}); err != nil {
		t.Fatal(err)
	}
	f, err := w.OpenFile("/f", ReadUncached)
	if err == nil {
		_, err = f.ReadAt(make([]byte, 1), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestOpWatchCountsReadsAsAwaited(t *testing.T) {
	var w *OpWatch
	w = WatchOps(NewFaulty(NewMem(1), func(op Op) error {
		awaited, other := w.Awaited.Sample(), w.Other.Sample()
		if op.Kind != OpClose && op.Kind != OpStat && (awaited+other != 1 || (awaited == 1) != (op.Kind == OpRead)) {
			t.Errorf("%v: awaited %d, other %d", op.Kind, awaited, other)
		}
		return nil
	}))
	if err := ReplaceFile(w, "/a", []byte("x")); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadFile(w, "/a", 1); err != nil {
		t.Fatal(err)
	}
	if n := testalloc.PerRun(t, 10, func() { w.Other.Begin(1).End() }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
