package segment

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// markedLog begins with a gap and ends with a marker. Its gaps are consecutive, and cover more offsets than one segment can.
func markedLog(t *testing.T) (e *env, entries []record.Entry) {
	e = newEnv(t, Options{Cache: NewCache(0), SameBoot: true})
	producer, keys := txn.Producer{ID: 7, Epoch: 2}, recordtest.Keys(t, 'a')
	put := func(data []byte) {
		keys.Encrypt(data)
		entries = append(entries, record.Entry{Index: e.l.LastIndex() + 1, Term: 1, Data: data})
		e.put(entries[len(entries)-1])
	}
	for i := range uint64(3) {
		number := txn.Number(16 * (i + 1))
		put(recordtest.Gap(e.l.NextOffset(), 1000, 1_000_000))
		put(recordtest.Gap(e.l.NextOffset(), 1000, uint32(max(1, i%2*record.MaxGap))))
		put(recordtest.Transactional(recordtest.Batch(e.l.NextOffset(), 1000, []byte("x")), producer, number, uint32(i)))
		put(recordtest.Marker(e.l.NextOffset(), 1000, producer, number, i == 1))
	}
	return e, entries
}

func TestRecoversMarkersAndGaps(t *testing.T) {
	e, want := markedLog(t)
	next := e.l.NextOffset()
	for _, verified := range []uint64{0, e.l.LastIndex()} {
		e.reopen(verified)
		got, err := allEntries(e.l, 1<<20)
		if err = errors.Join(err, sameEntries(got, want)); err != nil || e.l.NextOffset() != next || len(e.l.Segments()) != 2 {
			t.Errorf("verified %d: next offset %d of %d, %d segments, %v", verified, e.l.NextOffset(), next, len(e.l.Segments()), err)
		}
	}
}

// A marker that a crash has cut short is dropped, and takes no offset.
func TestTornMarker(t *testing.T) {
	e, want := markedLog(t)
	last := e.l.Segments()[1]
	for _, missing := range []int64{1, 100, 255} {
		fs, o := e.fs.KillClone(), e.o
		f, err := fs.OpenFile(last.File, os.O_RDWR)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(f.Truncate(last.FileBytes-missing), f.Close()); err != nil {
			t.Fatal(err)
		}
		o.Handles, o.Cache = nil, nil
		l, _, err := List(fs, testDir).Open(o, 0)
		if err != nil {
			t.Fatal(err)
		}
		got, err := allEntries(l, 1<<20)
		if err = errors.Join(err, sameEntries(got, want[:len(want)-1]), l.Close()); err != nil || l.NextOffset() != last.NextOffset-1 {
			t.Errorf("%d bytes missing: next offset %d, %v", missing, l.NextOffset(), err)
		}
	}
}

func TestRepairsMarkersAndGaps(t *testing.T) {
	e, want := markedLog(t)
	e.reopen(0)
	repair := func(name string, corrupt func(fs *vfs.Mem)) {
		fs, o := e.fs.KillClone(), e.o
		corrupt(fs)
		o.Handles, o.Cache, o.SkipCorrupt = nil, nil, true
		l, _, err := List(fs, testDir).Open(o, e.l.LastIndex())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		found := repairFrom(t, l, fs, e.fs)
		got, err := allEntries(l, 1<<20)
		if err = errors.Join(err, sameEntries(got, want), l.Close()); err != nil || len(found) != 1 || l.NextOffset() != e.l.NextOffset() {
			t.Fatalf("%s: found %+v, next offset %d, %v", name, found, l.NextOffset(), err)
		}
	}
	for _, s := range e.l.Segments() {
		start := int64(record.SegmentHeaderSize)
		for _, entry := range want[s.FirstIndex-1 : min(int(s.LastIndex), len(want)-1)] { // nothing follows the last to say what it was
			if record.IsMarker(entry.Data) {
				for _, at := range []int64{8, 48, 52, 56, 84, 96, 168, 255} {
					repair(fmt.Sprint("entry ", entry.Index, ", byte ", at), func(fs *vfs.Mem) { fs.Corrupt(s.File, start+at, 4) })
				}
				repair(fmt.Sprint("all of entry ", entry.Index), func(fs *vfs.Mem) {
					for at := range int64(record.HeaderSize) {
						fs.Corrupt(s.File, start+at, 0x55)
					}
				})
			}
			start += int64(len(entry.Data))
		}
	}
}

func TestDumpShowsTransactions(t *testing.T) {
	e, _ := markedLog(t)
	text := dumpText(t, e.fs, testDir)
	for _, want := range []string{
		"flags=8 record-kind=5 marker=gap", "flags=1 producer=7 epoch=2 sequence=1 transaction=32 encrypted",
		"producer=7 epoch=2 sequence=0 transaction=32 marker=commit chain", "transaction=48 marker=abort chain",
	} {
		if !strings.Contains(text, want) || strings.Contains(text, "DAMAGE") {
			t.Errorf("no %s in\n%s", want, text)
		}
	}
}
