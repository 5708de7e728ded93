package convert

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/wire"
)

type (
	batch    = recordtest.KafkaBatch
	response = kmsg.FetchResponseTopicPartition
)

var respond, marker = recordtest.KafkaResponse, recordtest.KafkaMarker

func plain(base, next int64, offsets ...int64) batch {
	return batch{Base: base, Next: next, Offsets: offsets, Epoch: 4, Timestamp: 1000}
}

func transactional(offset, producer int64) batch {
	b := plain(offset, offset+1, offset)
	b.Producer, b.Attributes = producer, recordtest.InTransaction
	return b
}

func withValues(b batch, size int) batch {
	b.Edit = func(r *kmsg.Record) { r.Value = make([]byte, size) }
	return b
}

func edited(p *response, edit func(*response)) *response {
	edit(p)
	return p
}

// wrapped returns a response with an Iggy batch of the offsets 0 and 1.
func wrapped(w recordbatch.Wrapper, edit func(b []byte)) *response {
	b, _ := wire.BuildBatch(nil, []wire.Message{{Payload: []byte("a")}, {Payload: []byte("b")}})
	if w.Transaction = -1; edit != nil {
		edit(b)
	}
	return &response{RecordBatches: recordbatch.AppendWrapper(nil, w, b[:record.HeaderSize], b[record.HeaderSize:])}
}

// describe checks that the records are valid and cover the offsets from end on, and lists each as kind, end and epoch.
func describe(t *testing.T, got Result, end uint64) string {
	t.Helper()
	var parts []string
	for _, r := range got.Records {
		kind := map[uint16]string{0: "iggy", 2: "packed", 5: "gap"}[record.DataKind(r.Data)]
		if record.IsSparse(r.Data) {
			runs, _ := record.DecodeSparse(r.Data, 1)
			var offsets []uint64
			for run := range runs.All() {
				for m := range run.Messages() {
					offsets = append(offsets, m.Offset)
				}
			}
			kind = fmt.Sprint(offsets)
		}
		if err := partition.Exported(r.Data).Verify(); err != nil || r.Offset != end || record.IsTransactional(r.Data) {
			t.Fatalf("record at offset %d, want %d: %v", r.Offset, end, err)
		}
		end += uint64(record.MessageCount(r.Data))
		parts = append(parts, fmt.Sprintf("%s<%d@%d", kind, end, r.Epoch))
	}
	if end != got.Next {
		t.Fatalf("the records end at %d, and Next is %d", end, got.Next)
	}
	return strings.Join(parts, " ")
}

