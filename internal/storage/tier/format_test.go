package tier

import (
	"bytes"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"reflect"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
)

// testSegment builds a segment in memory.
type testSegment struct {
	data       []byte
	start, end record.State
}

func newTestSegment(base uint64) *testSegment {
	start := record.State{Index: 6, Term: 1, Offset: base, Chain: 99 + base, Pos: record.SegmentHeaderSize}
	s := &testSegment{make([]byte, record.SegmentHeaderSize), start, start}
	record.PutSegmentHeader(s.data, 5, start)
	return s
}

func (s *testSegment) add(term uint64, data []byte) {
	e, stored := &record.Entry{Index: s.end.Index + 1, Term: term, Data: data}, make([]byte, record.StoredLength(data))
	if _, body, control := record.ParseControl(data); control {
		copy(stored[record.ControlHeaderSize:], body)
		s.end = record.PutControlHeader(stored, e, s.end)
	} else {
		copy(stored, data)
		s.end = record.PutDataHeader(stored, e, s.end)
	}
	s.data = append(s.data, stored...)
}

func (s *testSegment) prepare(t testing.TB, keys *record.Keys, aborts ...txn.Abort) (*Upload, []byte) {
	t.Helper()
	u, err := Prepare(t.Context(), bytes.NewReader(s.data), "segment", s.start, s.end, keys, aborts)
	if err != nil {
		t.Fatal(err)
	}
	object := make([]byte, u.Size)
	if _, err := u.Body.ReadAt(object, 0); err != nil {
		t.Fatal(err)
	}
	return u, object
}

var goldenAbort = txn.Abort{ProducerID: 7, FirstOffset: 90, MarkerOffset: 200}

// goldenSegment has 64 + 354 + 64 + 256 = 738 bytes.
func goldenSegment() *testSegment {
	s := newTestSegment(100)
	s.add(2, recordtest.Batch(100, 5_000_001, []byte("a"), []byte("b")))
	s.add(3, nil)
	s.add(3, recordtest.Gap(102, 6_000_000, 8))
	return s
}

func littleEndian(fields ...any) (b []byte) {
	for _, f := range fields {
		b, _ = binary.Append(b, le, f)
	}
	return b
}

// The expected bytes follow the tables of docs/internals/storage-format.md.
func TestObjectHasTheDocumentedLayout(t *testing.T) {
	s := goldenSegment()
	body := littleEndian(
		uint32(738), []uint64{110, 6_000_000, 5000, xxh3.Hash(s.data)},
		uint16(2), uint32(24), []uint64{7, 90, 200},
		uint16(3), uint32(32), []uint64{102, 2, 110, 3})
	trailer := littleEndian([]byte("WPTIER\x00\x01"), []uint32{1, 68}, []uint64{100, 110, 5_000_001}, []uint32{610, 0}, xxh3.Hash(body))
	footer := littleEndian(body, trailer, xxh3.Hash(trailer))
	want := slices.Concat(s.data, footer)

	u, _ := s.prepare(t, nil, goldenAbort)
	if err := iotest.TestReader(io.NewSectionReader(u.Body, 0, int64(u.Size)), want); err != nil {
		t.Error(err)
	}
	entry := Object{
		Base: 100, Next: 110, FirstTime: 5_000_001, LastTime: 6_000_000, MaxTimestamp: 5000, Sum: xxh3.Hash(footer),
		Size: 906, DataBytes: 610, FooterBytes: 168,
	}
	if u.Object != entry || u.MD5 != md5.Sum(want) {
		t.Errorf("got %+v, want %+v", u, entry)
	}
	golden, err := os.ReadFile("testdata/object-v1")
	if err != nil || !bytes.Equal(golden, want) {
		t.Fatalf("the recorded object differs: %v", err)
	}
	f, err := ReadFooter(bytes.NewReader(golden), int64(len(golden)))
	if err != nil || !slices.Equal(f.Aborts, []txn.Abort{goldenAbort}) || f.TermAt(101).Term != 2 || f.TermAt(102) != (Term{102, 110, 3}) {
		t.Errorf("footer %+v, %v", f, err)
	}
}

func TestPrepareAddsTheAbortsOfItsMarkers(t *testing.T) {
	s := newTestSegment(100)
	batch := func(producer int64, number txn.Number) {
		s.add(1, recordtest.Transactional(recordtest.Batch(s.end.Offset, 1, []byte("x")), txn.Producer{ID: producer}, number, 0))
	}
	marker := func(producer int64, number txn.Number, commit bool) {
		s.add(1, recordtest.Marker(s.end.Offset, 1, txn.Producer{ID: producer}, number, commit))
	}
	batch(1, 5)
	batch(2, 5)
	batch(1, 5)
	batch(3, 5)
	marker(3, 4, false) // of an earlier transaction
	marker(1, 5, false)
	marker(2, 5, false)
	marker(3, 5, true)
	marker(3, 5, false) // after the decision
	batch(1, 6)
	batch(4, 5)
	marker(1, 6, true)
	batch(5, 5) // a recovery has replaced its marker
	batch(5, 6)
	marker(5, 6, false)
	beganEarlier := txn.Abort{ProducerID: 2, FirstOffset: 90, MarkerOffset: 106}
	endsLater := txn.Abort{ProducerID: 4, FirstOffset: 110, MarkerOffset: 200}
	want := []txn.Abort{
		beganEarlier, {ProducerID: 1, FirstOffset: 100, MarkerOffset: 105}, endsLater, {ProducerID: 5, FirstOffset: 113, MarkerOffset: 114},
	}

	_, object := s.prepare(t, nil, beganEarlier, endsLater)
	if f, err := ParseFooter(object[len(s.data):]); err != nil || !slices.Equal(f.Aborts, want) {
		t.Errorf("footer %+v, %v", f, err)
	}
}

