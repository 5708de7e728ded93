package segment

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// A corrupt range hides the last batch and control records, so the active segment seems full and its end offset too low. Opening it
// must not start the next segment, which would keep the wrong offset after the repair.
func TestCorruptActiveSegmentIsNotSealed(t *testing.T) {
	t.Parallel()
	e := newEnv(t, Options{SegmentBytes: 2000})
	rng := rand.New(rand.NewPCG(1, 1))
	e.append(rng, 1, 1, 1, 100)
	from := e.l.active().end.Pos
	e.append(rng, 1, 1, 2, 100)
	e.put(record.Entry{Index: 3, Term: 1, Data: record.AppendControl(nil, record.KindCommands, make([]byte, 3000))})
	to := e.l.active().end.Pos
	e.put(record.Entry{Index: 4, Term: 1})
	file, want := e.l.Segments()[0].File, e.l.NextOffset()
	if err := errors.Join(e.l.Sync(), e.l.Close()); err != nil {
		t.Fatal(err)
	}
	fs, o := e.fs.KillClone(), e.o
	overwrite(t, fs, file, from, make([]byte, to-from))

	o.Handles, o.Cache, o.SameBoot, o.SkipCorrupt, o.AwaitsRepair = nil, nil, true, true, true
	l, _, err := List(fs, testDir).Open(o, 0)
	if err != nil {
		t.Fatal(err)
	}
	if len(repairFrom(t, l, fs, e.fs)) == 0 {
		t.Fatal("nothing was corrupt")
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	o.SkipCorrupt, o.AwaitsRepair = false, false
	if l, _, err = List(fs, testDir).Open(o, 0); err != nil {
		t.Fatal(err)
	}
	if l.NextOffset() != want || len(l.Segments()) != 1 {
		t.Errorf("after the repair: next offset %d in %d segments, want %d in one", l.NextOffset(), len(l.Segments()), want)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}
