package reader

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// compressedLog has 9 batches of 4 messages in several segments. Their codecs are lz4, zstd and none in turn.
type compressedLog struct {
	*sliceLog

	plain, wire [][]byte // as a consumer gets them, without and with compression
	messages    []recordtest.Message
}

func newCompressedLog(keys *record.Keys, cached bool) compressedLog {
	l := compressedLog{sliceLog: &sliceLog{segmentBytes: 2500, cached: cached}}
	for i := range uint64(9) {
		text := bytes.Repeat(fmt.Appendf(nil, "text %d ", i), 30)
		plain := recordtest.Batch(4*i, 1000+10*i, text, text[1:], text[2:], text[3:])
		clear(plain[52:256])
		sent, ok := compressed.Compress(nil, plain, compressed.Codec((i+1)%3))
		if !ok {
			sent = plain
		}
		l.plain, l.wire, l.messages = append(l.plain, plain), append(l.wire, sent), append(l.messages, recordtest.Messages(plain)...)
		data := bytes.Clone(sent)
		record.PutSequence(data, record.Sequence{Producer: 7, First: uint32(i)})
		record.PutOrigin(data, record.Origin{ClientLo: 1, Request: i + 1, User: 9})
		keys.Encrypt(data)
		l.append(1, data)
	}
	return l
}

func eachCompressedLog(t *testing.T, test func(t *testing.T, l compressedLog)) {
	eachHolder(t, func(t *testing.T, keys *record.Keys, cached bool) { test(t, newCompressedLog(keys, cached)) })
}

// Both forms return the same messages, and the same batches but for their compression.
func TestReadCompressedBatches(t *testing.T) {
	eachCompressedLog(t, func(t *testing.T, l compressedLog) {
		plain, mixed := consumer{Cache: NewCache(4000, nil)}, consumer{Query: Query{Form: AsCompressed}}
		for _, from := range []int{0, 1, 3, 4, 8, 14, 28} {
			for _, limits := range [][2]int{{1, 1 << 20}, {4, 1 << 20}, {10, 1 << 20}, {100, 1 << 20}, {100, 700}, {100, 3000}} {
				count, size := uint32(limits[0]), limits[1]
				err := errors.Join(plain.read(l.sliceLog, uint64(from), count, size, 32), mixed.read(l.sliceLog, uint64(from), count, size, 32))
				got, invalid := parseRead(&plain)
				want := l.messages[from:min(from+limits[0], 32)]
				if size < 1<<20 {
					want = want[:max(1, len(got))]
				}
				if err = errors.Join(err, invalid, recordtest.SameMessages(got, want)); err != nil || plain.Bytes > size {
					t.Fatalf("%v from offset %d: %d bytes, %v", limits, from, plain.Bytes, err)
				}
				expected := bytes.Join(plain.Records(), nil)
				for i := range l.plain {
					expected = bytes.Replace(expected, l.plain[i], l.wire[i], 1)
				}
				if !bytes.Equal(bytes.Join(mixed.Records(), nil), expected) || mixed.Bytes+mixed.Saved != plain.Bytes ||
					mixed.First != plain.First || mixed.Last != plain.Last || mixed.Count != plain.Count {
					t.Fatalf("%v from offset %d: offsets %d to %d in %d + %d bytes", limits, from, mixed.First, mixed.Last, mixed.Bytes, mixed.Saved)
				}
				plain.Release()
				mixed.Release()
			}
		}
		if offset, ok, err := l.offsetAtTime(1031); offset != 16 || !ok || err != nil {
			t.Errorf("offset by time: %d, %v, %v", offset, ok, err)
		}
	})
}

func TestWholeReadsOfCompressedBatches(t *testing.T) {
	eachCompressedLog(t, func(t *testing.T, l compressedLog) {
		b := consumer{Query: Query{Form: AsExport, WholeBatches: true}}
		defer b.Release()
		err := b.read(l.sliceLog, 6, math.MaxUint32, 1<<20, 36)
		if err != nil || !bytes.Equal(slices.Concat(b.Records()...), slices.Concat(l.wire[1:]...)) {
			t.Errorf("the export differs: %v", err)
		}
		b.Release()
		b.Form = AsStored
		if err := b.read(l.sliceLog, 2, math.MaxUint32, 2*len(l.plain[0]), 36); err != nil || len(b.Stored()) != 2 {
			t.Fatalf("%d stored records: %v", len(b.Stored()), err)
		}
		for i, r := range b.Stored() {
			if !bytes.Equal(r.Data, l.plain[i]) || r.Term != 1 {
				t.Errorf("stored record %d differs", i)
			}
		}
	})
}

// A read reserves memory for the plain length, also of a batch that is in the cache if it must not be sliced.
func TestMaxBatchAppliesToThePlainLength(t *testing.T) {
	l := newCompressedLog(nil, false)
	b := consumer{Query: Query{WholeBatches: true}, Cache: NewCache(1<<20, nil)}
	for _, limit := range []int{len(l.plain[0]) - 1, len(l.plain[0]), len(l.plain[0]) - 1} {
		b.MaxBatch = limit
		if err := b.read(l.sliceLog, 0, 4, limit, 36); errors.As(err, new(*LargeError)) != (limit < len(l.plain[0])) {
			t.Errorf("limit %d: %v", limit, err)
		}
		b.Release()
	}
}