func TestPrepareFindsTimestampsAndKeys(t *testing.T) {
	batch := func() []byte { return recordtest.Batch(0, 7_000_001, make([]byte, 2000)) }
	var builder record.KeptBuilder
	builder.Add(&record.Run{Time: 7_000_001, Origin: 4_000_000}, batch()[record.HeaderSize:])
	sparse := builder.FinishSparse(0, 1)
	record.StampSparse(sparse, 3, 0, 7_000_001)
	keys := recordtest.Keys(t, 1)
	for name, c := range map[string]struct {
		data     []byte
		want     int64
		needsKey bool
	}{
		"plain":      {batch(), 7000, true},
		"compressed": {recordtest.Compress(t, batch()), 7000, true},
		"sparse":     {sparse, 4000, true},
		"packed":     {recordtest.Pack(batch()), 1800, false},
	} {
		s := newTestSegment(0)
		keys.Encrypt(c.data)
		s.add(1, c.data)
		u, object := s.prepare(t, keys)
		f, err := ParseFooter(object[len(s.data):])
		if err != nil || u.MaxTimestamp != c.want || !slices.Equal(f.Keys, keys.IDs()) || f.Blocks[0].Verify(bytes.NewReader(s.data)) != nil {
			t.Errorf("%s: %+v, footer %+v, %v", name, u, f, err)
		}
		_, err = Prepare(t.Context(), bytes.NewReader(s.data), "segment", s.start, s.end, nil, nil)
		if errors.As(err, new(*record.DecryptError)) != c.needsKey {
			t.Errorf("%s without the key: %v", name, err)
		}
	}
}

func TestPrepareRefusesEveryCorruptByte(t *testing.T) {
	s := goldenSegment()
	for at := range s.data {
		flipped := slices.Clone(s.data)
		flipped[at] ^= 1
		for _, file := range [][]byte{flipped, s.data[:at]} {
			_, err := Prepare(t.Context(), bytes.NewReader(file), "segment", s.start, s.end, nil, nil)
			if corruption, ok := errors.AsType[*record.CorruptionError](err); !ok || corruption.File != "segment" {
				t.Fatalf("byte %d of %d: %v", at, len(file), err)
			}
		}
	}
}

func TestVerifyObjectFindsEveryCorruptByte(t *testing.T) {
	u, object := goldenSegment().prepare(t, nil)
	store := simstore.New()
	verify := func(deep bool) error { return VerifyObject(t.Context(), store, "o", u.Object, deep) }
	if err := verify(false); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing: %v", err)
	}
	if store.Restore("o", object[:len(object)-1]); !errors.Is(verify(false), ErrCorrupt) {
		t.Errorf("truncated: %v", verify(false))
	}
	if store.Restore("o", object); verify(true) != nil {
		t.Errorf("intact: %v", verify(true))
	}
	for at := range object {
		store.Restore("o", object)
		store.Corrupt("o", at)
		if !errors.Is(verify(true), ErrCorrupt) || errors.Is(verify(false), ErrCorrupt) != (at >= 738) {
			t.Fatalf("byte %d: %v, without the blocks %v", at, verify(true), verify(false))
		}
	}
}

func TestFooterOfNewerRelease(t *testing.T) {
	u, object := goldenSegment().prepare(t, nil)
	b := object[u.footerPos():]
	f, _ := ParseFooter(b)
	for tag, want := range map[uint16]error{127: ErrCorrupt, 128: nil} {
		extended := f.appendTrailer(appendSection(slices.Clone(b[:len(b)-trailerSize]), tag, []byte("new")))
		if _, err := ParseFooter(extended); !errors.Is(err, want) {
			t.Errorf("section %d: %v", tag, err)
		}
	}
	trailer := b[len(b)-trailerSize:]
	trailer[7] = 2
	le.PutUint64(trailer[56:], xxh3.Hash(trailer[:56]))
	if _, err := ParseFooter(b); !errors.As(err, new(*record.VersionError)) {
		t.Errorf("version 2: %v", err)
	}
}

// The target renews the checksums, so that mutations reach the decoder.
func FuzzFooter(f *testing.F) {
	u, object := goldenSegment().prepare(f, nil, goldenAbort)
	f.Add(object[u.footerPos():])
	f.Fuzz(func(t *testing.T, b []byte) {
		if n := len(b) - trailerSize; n >= 0 {
			b = slices.Clone(b)
			le.PutUint64(b[n+48:], xxh3.Hash(b[:n]))
			le.PutUint64(b[n+56:], xxh3.Hash(b[n:n+56]))
		}
		footer, err := ParseFooter(b)
		if err != nil {
			return
		}
		last := footer.Next() - 1
		if again, err := ParseFooter(footer.encode()); !reflect.DeepEqual(again, footer) {
			t.Errorf("%+v became %+v, %v", footer, again, err)
		} else if footer.BlocksFrom(last)[0].Base > last || footer.TermAt(last).Base > last {
			t.Errorf("%+v does not cover its last offset", footer)
		}
	})
}
