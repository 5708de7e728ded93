package segment

import (
	"errors"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// TestOverlappingFlushesShareFailure: the kernel reports a write error once per descriptor, so of two flushes that overlap one succeeds,
// although the data is lost. That must neither acknowledge an append nor release the journal's copy.
func TestOverlappingFlushesShareFailure(t *testing.T) {
	t.Parallel()
	for name, second := range map[string]func(*journalNode) error{
		"journal removal": func(n *journalNode) error { return n.journal.Close() },
		"append":          func(n *journalNode) error { return n.round(0, maxJournaledBytes, 0)[0] },
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				n := newJournalNode(t, 1, 2)
				n.warmUp()
				file, syncs, resume := n.logs[0].active().pin.f, 0, make(chan struct{})
				n.hook = func(op vfs.Op) error {
					if op.Kind != vfs.OpSync {
						return nil
					}
					switch syncs++; syncs {
					case 1:
						err := file.Datasync()
						<-resume // the first flush has consumed the error, but has not returned yet
						return err
					case 2:
						return syscall.EIO
					}
					return nil
				}
				var flushes sync.WaitGroup
				var errs [2]error
				flushes.Go(func() { errs[0] = n.logs[0].Sync() })
				synctest.Wait()
				flushes.Go(func() { errs[1] = second(n) })
				synctest.Wait()
				close(resume)
				flushes.Wait()
				if !errors.Is(errs[0], ErrSyncFailed) || !errors.Is(errs[1], ErrSyncFailed) {
					t.Errorf("the flushes returned %v, want two failures", errs)
				}
				n.checkPowerCuts("after the failed flush")
			})
		})
	}
}

// TestFlushAfterPartialWrite: a background flush can come between a write to a full disk and its retry. If it counted the bytes that were
// truncated again, the index would call the retried ones durable, and a power cut would look like corruption.
func TestFlushAfterPartialWrite(t *testing.T) {
	t.Parallel()
	mem, rng, full := vfs.NewMem(1), rand.New(rand.NewPCG(1, 1)), false
	fs := vfs.NewFaulty(mem, func(op vfs.Op) error {
		if full && op.Kind == vfs.OpWrite {
			return &vfs.PartialError{N: op.Len - 1, Err: syscall.ENOSPC}
		}
		return nil
	})
	o := Options{Group: testGroup}
	l, _, err := List(fs, testDir).Open(o, 0)
	if err != nil {
		t.Fatal(err)
	}
	putIn(t, l, record.Entry{Index: 1, Term: 1})
	w, err := l.Append(nextBatches(l, rng, 1, 20, 2, 20000))
	if err != nil {
		t.Fatal(err)
	}
	if full = true; !errors.Is(w.Do(), ErrDiskFull) {
		t.Fatalf("the write returned %v", w.Err())
	}
	full = false
	if err := errors.Join(l.Sync(), w.Do(), l.Close()); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(16) {
		if _, _, err := List(mem.CrashClone(seed), testDir).Open(o, 0); err != nil {
			t.Fatalf("power cut %d: %v", seed, err)
		}
	}
}
