package segment

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"
)

// packedOf returns a packed record with the position of an Iggy batch. The log never reads a Kafka batch beyond its header, so the
// batch's frames stand in for the records, and unpackFrames gets the batch back.
func packedOf(batch []byte) []byte {
	kafka := make([]byte, 61)
	kafka[16] = 2
	be.PutUint64(kafka[27:], 1700)
	be.PutUint64(kafka[43:], 77)
	be.PutUint16(kafka[51:], 3)
	be.PutUint32(kafka[53:], 9)
	be.PutUint32(kafka[57:], MessageCount(batch))
	record := slices.Concat(bytes.Repeat([]byte{0xAA}, 256), kafka, batch[256:])
	digest := Pack(record, Summary{1800, uint32(len(batch))})
	StampPacked(record, digest, Position{Partition: 3, Offset: BaseOffset(batch), Timestamp: BaseTimestamp(batch), Term: 6}, 9)
	return record
}

func unpackFrames(record []byte) ([]byte, error) {
	b := slices.Concat(record[:52], make([]byte, 204), record[256+61:])
	le.PutUint64(b[32:], uint64(len(b)))
	le.PutUint64(b[40:], checksumOf(b))
	return b, nil
}

// The expected bytes follow docs/storage-format.md.
func TestPackedLayout(t *testing.T) {
	batch := makeBatch(5, 1000, []byte("hello"), []byte("world"))
	got := packedOf(batch)
	want := make([]byte, 256)
	for at, v := range map[int]uint64{0: 3, 8: 5, 16: 1000, 24: 1_700_000, 32: uint64(len(got)), 56: 77, 160: 1800} {
		le.PutUint64(want[at:], v)
	}
	for at, v := range map[int]uint32{48: 2, 52: 2 | 1<<16, 64: 3 | 1<<16, 68: 9, 80: 9, 176: uint32(len(batch))} {
		le.PutUint32(want[at:], v)
	}
	le.PutUint64(want[40:], xxh3.Hash(le.AppendUint64(slices.Concat(want[:40], want[48:52], got[256:277]), xxh3.Hash(got[277:]))))
	if !bytes.Equal(got[:256], want) {
		t.Errorf("header\n%x, want\n%x", got[:256], want)
	}
	if offset, epoch := be.Uint64(got[256:]), be.Uint32(got[256+12:]); offset != 5 || epoch != 6 {
		t.Errorf("the Kafka batch has offset %d and leader epoch %d", offset, epoch)
	}
	be.PutUint64(got[256+43:], math.MaxUint64)
	Pack(got, Summary{})
	if s, _, ok := SequenceOf(got); ok {
		t.Errorf("producer id -1 became %+v", s)
	}
}

func TestEncryptionAuthenticatesNewFields(t *testing.T) {
	k := testKeys(t, 'a')
	sequenced := makeBatch(5, 1000, []byte("hello"))
	PutSequence(sequenced, Sequence{Producer: 0x0102, Epoch: 3, First: 4})
	if want := []byte{2, 1, 0, 0, 0, 0, 0, 0, 3, 0, 1, 0, 4, 0, 0, 0}; !bytes.Equal(sequenced[184:200], want) {
		t.Errorf("producer fields %x", sequenced[184:200])
	}
	for name, plain := range map[string][]byte{"producer fields": sequenced, "packed": packedOf(sequenced)} {
		sealed := bytes.Clone(plain)
		if k.Encrypt(sealed); bytes.Contains(sealed, []byte("hello")) {
			t.Errorf("%s: not encrypted", name)
		}
		for at := range 248 {
			b := bytes.Clone(sealed)
			b[at] ^= 4
			if authenticated := at < 54 || at >= 56 && at < 88 || at >= 160; authenticated && k.Decrypt(b) == nil {
				t.Errorf("%s: byte %d is not authenticated", name, at)
			}
		}
		stripped := bytes.Clone(sealed)
		if clear(stripped[160:248]); k.Decrypt(stripped) == nil {
			t.Errorf("%s: decrypts without its fields", name)
		}
		if err := k.Decrypt(sealed); err != nil || !bytes.Equal(sealed, plain) {
			t.Errorf("%s: not restored: %v", name, err)
		}
	}
}

// mixedLog has 12 batches of 4 messages in several segments; two of three are packed, and the term rises with each.
func mixedLog(t *testing.T, keys *Keys, cache int64) (e *env, records [][]byte, messages []message) {
	e = newEnv(t, Options{SegmentBytes: 2500, Keys: keys, Cache: NewCache(cache), SameBoot: true})
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range uint64(12) {
		data := batchOf(rng, 4*i, 1000+10*i, 4, 60)
		messages = append(messages, messagesOf(data)...)
		if i%3 != 0 {
			data = packedOf(data)
		} else {
			PutSequence(data, Sequence{Producer: 1, First: uint32(i)})
		}
		records = append(records, bytes.Clone(data))
		keys.Encrypt(data)
		e.put(Entry{Index: i + 1, Term: i + 1, Data: data})
	}
	if cache == 0 {
		e.reopen(0)
	}
	return e, records, messages
}

func eachMixedLog(t *testing.T, test func(t *testing.T, e *env, records [][]byte, messages []message)) {
	for _, keys := range []*Keys{nil, testKeys(t, 'a')} {
		for _, cache := range []int64{0, 1 << 20} {
			t.Run(fmt.Sprintf("encrypted=%v,cache=%d", keys != nil, cache), func(t *testing.T) {
				e, records, messages := mixedLog(t, keys, cache)
				test(t, e, records, messages)
			})
		}
	}
}

