package reader

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// filterLog has batches of 4 messages on every path of a read: two in the image, then a plain, a compressed, a packed and a large one,
// and a last plain one.
func filterLog(t *testing.T, keys *record.Keys, cached bool) (l *sliceLog, messages []recordtest.Message) {
	l = &sliceLog{cached: cached, segmentBytes: 2000}
	var plain [][]byte
	for i := range uint64(7) {
		text := bytes.Repeat([]byte{byte(i)}, 100)
		if i == 5 {
			text = make([]byte, outlineBytes/4)
		}
		batch := recordtest.Batch(4*i, 1000+i, text, text, text, text)
		plain, messages = append(plain, bytes.Clone(batch)), append(messages, recordtest.Messages(batch)...)
		switch i {
		case 3:
			batch = recordtest.Compress(t, batch)
		case 4:
			batch = recordtest.Pack(batch)
		}
		keys.Encrypt(batch)
		l.append(1, batch)
	}
	l.compact(8, plain[:2]...)
	return l, messages
}

func TestFilterHidesBatchesOnEveryPath(t *testing.T) {
	eachHolder(t, func(t *testing.T, keys *record.Keys, cached bool) {
		l, messages := filterLog(t, keys, cached)
		c := consumer{Cache: NewCache(1<<20, recordtest.Unpack)}
		defer c.Release()
		for hidden := uint64(0); hidden < 28; hidden += 4 {
			c.Filter = func(b Batch) bool {
				if b.Timestamp != 1000+b.BaseOffset/4 || (b.Header == nil) != (b.BaseOffset < 8) ||
					b.Header != nil && record.BaseOffset(b.Header) != b.BaseOffset {
					t.Errorf("the filter got offset %d, timestamp %d and a header of %d bytes", b.BaseOffset, b.Timestamp, len(b.Header))
				}
				return b.BaseOffset != hidden
			}
			want := slices.Concat(messages[:hidden], messages[hidden+4:])
			for _, count := range []uint32{3, 100} { // slices, and whole batches
				var all []recordtest.Message
				for from := uint64(0); from < 28; from = c.Next {
					err := c.read(l, from, count, 1<<20, 28)
					got, invalid := parseRead(&c)
					if err = errors.Join(err, invalid); err != nil || c.Next <= from {
						t.Fatalf("hiding %d: offset %d continues at %d: %v", hidden, from, c.Next, err)
					}
					all = append(all, got...)
				}
				if err := recordtest.SameMessages(all, want); err != nil {
					t.Errorf("hiding %d, %d at a time: %v", hidden, count, err)
				}
			}
		}
	})
}

func TestReadOfOnlyHiddenBatchesAdvances(t *testing.T) {
	eachHolder(t, func(t *testing.T, keys *record.Keys, cached bool) {
		l, _ := filterLog(t, keys, cached)
		for _, form := range []Form{AsMessages, AsStored, AsCompressed} {
			var seen []uint64
			// MaxBatch fails the read if it touches a body.
			c := consumer{Query: Query{Form: form, MaxBatch: 1, Filter: func(b Batch) bool { seen = append(seen, b.BaseOffset); return false }}}
			want := []uint64{0, 4, 8, 12, 16, 20}
			if err := c.read(l, 1, 1, 1, 24); err != nil || c.Count != 0 || c.Next != 24 || !slices.Equal(seen, want) {
				t.Errorf("form %d: %d messages, next offset %d, filtered %v: %v", form, c.Count, c.Next, seen, err)
			}
			c.Release()
		}
	})
}

func TestExportHasAGapForEachHiddenBatch(t *testing.T) {
	eachHolder(t, func(t *testing.T, keys *record.Keys, cached bool) {
		l, _ := filterLog(t, keys, cached)
		c := consumer{Query: Query{Form: AsExport, MaxBatch: 1, Filter: func(Batch) bool { return false }}} // it must not touch a body
		defer c.Release()
		var want []byte
		for i := uint64(2); i < 6; i++ {
			want = append(want, recordtest.Gap(4*i, 1000+i, 4)...)
		}
		if err := c.read(l, 9, 100, 1<<20, 24); err != nil || c.First != 8 || c.Next != 24 || !bytes.Equal(slices.Concat(c.Records()...), want) {
			t.Errorf("%d bytes for the offsets from %d up to %d: %v", c.Bytes, c.First, c.Next, err)
		}
	})
}

func TestExportHasNoTransactions(t *testing.T) {
	eachHolder(t, func(t *testing.T, keys *record.Keys, cached bool) {
		text := bytes.Repeat([]byte("v"), 100)
		l, producer := &sliceLog{cached: cached, segmentBytes: 2000}, txn.Producer{ID: 5, Epoch: 1}
		for _, batch := range [][]byte{
			recordtest.Batch(0, 1000, text), recordtest.Compress(t, recordtest.Batch(1, 1000, text)),
			recordtest.Pack(recordtest.Batch(2, 1000, text)),
		} {
			batch = recordtest.Transactional(batch, producer, 16, 0)
			keys.Encrypt(batch)
			l.append(1, batch)
		}
		l.append(1, recordtest.Marker(3, 1000, producer, 16, true))
		c := consumer{Query: Query{Form: AsExport}}
		defer c.Release()
		if err := c.read(l, 0, 100, 1<<20, 4); err != nil || c.Count != 4 {
			t.Fatalf("%d records: %v", c.Count, err)
		}
		for rest := slices.Concat(c.Records()...); len(rest) > 0; {
			h := record.DataHeader(rest)
			rec := rest[:h.Length]
			_, _, hasProducer := record.SequenceOf(rec)
			reason := record.VerifyBody(rec, &h, new([]byte))
			if reason != "" || h.Transactional || hasProducer || record.IsGap(rec) != (h.Offset == 3) {
				t.Errorf("%+v: %s", h, reason)
			}
			if h.Packed && recordbatch.Batch(rec[record.HeaderSize:]).Transactional() {
				t.Error("the Kafka batch is transactional")
			}
			rest = rest[h.Length:]
		}
		c.Form = AsStored // the export has not changed shared memory
		if err := c.read(l, 2, 1, 1<<20, 4); err != nil || !recordbatch.Batch(c.Stored()[0].Data[record.HeaderSize:]).Transactional() {
			t.Errorf("the stored batch is no longer transactional: %v", err)
		}
	})
}

func TestFilterAppliesToAnExportedImage(t *testing.T) {
	l, _ := filterLog(t, nil, false)
	c := consumer{Query: Query{Form: AsExport, Filter: func(b Batch) bool { return b.BaseOffset != 0 }}}
	defer c.Release()
	if err := c.read(l, 0, 100, 1<<20, 28); err != nil || c.Next != 8 {
		t.Fatalf("next offset %d: %v", c.Next, err)
	}
	runs, err := record.DecodeKept(slices.Concat(c.Records()...))
	if got := slices.Collect(runs.All()); err != nil || len(got) != 1 || got[0].First() != 4 || got[0].Count != 4 {
		t.Errorf("%d runs: %v", len(got), err)
	}
}

func TestReadPassesABoundedAmountOfHiddenBatches(t *testing.T) {
	l := &sliceLog{cached: true}
	for i := range uint64(6) {
		l.append(1, recordtest.Batch(i, 1000, make([]byte, maxHiddenBytes/4)))
	}
	c := consumer{Query: Query{Filter: func(Batch) bool { return false }}}
	if err := c.read(l, 0, 100, 1000, 6); err != nil || c.Next != 4 {
		t.Errorf("next offset %d: %v", c.Next, err)
	}
}
