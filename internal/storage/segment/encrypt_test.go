package segment

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// encryptedLog has batches that are not encrypted, and others with two keys, in several segments. plain is what was in them.
func encryptedLog(t *testing.T) (e *env, plain []record.Entry) {
	e = newEnv(t, Options{SegmentBytes: 3000})
	rng := rand.New(rand.NewPCG(8, 8))
	keys := []*record.Keys{nil, recordtest.Keys(t, 'b'), recordtest.Keys(t, 'a')}
	for i := range 15 {
		es := nextBatches(e.l, rng, 1, 1, 3, 200)
		plain = append(plain, record.Entry{Index: es[0].Index, Term: 1, Data: bytes.Clone(es[0].Data)})
		keys[i%3].Encrypt(es[0].Data)
		want := bytes.Clone(es[0].Data)
		e.put(es...)
		if got, err := e.l.Entries(es[0].Index, es[0].Index+1, 1); err != nil || !bytes.Equal(got[0].Data, want) {
			t.Fatalf("entry %d is not what was placed: %v", es[0].Index, err)
		}
	}
	e.l.Committed(e.l.LastIndex())
	e.l.Applied(e.l.LastIndex())
	return e, plain
}

// TestReadEncrypted: readers get what was sent, from memory and from files, with or without a restart; other replicas get what was placed.
func TestReadEncrypted(t *testing.T) {
	e, plain := encryptedLog(t)
	rng := rand.New(rand.NewPCG(1, 8))
	checkReads(t, e.l, plain, rng)
	inMemory, err := allEntries(e.l, 1000)
	if err != nil {
		t.Fatal(err)
	}
	e.l.Evict()
	checkReads(t, e.l, plain, rng)
	e.reopen(0)
	checkReads(t, e.l, plain, rng)
	inFiles, err := allEntries(e.l, 1000)
	if err != nil {
		t.Fatal(err)
	}
	if err := sameEntries(inFiles, inMemory); err != nil {
		t.Error(err)
	}
	if text := dumpText(t, e.fs, testDir); strings.Count(text, " encrypted key=") != 10 || strings.Contains(text, "DAMAGE") {
		t.Errorf("dump:\n%s", text)
	}
	for _, b := range plain {
		if offset, ok, err := offsetAtTime(e.l, record.BaseTimestamp(b.Data)); offset != record.BaseOffset(b.Data) || !ok || err != nil {
			t.Errorf("offset %d at the time of %d, %v", offset, record.BaseOffset(b.Data), err)
		}
	}
}

// TestReadWithoutKey: what comes before is served, and the error names the key. It is no damage, which other replicas would be asked for.
func TestReadWithoutKey(t *testing.T) {
	e, plain := encryptedLog(t)
	for _, evicted := range []bool{false, true} {
		if evicted {
			e.reopen(0)
		}
		buf := consumer{Keys: recordtest.Keys(t, 'b')}
		if err := buf.read(e.l, 0, 100, 1<<20, ^uint64(0)); err != nil || buf.Count != 6 {
			t.Errorf("%d messages, %v", buf.Count, err)
		}
		buf.Release()
		err := buf.read(e.l, record.BaseOffset(plain[2].Data), 100, 1<<20, ^uint64(0))
		var missing *record.DecryptError
		if !errors.As(err, &missing) || !missing.Missing || missing.Key != record.IDOfKey(bytes.Repeat([]byte{'a'}, 32)) {
			t.Errorf("evicted %v: error %v", evicted, err)
		}
		buf.Release()
	}
}

// TestFindKey: also behind damage.
func TestFindKey(t *testing.T) {
	e, plain := encryptedLog(t)
	first := e.l.Segments()[0].File
	e.fs.Corrupt(first, record.SegmentHeaderSize+offBatchLength, 1)
	for fill, want := range map[byte]int{'a': 2, 'b': 1, 'c': -1} {
		file, offset, err := FindKey(e.fs, ".", record.IDOfKey(bytes.Repeat([]byte{fill}, 32)))
		if err != nil || (file != "") != (want >= 0) || want >= 0 && (file != first || offset != record.BaseOffset(plain[want].Data)) {
			t.Errorf("key %c: %s, offset %d, %v", fill, file, offset, err)
		}
	}
}

// TestRepairEncrypted flips a bit in every byte of an encrypted record: nothing wrong is served, and another replica's bytes mend it.
func TestRepairEncrypted(t *testing.T) {
	e, plain := encryptedLog(t)
	if err := errors.Join(e.l.Sync(), e.l.Close()); err != nil {
		t.Fatal(err)
	}
	s := e.l.Segments()[0]
	from := int64(record.SegmentHeaderSize + len(plain[0].Data))
	o := e.o
	o.SameBoot, o.SkipCorrupt = true, true
	for off := from; off < from+int64(len(plain[1].Data)); off += int64(every(7)) {
		fs := e.fs.KillClone()
		fs.Corrupt(s.File, off, 1<<(off%8))
		o.Handles, o.Cache = nil, nil
		l, _, err := List(fs, testDir).Open(o, e.l.LastIndex())
		if err != nil {
			t.Fatalf("byte %d: %v", off-from, err)
		}
		var buf consumer
		var damage *record.CorruptionError
		if err := buf.read(l, record.BaseOffset(plain[1].Data), 1, 1<<20, ^uint64(0)); !errors.As(err, &damage) {
			t.Fatalf("byte %d: read with %v", off-from, err)
		}
		buf.Release()
		if found := repairFrom(t, l, fs, e.fs); len(found) != 1 {
			t.Fatalf("byte %d: %d damages", off-from, len(found))
		}
		checkReads(t, l, plain, rand.New(rand.NewPCG(1, uint64(off))))
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