var cases = []struct {
	name    string
	in      *response
	end     uint64
	want    string
	missing bool
	err     error
}{
	{name: "nothing", in: respond(), end: 7},
	{name: "dense", in: respond(plain(0, 2, 0, 1), plain(2, 3, 2)), want: "packed<2@4 packed<3@4"},
	{name: "below the end", in: respond(plain(0, 1, 0), plain(1, 5, 1, 3, 4)), end: 3, want: "[3 4]<5@4"},
	{name: "missing batch", in: respond(plain(5, 6, 5)), want: "gap<5@-1 packed<6@4", missing: true},
	{name: "empty batch", in: respond(plain(0, 9)), want: "gap<9@4", missing: true},
	{name: "sparse", in: respond(plain(2, 6, 3, 4), marker(6, 1, true), plain(8, 12, 8, 10)), want: "[3 4 8 10]<11@4 gap<12@4", missing: true},
	{name: "full sparse record", in: respond(withValues(plain(0, 2, 1), 2000), withValues(plain(2, 4, 3), 2000)),
		want: "[1]<2@4 [3]<4@4", missing: true},
	{name: "wide hole", in: respond(plain(0, 2, 0), plain(3e9, 3e9+2, 3e9+1)),
		want: "[0]<1@4 gap<2147483648@-1 gap<3000000001@-1 [3000000001]<3000000002@4", missing: true},
	{name: "transactions", in: edited(respond(transactional(0, 1), transactional(1, 2), transactional(2, 1), marker(3, 1, false),
		transactional(4, 1), marker(5, 2, true), marker(6, 1, true), transactional(7, 2)), func(p *response) {
		p.AbortedTransactions = []abortedTransaction{{ProducerID: 2, FirstOffset: 7}, {ProducerID: 1}}
	}), want: "gap<1@4 packed<2@4 gap<4@0 packed<5@4 gap<8@4"},
	{name: "too much growth", in: respond(plain(5e9, 5e9+1, 5e9), marker(5e9+1, 1, true)),
		want: "gap<2147483647@-1 gap<4294967294@-1 gap<5000000000@-1 packed<5000000001@4", missing: true},
	{name: "undecided", in: edited(respond(transactional(0, 1)), func(p *response) { p.LastStableOffset = 0 })},
	{name: "partial batch", in: edited(respond(plain(0, 1, 0), plain(1, 2, 1)), func(p *response) {
		p.RecordBatches = p.RecordBatches[:len(p.RecordBatches)-1]
	}), want: "packed<1@4"},
	{name: "wrapped", in: wrapped(recordbatch.Wrapper{Count: 2}, nil), want: "iggy<2@0"},
	{name: "wrapped, below the end", in: wrapped(recordbatch.Wrapper{Count: 2}, nil), end: 1, want: "[1]<2@0"},

	{name: "wrong CRC", in: edited(respond(plain(0, 1, 0), marker(1, 1, true)), func(p *response) {
		p.RecordBatches[len(p.RecordBatches)-2]++
	}), want: "packed<1@4", err: recordbatch.ErrCorrupt},
	{name: "old format", in: edited(respond(plain(0, 1, 0)), func(p *response) { p.RecordBatches[16] = 1 }), err: recordbatch.ErrFormat},
	{name: "too large", in: respond(withValues(plain(9, 10, 9), 4096)), err: recordbatch.ErrTooLarge},
	{name: "descending records", in: respond(plain(0, 5, 2, 1)), err: recordbatch.ErrInvalid},
	{name: "record beyond its batch", in: respond(plain(0, 5, 2, 5)), err: recordbatch.ErrInvalid},
	{name: "overlap", in: respond(plain(0, 2, 0, 1), plain(1, 3, 1, 2)), want: "packed<2@4", err: recordbatch.ErrInvalid},
	{name: "negative offset", in: respond(plain(-1, 1, -1, 0)), err: recordbatch.ErrInvalid},
	{name: "absurd offset", in: respond(plain(1<<62, 1<<62+1)), err: recordbatch.ErrInvalid},
	{name: "wrong wrapper", in: wrapped(recordbatch.Wrapper{Count: 3}, nil), err: recordbatch.ErrInvalid},
	{name: "corrupt message", in: wrapped(recordbatch.Wrapper{Count: 2}, func(b []byte) { b[len(b)-1]++ }), err: recordbatch.ErrInvalid},
	{name: "stamped batch", in: wrapped(recordbatch.Wrapper{Count: 2}, func(b []byte) { b[52] = 3 }), err: recordbatch.ErrInvalid},
}

func TestResponse(t *testing.T) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			got, err := Response(c.in, c.end, 4096)
			if shape := describe(t, got, c.end); shape != c.want || got.Missing != c.missing || !errors.Is(err, c.err) {
				t.Errorf("got %q, missing %v, %v; want %q, %v, %v", shape, got.Missing, err, c.want, c.missing, c.err)
			}
		})
	}
}

func TestBatchesOfRealClients(t *testing.T) {
	names, _ := filepath.Glob("../../../protocol/recordbatch/testdata/*.batch")
	if len(names) == 0 {
		t.Fatal("no captures")
	}
	for _, name := range names {
		data, _ := os.ReadFile(name)
		got, err := Response(&response{RecordBatches: data}, 0, 1<<20)
		if err != nil || len(got.Records) != 1 || !bytes.Equal(got.Records[0].Data[record.HeaderSize:], data) {
			t.Errorf("%s is not stored unchanged: %v", name, err)
		}
		if got, err = Response(&response{RecordBatches: data}, 3, 1<<20); !strings.HasPrefix(describe(t, got, 3), "[3 4]<5") {
			t.Errorf("%s from offset 3: %s, %v", name, describe(t, got, 3), err)
		}
	}
}

