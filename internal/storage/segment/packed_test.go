package segment

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// mixedLog has 12 batches of 4 messages in several segments; two of three are packed, and the term rises with each.
func mixedLog(t *testing.T, keys *record.Keys) (e *env, records [][]byte) {
	e = newEnv(t, Options{SegmentBytes: 2500, Cache: NewCache(0), SameBoot: true})
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range uint64(12) {
		data := recordtest.RandomBatch(rng, 4*i, 1000+10*i, 4, 60)
		if i%3 != 0 {
			data = recordtest.Pack(data)
		} else {
			record.PutSequence(data, record.Sequence{Producer: 1, First: uint32(i)})
		}
		records = append(records, bytes.Clone(data))
		keys.Encrypt(data)
		e.put(record.Entry{Index: i + 1, Term: i + 1, Data: data})
	}
	e.reopen(0)
	return e, records
}

// A bit flipped anywhere in a packed record is detected by every form of read, and repaired from another replica.
func TestCorruptPackedRecord(t *testing.T) {
	for _, keys := range []*record.Keys{nil, recordtest.Keys(t, 'a')} {
		e, records := mixedLog(t, keys)
		file, start := e.l.Segments()[0].File, int64(64+len(records[0]))
		for at := int64(0); at < int64(len(records[1])); at += int64(3 * every(3)) {
			fs, o := e.fs.KillClone(), e.o
			fs.Corrupt(file, start+at, 1<<(at%8))
			o.Handles, o.Cache, o.SkipCorrupt = nil, nil, true
			l, _, err := List(fs, testDir).Open(o, 12)
			if err != nil {
				t.Fatalf("byte %d: %v", at, err)
			}
			read := func(form reader.Form) error {
				b := consumer{Query: reader.Query{Form: form}, Cache: reader.NewCache(1<<20, recordtest.Unpack)}
				defer b.Release()
				return b.read(l, 5, 1, 1<<20, 48)
			}
			for _, form := range []reader.Form{reader.AsMessages, reader.AsExport, reader.AsStored} {
				if err := read(form); !errors.As(err, new(*record.CorruptionError)) {
					t.Fatalf("byte %d, form %d: %v", at, form, err)
				}
			}
			if found := repairFrom(t, l, fs, e.fs); len(found) != 1 || found[0].Offset != 4 || found[0].NextOffset != 8 {
				t.Fatalf("byte %d: found %+v", at, found)
			}
			if err := errors.Join(read(reader.AsMessages), read(reader.AsStored), l.Close()); err != nil {
				t.Fatalf("byte %d, after the repair: %v", at, err)
			}
		}
	}
}

func TestDumpShowsKindAndProducer(t *testing.T) {
	e, _ := mixedLog(t, nil)
	text := dumpText(t, e.fs, testDir)
	for _, want := range []string{"record-kind=2 producer=77 epoch=3 sequence=9", "flags=4 producer=1 epoch=0 sequence=3"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %s in\n%s", want, text)
		}
	}
}

// A replica keeps storing and voting after an entry of a newer release.
func TestStoresNewerKind(t *testing.T) {
	e := newEnv(t, Options{})
	newer := record.Entry{Index: 1, Term: 1, Data: recordtest.Batch(0, 5, []byte("x"))}
	newer.Data[52], newer.Data[256] = 7, ^newer.Data[256]
	e.put(newer)
	e.reopen(0)
	got, err := allEntries(e.l, 1<<20)
	if err = errors.Join(err, sameEntries(got, []record.Entry{newer})); err != nil {
		t.Error(err)
	}
}