func TestReadUnpacks(t *testing.T) {
	eachMixedLog(t, func(t *testing.T, e *env, _ [][]byte, messages []message) {
		unpacked := 0
		b := ReadBuffer{Unpacker: NewUnpacker(1<<20, func(r []byte) ([]byte, error) { unpacked++; return unpackFrames(r) })}
		for from := range 44 {
			for _, count := range []int{1, 4, 7, 100} {
				if err := e.l.Read(&b, uint64(from), uint32(count), 1<<20, 44); err != nil {
					t.Fatal(err)
				}
				got, err := parseRead(&b)
				if err = errors.Join(err, sameMessages(got, messages[from:min(from+count, 44)])); err != nil {
					t.Fatalf("%d from offset %d: %v", count, from, err)
				}
				b.Release()
			}
		}
		if unpacked != 7 {
			t.Errorf("7 packed records were unpacked %d times", unpacked)
		}
		b.Unpacker = NewUnpacker(1000, unpackFrames)
		for from := uint64(0); from < 48; b.Release() {
			if err := e.l.Read(&b, from, 100, 450, 48); err != nil || b.First != from || b.Bytes > 450 || b.Unpacker.Bytes() > 1000 {
				t.Fatalf("offset %d: %v, %d bytes from %d, cache of %d", from, err, b.Bytes, b.First, b.Unpacker.Bytes())
			}
			from = b.Last + 1
		}
		b.Unpacker, b.MaxBatch = NewUnpacker(1000, unpackFrames), 300
		if err := e.l.Read(&b, 4, 1, 1<<20, 48); !errors.As(err, new(*LargeError)) {
			t.Errorf("a record above MaxBatch: %v", err)
		}
		if offset, ok, err := e.l.OffsetAtTime(1041); offset != 20 || !ok || err != nil {
			t.Errorf("offset by time: %d, %v, %v", offset, ok, err)
		}
	})
}

func TestReadStoredRecords(t *testing.T) {
	eachMixedLog(t, func(t *testing.T, e *env, records [][]byte, _ []message) {
		b := ReadBuffer{Form: AsStored}
		for from := range 44 {
			for maxBytes, want := range map[int][][]byte{1: records[from/4:][:1], 1 << 20: records[from/4 : 11]} {
				if err := e.l.Read(&b, uint64(from), math.MaxUint32, maxBytes, 44); err != nil || len(b.Stored()) != len(want) {
					t.Fatalf("offset %d, %d bytes: %d records, %v", from, maxBytes, len(b.Stored()), err)
				}
				for i, r := range b.Stored() {
					if !bytes.Equal(r.Data[:88], want[i][:88]) || !bytes.Equal(r.Data[256:], want[i][256:]) || r.Term != uint64(from/4+i+1) {
						t.Fatalf("offset %d: record %d of term %d differs", from, i, r.Term)
					}
				}
				if b.First != uint64(from/4*4) || b.Count != uint32(4*len(want)) {
					t.Fatalf("offset %d: %d messages from %d", from, b.Count, b.First)
				}
				b.Release()
			}
		}
	})
}

func TestExportKeepsPackedRecords(t *testing.T) {
	eachMixedLog(t, func(t *testing.T, e *env, records [][]byte, _ []message) {
		b := ReadBuffer{Form: AsExport, WholeBatches: true}
		defer b.Release()
		for _, r := range records {
			if IsPacked(r) {
				clear(r[56:88])
			} else {
				clear(r[52:256])
			}
		}
		err := e.l.Read(&b, 6, math.MaxUint32, 1<<20, 48)
		if err != nil || !bytes.Equal(bytes.Join(b.Records(), nil), bytes.Join(records[1:], nil)) {
			t.Errorf("%d messages from offset %d differ: %v", b.Count, b.First, err)
		}
	})
}

// A bit flipped anywhere in a packed record is detected by every form of read, and repaired from another replica.
func TestCorruptPackedRecord(t *testing.T) {
	for _, keys := range []*Keys{nil, testKeys(t, 'a')} {
		e, records, _ := mixedLog(t, keys, 0)
		file, start := e.l.Segments()[0].File, int64(64+len(records[0]))
		for at := int64(0); at < int64(len(records[1])); at += int64(3 * every(3)) {
			fs, o := e.fs.KillClone(), e.o
			fs.Corrupt(file, start+at, 1<<(at%8))
			o.Handles, o.Cache, o.PassDamage = nil, nil, true
			l, _, err := List(fs, testDir).Open(o, 12)
			if err != nil {
				t.Fatalf("byte %d: %v", at, err)
			}
			read := func(form Form) error {
				b := ReadBuffer{Form: form, Unpacker: NewUnpacker(1<<20, unpackFrames)}
				defer b.Release()
				return l.Read(&b, 5, 1, 1<<20, 48)
			}
			for _, form := range []Form{AsMessages, AsExport, AsStored} {
				if err := read(form); !errors.As(err, new(*DamageError)) {
					t.Fatalf("byte %d, form %d: %v", at, form, err)
				}
			}
			if found := repairFrom(t, l, fs, e.fs); len(found) != 1 || found[0].Offset != 4 || found[0].NextOffset != 8 {
				t.Fatalf("byte %d: found %+v", at, found)
			}
			if err := errors.Join(read(AsMessages), read(AsStored), l.Close()); err != nil {
				t.Fatalf("byte %d, after the repair: %v", at, err)
			}
		}
	}
}

func TestDumpShowsKindAndProducer(t *testing.T) {
	e, _, _ := mixedLog(t, nil, 0)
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
	newer := Entry{Index: 1, Term: 1, Data: makeBatch(0, 5, []byte("x"))}
	newer.Data[52], newer.Data[256] = 5, ^newer.Data[256]
	e.put(newer)
	e.reopen(0)
	got, err := allEntries(e.l, 1<<20)
	if err = errors.Join(err, sameEntries(got, []Entry{newer})); err != nil {
		t.Error(err)
	}
}
