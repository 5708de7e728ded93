package reader

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// mixedLog has 12 batches of 4 messages in several segments; two of three are packed, and the term rises with each.
func mixedLog(keys *record.Keys, cached bool) (e *sliceLog, records [][]byte, messages []recordtest.Message) {
	e = &sliceLog{segmentBytes: 2500, cached: cached}
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range uint64(12) {
		data := recordtest.RandomBatch(rng, 4*i, 1000+10*i, 4, 60)
		messages = append(messages, recordtest.Messages(data)...)
		if i%3 != 0 {
			data = recordtest.Pack(data)
		} else {
			record.PutSequence(data, record.Sequence{Producer: 1, First: uint32(i)})
		}
		records = append(records, bytes.Clone(data))
		keys.Encrypt(data)
		e.append(i+1, data)
	}
	return e, records, messages
}

func eachMixedLog(t *testing.T, test func(t *testing.T, e *sliceLog, records [][]byte, messages []recordtest.Message)) {
	eachHolder(t, func(t *testing.T, keys *record.Keys, cached bool) {
		e, records, messages := mixedLog(keys, cached)
		test(t, e, records, messages)
	})
}

func TestReadUnpacks(t *testing.T) {
	eachMixedLog(t, func(t *testing.T, e *sliceLog, _ [][]byte, messages []recordtest.Message) {
		unpacked := 0
		b := consumer{Cache: NewCache(1<<20, func(r []byte) ([]byte, error) { unpacked++; return recordtest.Unpack(r) })}
		for from := range 44 {
			for _, count := range []int{1, 4, 7, 100} {
				if err := b.read(e, uint64(from), uint32(count), 1<<20, 44); err != nil {
					t.Fatal(err)
				}
				got, err := parseRead(&b)
				if err = errors.Join(err, recordtest.SameMessages(got, messages[from:min(from+count, 44)])); err != nil {
					t.Fatalf("%d from offset %d: %v", count, from, err)
				}
				b.Release()
			}
		}
		if unpacked != 7 {
			t.Errorf("7 packed records were unpacked %d times", unpacked)
		}
		b.Cache = NewCache(1000, recordtest.Unpack)
		for from := uint64(0); from < 48; b.Release() {
			if err := b.read(e, from, 100, 450, 48); err != nil || b.First != from || b.Bytes > 450 || b.Cache.Bytes() > 1000 {
				t.Fatalf("offset %d: %v, %d bytes from %d, cache of %d", from, err, b.Bytes, b.First, b.Cache.Bytes())
			}
			from = b.Last + 1
		}
		b.Cache, b.MaxBatch = NewCache(1000, recordtest.Unpack), 300
		if err := b.read(e, 4, 1, 1<<20, 48); !errors.As(err, new(*LargeError)) {
			t.Errorf("a record above MaxBatch: %v", err)
		}
		if offset, ok, err := e.offsetAtTime(1041); offset != 20 || !ok || err != nil {
			t.Errorf("offset by time: %d, %v, %v", offset, ok, err)
		}
	})
}

func TestReadStoredRecords(t *testing.T) {
	eachMixedLog(t, func(t *testing.T, e *sliceLog, records [][]byte, _ []recordtest.Message) {
		b := consumer{Query: Query{Form: AsStored}}
		for from := range 44 {
			for maxBytes, want := range map[int][][]byte{1: records[from/4:][:1], 1 << 20: records[from/4 : 11]} {
				if err := b.read(e, uint64(from), math.MaxUint32, maxBytes, 44); err != nil || len(b.Stored()) != len(want) {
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
	eachMixedLog(t, func(t *testing.T, e *sliceLog, records [][]byte, _ []recordtest.Message) {
		b := consumer{Query: Query{Form: AsExport, WholeBatches: true}}
		defer b.Release()
		for _, r := range records {
			if record.IsPacked(r) {
				clear(r[56:88])
			} else {
				clear(r[52:256])
			}
		}
		err := b.read(e, 6, math.MaxUint32, 1<<20, 48)
		if err != nil || !bytes.Equal(bytes.Join(b.Records(), nil), bytes.Join(records[1:], nil)) {
			t.Errorf("%d messages from offset %d differ: %v", b.Count, b.First, err)
		}
	})
}
