package record_test

import (
	"bytes"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

var producer = txn.Producer{ID: 0x0102030405060708, Epoch: 0x090a}

// TestMarkerLayout follows docs/internals/storage-format.md.
func TestMarkerLayout(t *testing.T) {
	for flags, got := range map[uint32][]byte{
		2: recordtest.Marker(40, 1700, producer, 0x31, true),
		4: recordtest.Marker(40, 1700, producer, 0x31, false),
		8: recordtest.Gap(40, 1700, 9),
	} {
		want := make([]byte, 256)
		for at, v := range map[int]uint64{0: 3, 8: 40, 16: 1700, 32: 256, 48: 9 | 5<<32 | 1<<48, 84: uint64(flags)} {
			le.PutUint64(want[at:], v)
		}
		if flags != 8 {
			le.PutUint32(want[48:], 1)
			le.PutUint64(want[56:], uint64(producer.ID))
			le.PutUint16(want[64:], uint16(producer.Epoch))
			le.PutUint64(want[168:], 0x31)
			if m := record.MarkerOf(got); m != (txn.Marker{Producer: producer, Number: 0x31, Commit: flags == 2}) {
				t.Errorf("flags %d: %+v", flags, m)
			}
		}
		le.PutUint64(want[40:], xxh3.Hash(slices.Concat(want[:40], want[48:88], want[112:248])))
		if recordtest.Keys(t, 'a').Encrypt(got); !bytes.Equal(got, want) {
			t.Errorf("flags %d:\n% x\nwant\n% x", flags, got, want)
		}
		h := record.DataHeader(got)
		if _, _, sequenced := record.SequenceOf(got); sequenced || h.Transactional || !h.Marker || record.IsGap(got) != (flags == 8) {
			t.Errorf("flags %d: sequenced %v, %+v", flags, sequenced, h)
		}
	}
}

func TestVerifyMarker(t *testing.T) {
	for _, rec := range [][]byte{recordtest.Marker(40, 1700, producer, 0x31, true), recordtest.Gap(40, 1700, record.MaxGap)} {
		if !record.VerifyMarker(rec) || record.VerifyMarker(rec[:255]) || record.VerifyMarker(append(rec, 0)) {
			t.Error("wrong result for a valid record, or for one of another length")
		}
		for bit := range 256 * 8 {
			at, b := bit/8, bytes.Clone(rec)
			b[at] ^= 1 << (bit % 8)
			if ofTheLog := at >= 88 && at < 112 || at >= 248; record.VerifyMarker(b) != ofTheLog {
				t.Fatalf("with a flipped bit in byte %d: valid %v", at, !ofTheLog)
			}
		}
	}
	for _, rec := range [][]byte{recordtest.Gap(0, 1, 0), recordtest.Gap(0, 1, record.MaxGap+1), recordtest.Marker(0, 1, producer, 0, true)} {
		if record.VerifyMarker(rec) {
			t.Errorf("valid: % x", rec)
		}
	}
}

func FuzzMarker(f *testing.F) {
	f.Add(recordtest.Marker(40, 1700, producer, 0x31, true))
	f.Add(recordtest.Gap(40, 1700, 9))
	f.Fuzz(func(t *testing.T, b []byte) {
		if record.VerifyMarker(b) && (!record.IsData(b) || record.MessageCount(b) == 0 || record.IsGap(b) != (record.MarkerOf(b).Number == 0)) {
			t.Fatalf("valid: % x", b)
		}
	})
}

func TestTransactionalBatches(t *testing.T) {
	plain := recordtest.Batch(40, 1700, make([]byte, 500))
	for name, rec := range map[string][]byte{"plain": plain, "packed": recordtest.Pack(plain), "compressed": recordtest.Compress(t, plain)} {
		t.Run(name, func(t *testing.T) {
			verify := func(b []byte, transactional bool) {
				t.Helper()
				h := record.DataHeader(b)
				if reason := record.VerifyBody(b, &h, new([]byte)); reason != "" || h.Transactional != transactional {
					t.Fatalf("%q, %+v", reason, h)
				}
			}
			verify(rec, false)
			b := recordtest.Transactional(rec, producer, 0x31, 6)
			verify(b, true)
			if p, n, ok := record.TransactionOf(b); p != producer || n != 0x31 || !ok || record.DataHeader(b).Producer != producer.ID {
				t.Errorf("producer %+v, number %d, %v", p, n, ok)
			}

			keys := recordtest.Keys(t, 'a')
			for _, at := range []int{84, 168} {
				changed := bytes.Clone(b)
				keys.Encrypt(changed)
				if changed[at] ^= 1; keys.Decrypt(changed) == nil {
					t.Errorf("the encryption does not cover byte %d", at)
				}
			}

			// Only the primary makes a batch transactional, after the stamp.
			stamped := bytes.Clone(b)
			if digest, _ := record.VerifyPacked(stamped); record.IsPacked(stamped) {
				record.StampPacked(stamped, digest, record.Position{}, 0)
			} else {
				record.PutOrigin(stamped, record.Origin{})
			}
			if verify(stamped, false); le.Uint64(stamped[168:]) != 0 {
				t.Error("the stamp has kept the number")
			}

			record.ClearTransaction(b)
			verify(b, false)
			if _, _, sequenced := record.SequenceOf(b); sequenced || le.Uint64(b[168:]) != 0 {
				t.Error("the producer or the number is left")
			}
			crc := crc32.Checksum(b[256+21:], crc32.MakeTable(crc32.Castagnoli))
			if record.IsPacked(b) && (be.Uint16(b[256+21:]) != 0 || be.Uint32(b[256+17:]) != crc) {
				t.Errorf("Kafka header % x, want CRC %x", b[256:256+23], crc)
			}
		})
	}
}

// A kept record uses the same flag and the same bytes for other purposes.
func TestKeptRecordIsNotTransactional(t *testing.T) {
	kept := new(record.KeptBuilder).Finish(nil, 3, record.Kept{Next: 5, First: true, Last: true, Tombstone: 77})
	before := bytes.Clone(kept)
	if record.ClearTransaction(kept); record.IsTransactional(kept) || record.IsMarker(kept) || !bytes.Equal(kept, before) {
		t.Error("it is taken for part of a transaction")
	}
}
