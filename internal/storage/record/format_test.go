package record_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math"
	"slices"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

var (
	le = binary.LittleEndian
	be = binary.BigEndian
)

// TestGoldenBatch checks the checksum code against the vector of the protocol
// text, which was made with the released crates.
func TestGoldenBatch(t *testing.T) {
	header, err := hex.DecodeString("0000000000000000" + "0000000000000000" + "0000000000000000" + "40420f0000000000" +
		"7701000000000000" + "19e3cad3ff4243cb" + "02000000")
	if err != nil {
		t.Fatal(err)
	}
	frames, err := hex.DecodeString("8e5ca59edbbdbfb9010000000000000000000000000000000000000000000000000000000500000000000000000000" +
		"0068656c6c6f" + "9d7bb8be8cb4ec9702000000000000000000000000000000010000000500" + "00000c0000000600000000000000" +
		"00000000" + "776f726c6421" + "02010000006b020100000076")
	if err != nil {
		t.Fatal(err)
	}
	b := append(append(header, make([]byte, 204)...), frames...)
	if len(b) != 375 {
		t.Fatalf("%d bytes", len(b))
	}
	var scratch []byte
	if got, want := record.BatchChecksum(b, b[256:], &scratch), uint64(0xcb4342ffd3cae319); got != want {
		t.Fatalf("checksum %x, want %x", got, want)
	}
	le.PutUint64(b[0:], 3)
	le.PutUint64(b[8:], 100)
	le.PutUint64(b[16:], 2_000_000)
	want := uint64(0xa80a08ab46e22428)
	if got := record.BatchChecksum(b, b[256:], &scratch); got != want {
		t.Fatalf("stamped checksum %x, want %x", got, want)
	}
	le.PutUint64(b[40:], want)
	if reason := record.VerifyBody(b, &record.Header{Kind: record.KindData, Count: 2}, &scratch); reason != "" {
		t.Fatal(reason)
	}
}

func TestControlEntries(t *testing.T) {
	for _, kind := range []record.Kind{record.KindConfChange, record.KindCommands, record.KindTrim, record.KindPurge, record.KindForget,
		record.KindSeal, record.KindMetadata, 99} {
		data := record.AppendControl(nil, kind, []byte("body"))
		k, body, ok := record.ParseControl(data)
		if !ok || k != kind || string(body) != "body" || record.IsData(data) || record.KindOf(data) != kind {
			t.Errorf("%v: got %v %q %v", kind, k, body, ok)
		}
	}
	if k, _, ok := record.ParseControl(nil); !ok || k != record.KindTerm {
		t.Errorf("empty: %v %v", k, ok)
	}
	b := recordtest.Batch(0, 1, []byte("x"))
	if _, _, ok := record.ParseControl(b); ok || !record.IsData(b) || record.KindOf(b) != record.KindData {
		t.Error("batch taken for control")
	}
	if record.IsData(b[:len(b)-1]) || record.IsData(b[:100]) {
		t.Error("cut batch taken for data")
	}
}

// The expected bytes follow docs/internals/storage-format.md.
func TestPackedLayout(t *testing.T) {
	batch := recordtest.Batch(5, 1000, []byte("hello"), []byte("world"))
	got := recordtest.Pack(batch)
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
	record.Pack(got, record.Summary{})
	if s, _, ok := record.SequenceOf(got); ok {
		t.Errorf("producer id -1 became %+v", s)
	}
}
