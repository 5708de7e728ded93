package segment

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
)

func unpaced(int) error { return nil }

func TestScrubFindsEveryFlippedByte(t *testing.T) {
	t.Parallel()
	e := newEnv(t, Options{SegmentBytes: 600})
	e.append(rand.New(rand.NewPCG(1, 1)), 1, 3, 1, 50)
	e.l.Checkpointed(3)
	for _, s := range e.l.Segments() {
		for at := int64(0); e.fs.Corrupt(s.File, at, 4); at++ {
			found, err := e.l.Scrub(s.File, unpaced)
			if err != nil || len(found.Corrupt) != 1 || at < found.Corrupt[0].From || at >= found.Corrupt[0].To {
				t.Fatalf("byte %d of %s: %+v, %v", at, s.File, found, err)
			}
			e.fs.Corrupt(s.File, at, 4)
		}
		index := strings.TrimSuffix(s.File, logSuffix) + indexSuffix
		for at := int64(0); s.Sealed && e.fs.Corrupt(index, at, 4); at++ {
			if found, err := e.l.Scrub(s.File, unpaced); err != nil || !found.IndexRebuilt {
				t.Fatalf("byte %d of %s: %+v, %v", at, index, found, err)
			}
		}
		if found, err := e.l.Scrub(s.File, unpaced); err != nil || found.IndexRebuilt || len(found.Corrupt) > 0 {
			t.Fatalf("intact %s: %+v, %v", s.File, found, err)
		}
	}
}

func TestScrubOfAClosedLogProvesNothing(t *testing.T) {
	t.Parallel()
	e := newEnv(t, Options{})
	e.append(rand.New(rand.NewPCG(1, 1)), 1, 3, 1, 50)
	for range 2 {
		if _, err := e.l.Scrub(e.l.Segments()[0].File, func(int) error { return e.l.Close() }); !errors.Is(err, ErrChanged) {
			t.Fatal(err)
		}
	}
}

// No earlier segment states the term before the oldest one, and its first record has a higher one.
func TestHeaderOfTheOldestSegmentIsRebuiltExactly(t *testing.T) {
	t.Parallel()
	e, rng := newEnv(t, Options{SegmentBytes: 1}), rand.New(rand.NewPCG(1, 1))
	e.append(rng, 2, 1, 1, 50)
	e.append(rng, 7, 1, 1, 50)
	file := e.l.Segments()[1].File
	want, err := vfs.ReadFile(e.fs, file, 1<<20)
	if err = errors.Join(err, e.l.Sync(), e.l.Close(), e.fs.Remove(e.l.Segments()[0].File)); err != nil {
		t.Fatal(err)
	}
	for at := range int64(record.SegmentHeaderSize) {
		fs, o := e.fs.KillClone(), e.o
		fs.Corrupt(file, at, 1)
		o.Handles, o.Cache, o.SameBoot, o.SkipCorrupt = nil, nil, true, true
		l, _, err := List(fs, testDir).Open(o, 2)
		if err != nil {
			t.Fatal(err)
		}
		found, err := l.Scrub(file, unpaced)
		if err != nil || len(found.Corrupt) != 1 || !found.Corrupt[0].HeaderOnly() {
			t.Fatalf("byte %d: %+v, %v", at, found, err)
		}
		err = errors.Join(found.Corrupt[0].RewriteHeader(fs), l.Close())
		if got, _ := vfs.ReadFile(fs, file, 1<<20); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("byte %d: the file differs from the original: %v", at, err)
		}
	}
}
