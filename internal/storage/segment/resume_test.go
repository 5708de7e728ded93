package segment

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

// foreignSegment is the segment file of another log whose indexes and offsets overlap those of the test's.
func foreignSegment(t *testing.T) []byte {
	e := newEnv(t, Options{})
	e.append(rand.New(rand.NewPCG(7, 7)), 1, 8, 1, 60)
	return fileOf(t, e.fs, e.l.Segments()[0].File)
}

// logWithPayload is a closed log of batches of one message. The third has the given payload and starts at pos.
func logWithPayload(t *testing.T, o Options, content []byte, after int) (e *env, all []record.Entry, pos int64) {
	rng := rand.New(rand.NewPCG(3, 3))
	e = newEnv(t, o)
	all = e.append(rng, 1, 2, 1, 100)
	pos = e.l.active().end.Pos
	all = append(all, record.Entry{Index: 3, Term: 1, Data: recordtest.Batch(2, 25, content)})
	e.put(all[2])
	for range after {
		all = append(all, e.append(rng, 1, 1, 1, 1000)...)
	}
	if err := errors.Join(e.l.Sync(), e.l.Close()); err != nil {
		t.Fatal(err)
	}
	return e, all, pos
}

func overwrite(t *testing.T, fs vfs.FS, name string, pos int64, b []byte) {
	t.Helper()
	f, err := fs.OpenFile(name, os.O_RDWR)
	if err == nil {
		_, err = f.WriteAt(b, pos)
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The header of a batch that contains records is corrupt. Only that batch is lost, nothing of its payload is served, and it is repaired.
func TestEmbeddedRecordsAreNotServed(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	foreign := foreignSegment(t)
	payloads := map[string][]byte{"file": foreign, "truncated file": foreign[:len(foreign)-20], "end of a file": foreign[len(foreign)/2:]}
	layouts := map[string]struct {
		segmentBytes int64
		after        int
	}{"short": {0, 5}, "indexed": {0, 100}, "sealed": {8000, 20}}
	for payloadName, content := range payloads {
		for layoutName, layout := range layouts {
			e, all, pos := logWithPayload(t, Options{SegmentBytes: layout.segmentBytes}, content, layout.after)
			file := e.l.Segments()[0].File
			for _, field := range []int64{-1, offBaseOffset, offBatchLength, offStampKind, offChainBefore, offChainAfter} {
				t.Run(fmt.Sprint(payloadName, "/", layoutName, "/", field), func(t *testing.T) {
					fs, o := e.fs.KillClone(), e.o
					if field < 0 {
						overwrite(t, fs, file, pos, make([]byte, record.HeaderSize+frameHeaderSize))
					} else {
						fs.Corrupt(file, pos+field, 1)
					}
					if dump := dumpText(t, fs, testDir); strings.Count(dump, " index=") != len(all)-1 {
						t.Errorf("dump:\n%s", dump)
					}
					o.Handles, o.SkipCorrupt, o.SameBoot = nil, true, true
					l, _, err := List(fs, testDir).Open(o, uint64(len(all)))
					if err != nil {
						t.Fatal(err)
					}
					if lost := unreadable(t, l, all); !slices.Equal(lost, []uint64{2}) {
						t.Errorf("offsets %v cannot be read, want [2]", lost)
					}
					if got, err := entriesFrom(l, 4, 1); err != nil || sameEntries(got, all[3:]) != nil {
						t.Errorf("the entries after the corrupt one differ: %v", err)
					}
					if found := repairFrom(t, l, fs, e.fs); len(found) != 1 || !bytes.Equal(fileOf(t, fs, file), fileOf(t, e.fs, file)) {
						t.Errorf("not repaired: %+v", found)
					}
				})
			}
		}
	}
}

// Records in the payload of the last batch do not make a torn or corrupt end look like corruption in the middle of the log.
func TestEmbeddedRecordsInTheLastBatch(t *testing.T) {
	t.Parallel()
	e, all, pos := logWithPayload(t, Options{}, foreignSegment(t), 0)
	s, o := e.l.Segments()[0], e.o
	o.SameBoot = true

	torn := e.fs.KillClone()
	if err := errors.Join(truncateDurably(torn, s.File, s.FileBytes-10), torn.Remove(e.l.active().path+indexSuffix)); err != nil {
		t.Fatal(err)
	}
	if last, damage := outcome(t, torn, o, 0, all); last != 2 || damage != nil {
		t.Errorf("torn write: last index %d, %v", last, damage)
	}

	flipped := e.fs.KillClone()
	flipped.Corrupt(s.File, pos+offBaseOffset, 1)
	if _, damage := outcome(t, flipped, o, 0, all); damage == nil || !damage.Last {
		t.Errorf("flipped bit: %+v", damage)
	}
}