func TestCommittedBatchBecomesPlain(t *testing.T) {
	b := transactional(0, 5)
	b.Attributes |= recordtest.DeleteHorizon
	got, _ := Response(respond(b), 0, 4096)
	b.Attributes = recordtest.DeleteHorizon
	data := got.Records[0].Data
	if _, _, sequenced := record.SequenceOf(data); sequenced || !bytes.Equal(data[record.HeaderSize:], b.Encode()) {
		t.Errorf("sequenced %v, batch %x", sequenced, data[record.HeaderSize:])
	}
	if origin := wire.Batch(data).OriginTimestamp(); origin != 1_000_000 || got.Data[0] != (Span{0, 1, 1000}) {
		t.Errorf("origin time %d, spans %v", origin, got.Data)
	}
}

func TestGap(t *testing.T) {
	records, err := Gap(1, 3e9)
	if got := describe(t, Result{Records: records, Next: 3e9}, 1); err != nil || got != "gap<2147483648@-1 gap<3000000000@-1" {
		t.Errorf("got %s, %v", got, err)
	}
	for to, fails := range map[uint64]bool{4: false, 5: false, 1 << 62: true} {
		if records, err := Gap(5, to); len(records) > 0 || (err != nil) != fails {
			t.Errorf("up to %d: %d records, %v", to, len(records), err)
		}
	}
}

func TestEpochAt(t *testing.T) {
	p := respond(plain(1, 3, 1), marker(4, 1, true), batch{Base: 5, Next: 6, Epoch: -1})
	for offset, want := range []int32{-1, 4, 4, -1, 0, -1, -1} {
		if epoch, found := EpochAt(p, uint64(offset)); epoch != want || found != (want >= 0) {
			t.Errorf("offset %d: epoch %d, %v", offset, epoch, found)
		}
	}
}

func FuzzResponse(f *testing.F) {
	for _, c := range cases {
		f.Add(c.in.RecordBatches, uint32(c.end))
	}
	f.Fuzz(func(t *testing.T, data []byte, end uint32) {
		data = bytes.Clone(data)
		for rest := data; len(rest) >= recordbatch.HeaderSize; { // valid CRCs let mutations reach the records
			size := min(max(12+int64(binary.BigEndian.Uint32(rest[8:])), recordbatch.HeaderSize), int64(len(rest)))
			binary.BigEndian.PutUint32(rest[17:], crc32.Checksum(rest[21:size], crc32.MakeTable(crc32.Castagnoli)))
			rest = rest[size:]
		}
		p := &response{RecordBatches: data, LastStableOffset: -1, AbortedTransactions: []abortedTransaction{{ProducerID: 1}}}
		EpochAt(p, uint64(end))
		if first, _, err := recordbatch.ParseFetched(data); err == nil {
			_ = EachRecord(first, func(recordbatch.Record) error { return nil })
		}
		got, _ := Response(p, uint64(end), 4096)
		clear(data) // the records must not depend on it
		describe(t, got, uint64(end))
		for _, r := range got.Records {
			if len(r.Data) > 4096 {
				t.Errorf("a record has %d bytes", len(r.Data))
			}
		}
	})
}

func BenchmarkResponse(b *testing.B) {
	var batches []batch
	for base := int64(0); base < 1024; base += 16 {
		dense := withValues(plain(base, base+16), 1024)
		for i := range int64(16) {
			dense.Offsets = append(dense.Offsets, base+i)
		}
		batches = append(batches, dense)
	}
	p := respond(batches...)
	b.SetBytes(int64(len(p.RecordBatches)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Response(p, 0, 1<<20); err != nil {
			b.Fatal(err)
		}
	}
}
