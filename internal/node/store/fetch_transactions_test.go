package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/protocol/txn"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
	"github.com/whippetmq/whippet/wire"
)

// readersRig writes transactions to a partition, and reads them as Kafka's and Iggy's consumers do.
type readersRig struct {
	*kafkaRig

	number  txn.Number
	writers map[int64]*transactionWriter
	decided []delivered // plain and committed messages
}

type transactionWriter struct {
	grant   txn.Grant
	written []delivered
}

type delivered struct {
	offset uint64
	value  string
}

// The formats in which a batch is written.
const (
	iggyBatch = iota
	compressedBatch
	kafkaBatch
	batchFormats
)

// noProducer writes outside transactions.
const noProducer = -1

func newReadersRig(t *testing.T) *readersRig {
	t.Parallel()
	return &readersRig{kafkaRig: newKafkaRig(t), writers: map[int64]*transactionWriter{}}
}

func crcOf(batch []byte) int32 {
	return int32(crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
}

// write appends count messages, whose timestamp is 1000 plus their offset if the format is Kafka's.
func (k *readersRig) write(producer int64, format, count int) {
	k.t.Helper()
	w, base := k.writers[producer], k.part.Stats().NextOffset
	if w == nil {
		if w = new(transactionWriter); producer != noProducer {
			k.number++
			w.grant = txn.Grant{Producer: txn.Producer{ID: producer, Epoch: int16(k.number)}, Number: k.number, Seen: k.part.Seen()}
			k.writers[producer] = w
		}
	}
	sequence := int32(len(w.written))
	kafka := kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: int32(count - 1), NumRecords: int32(count), ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		FirstTimestamp: 1000 + int64(base), MaxTimestamp: 1000 + int64(base),
	}
	var messages []wire.Message
	for i := range count {
		value := bytes.Repeat(fmt.Append(nil, base+uint64(i), " "), 100)
		r := kmsg.Record{OffsetDelta: int32(i), Value: value}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		kafka.Records, messages = r.AppendTo(kafka.Records), append(messages, wire.Message{Payload: value})
		w.written = append(w.written, delivered{base + uint64(i), string(value)})
	}
	if producer == noProducer {
		k.decided = append(k.decided, w.written...)
	} else {
		kafka.Attributes, kafka.ProducerID, kafka.ProducerEpoch, kafka.FirstSequence = 0x10, producer, w.grant.Producer.Epoch, sequence
	}
	if format == kafkaBatch {
		kafka.Length = int32(49 + len(kafka.Records))
		kafka.CRC = crcOf(kafka.AppendTo(nil))
		sum, err := recordbatch.Check(kafka.AppendTo(nil), 1<<20)
		if err != nil {
			k.t.Fatal(err)
		}
		k.await(k.part.Produce(k.t.Context(), 0, newCountedRecord(kafka.AppendTo(nil)), sum, Submit{Grant: w.grant}, k))
		return
	}
	batch, _ := wire.BuildBatch(nil, messages)
	if format == compressedBatch {
		batch, _ = compressed.Compress(nil, batch, compressed.LZ4)
	}
	k.send(&partition.Send{Batch: batch, Grant: w.grant, Sequence: sequence})
}

func (k *readersRig) send(s *partition.Send) {
	k.t.Helper()
	s.Done = func(s *partition.Send) { k.outcomes <- s.Err }
	k.await(k.part.Send(k.t.Context(), s, Submit{}))
}

func (k *readersRig) await(submitted wire.ErrorCode) {
	k.t.Helper()
	if submitted != 0 {
		k.t.Fatal(submitted)
	} else if err := <-k.outcomes; err != nil {
		k.t.Fatal(err)
	}
}

func (k *readersRig) end(producer int64, commit bool) {
	k.t.Helper()
	w := k.writers[producer]
	marker := txn.Marker{Producer: w.grant.Producer, Number: w.grant.Number, Commit: commit}
	k.part.EndTransaction(k.t.Context(), marker, func(_ bool, err error) { k.outcomes <- err })
	k.await(0)
	if delete(k.writers, producer); commit {
		k.decided = append(k.decided, w.written...)
	}
}

// expected returns the messages from an offset on that consumers must see, and the last stable offset.
func (k *readersRig) expected(from uint64) (_ []delivered, stable uint64) {
	stable = k.part.Stats().NextOffset
	for _, w := range k.writers {
		stable = min(stable, w.written[0].offset)
	}
	slices.SortFunc(k.decided, func(a, b delivered) int { return cmp.Compare(a.offset, b.offset) })
	return slices.DeleteFunc(slices.Clone(k.decided), func(d delivered) bool { return d.offset < from || d.offset >= stable }), stable
}

func (k *readersRig) fetchAt(level Isolation, offset uint64, maxBytes int, out *Fetched) {
	k.t.Helper()
	if err := k.part.Fetch(k.t.Context(), k.topic, offset, maxBytes, level, k.budget, out); err != nil {
		k.t.Fatalf("fetch from %d: %v", offset, err)
	}
}

// consumeKafka filters as KIP-98 has a consumer do: a producer counts as aborted from the first offset of a listed transaction up to its
// next abort marker, within one response. It returns the position at which the fetches become empty.
func (k *readersRig) consumeKafka(level Isolation, position uint64, maxBytes int) (got []delivered, _ uint64) {
	var f Fetched
	defer f.Release()
	for k.fetchAt(level, position, maxBytes, &f); len(f.Batches) > 0; k.fetchAt(level, position, maxBytes, &f) {
		aborts, aborted := f.Aborts, map[int64]bool{}
		for _, data := range f.Batches {
			var b kmsg.RecordBatch
			if err := b.ReadFrom(data); err != nil || b.CRC != crcOf(data) || int(b.Length) != len(data)-12 {
				k.t.Fatalf("batch %x: %v", data, err)
			}
			last := uint64(b.FirstOffset) + uint64(b.LastOffsetDelta)
			for ; len(aborts) > 0 && aborts[0].FirstOffset <= last; aborts = aborts[1:] {
				aborted[aborts[0].ProducerID] = true
			}
			for rest := b.Records; len(rest) > 0; {
				var r kmsg.Record
				if err := r.ReadFrom(rest); err != nil {
					k.t.Fatal(err)
				}
				size, n := binary.Varint(rest)
				rest = rest[n+int(size):]
				switch offset := uint64(b.FirstOffset) + uint64(r.OffsetDelta); {
				case b.Attributes&0x20 != 0:
					aborted[b.ProducerID] = aborted[b.ProducerID] && r.Key[3] != 0
				case offset >= position && (b.Attributes&0x10 == 0 || !aborted[b.ProducerID]):
					got = append(got, delivered{offset, string(r.Value)})
				}
			}
			position = last + 1
		}
	}
	return got, position
}

func (k *readersRig) consumeIggy(position uint64, count uint32) (got []delivered) {
	for {
		payload, err := k.do(&wire.PollMessages{
			Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name("s"), Topic: wire.Name("t"), Strategy: wire.FromOffset(position),
			Count: count,
		})
		var polled wire.PolledMessages
		if err = cmp.Or(err, polled.Decode(payload)); err != nil {
			k.t.Fatal(err)
		}
		for m := range polled.Messages() {
			got, position = append(got, delivered{m.Offset, string(m.Payload)}), m.Offset+1
		}
		if polled.CurrentOffset+1 < position {
			k.t.Fatalf("the current offset %d looks like a purge to a consumer at %d", polled.CurrentOffset, position)
		} else if polled.Count == 0 {
			return got
		}
	}
}

func (k *readersRig) lagAt(kind wire.ConsumerKind, position uint64) wire.Lag {
	k.t.Helper()
	if kind != wire.ConsumerKafkaGroup {
		if _, err := k.do(&wire.StoreConsumerOffset{
			Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name("s"), Topic: wire.Name("t"), Offset: position - 1,
		}); err != nil {
			k.t.Fatal(err)
		}
	}
	lags, err := k.part.Lags(k.t.Context(), []wire.Lag{{Kind: kind, ID: 1, Stored: true, Offset: position}}, 0, k.budget)
	if err != nil {
		k.t.Fatal(err)
	}
	return lags[0]
}

func TestKafkaAndIggyConsumersGetTheSameMessages(t *testing.T) {
	k, rng := newReadersRig(t), rand.New(rand.NewPCG(testseed.Get(t), 0))
	for step := range 500 {
		start, next := k.part.Stats().FirstOffset, k.part.Stats().NextOffset
		switch producer, n := rng.Int64N(3), rng.IntN(30); { // a gap's marker has producer 0 too
		case n == 0:
			at := record.Position{Offset: next, Timestamp: k.r.parts.cfg.Clock.Now()}
			k.send(&partition.Send{Batch: record.AppendGap(nil, at, 1+rng.Uint32N(9)), Restored: true})
		case n < 4:
			k.write(noProducer, rng.IntN(batchFormats), 1+rng.IntN(3))
		case n < 16 && k.writers[producer] != nil:
			k.end(producer, rng.IntN(2) == 0)
		default:
			k.write(producer, rng.IntN(batchFormats), 1+rng.IntN(3))
		}
		if step%50 == 49 {
			var err error
			if start, err = k.part.DeleteRecords(t.Context(), k.topic, int64(start+rng.Uint64N(next-start+1))); err != nil {
				t.Fatal(err)
			}
		}
		from := start + rng.Uint64N(k.part.Stats().NextOffset-start+1)
		want, stable := k.expected(from)
		fetched, position := k.consumeKafka(ReadCommitted, from, 1<<rng.IntN(16))
		polled := k.consumeIggy(from, 1<<rng.IntN(7))
		if !slices.Equal(fetched, want) || !slices.Equal(polled, want) || position != max(from, stable) {
			t.Fatalf("step %d, from %d: fetched %d messages up to %d, polled %d, want %d up to %d", step, from, len(fetched), position,
				len(polled), len(want), stable)
		}
		if len(want) == 0 {
			continue
		}
		for _, l := range []wire.Lag{
			k.lagAt(wire.ConsumerSingle, want[len(want)-1].offset+1),
			k.lagAt(wire.ConsumerKafkaGroup, want[len(want)-1].offset+1), k.lagAt(wire.ConsumerKafkaGroup, position),
		} {
			if open := stable < k.part.Stats().NextOffset; open && (l.End != k.part.Stats().NextOffset || l.Messages() == 0 || l.Waiting == 0) {
				t.Fatalf("step %d: a consumer that waits for a transaction has %+v", step, l)
			} else if !open && (l.Messages() != 0 || l.Waiting != 0) {
				t.Fatalf("step %d: a consumer that has read everything has %+v", step, l)
			}
		}
		if l := k.lagAt(wire.ConsumerKafkaGroup, from); l.Messages() < uint64(len(want)) || l.Waiting == 0 {
			t.Fatalf("step %d: a consumer with %d messages to read has %+v", step, len(want), l)
		}
	}
}

func TestFetchAtBothIsolationLevels(t *testing.T) {
	k := newReadersRig(t)
	k.write(noProducer, kafkaBatch, 1)
	k.write(7, kafkaBatch, 2)
	var committed, uncommitted Fetched
	defer committed.Release()
	defer uncommitted.Release()
	k.fetchAt(ReadCommitted, 2, 1<<20, &committed) // between the stable offset and the high watermark
	k.fetchAt(ReadUncommitted, 0, 1<<20, &uncommitted)
	if committed.Size != 0 || committed.LastStable != 1 || committed.HighWatermark != 3 || len(uncommitted.Batches) != 2 ||
		uncommitted.LastStable != 1 {
		t.Errorf("got %+v and %+v", committed, uncommitted)
	}
	iggy := k.consumer(wire.SingleConsumer(wire.ID(1)), wire.Name("s"), wire.Name("t"), 0)
	passed := func(what string, want ...bool) {
		t.Helper()
		cat := k.r.parts.Catalog()
		if got := []bool{uncommitted.End.Passed(cat), committed.End.Passed(cat), iggy.EndAt(1).Passed(cat)}; !slices.Equal(got, want) {
			t.Errorf("%s wakes %v, want %v", what, got, want)
		}
	}
	passed("nothing", false, false, false)
	k.write(7, iggyBatch, 1)
	passed("a batch of an open transaction", true, false, false)
	k.end(7, false)
	passed("an abort", true, true, false)
	k.write(7, kafkaBatch, 1)
	k.end(7, true)
	passed("a commit", true, true, true)

	for offset, want := range map[uint64]int{0: 1, 4: 1, 5: 0} {
		if k.fetchAt(ReadCommitted, offset, 1<<20, &committed); len(committed.Aborts) != want {
			t.Errorf("from %d: aborts %v", offset, committed.Aborts)
		}
	}
	if got, position := k.consumeKafka(ReadUncommitted, 0, 1); len(got) != 5 || position != 7 {
		t.Errorf("read_uncommitted got %d messages up to %d", len(got), position)
	}
	// After the timestamps: producer, epoch, sequence, count, and the record with its key and value.
	for offset, want := range map[uint64]string{
		4: "0000000000000007" + "0001" + "ffffffff" + "00000001" + "20000000" + "0800000000" + "0c000000000000" + "00",
		6: "0000000000000007" + "0002" + "ffffffff" + "00000001" + "20000000" + "0800000001" + "0c000000000000" + "00",
	} {
		k.fetchAt(ReadUncommitted, offset, 1, &uncommitted)
		if b := uncommitted.Batches[0]; len(b) != 78 || b[22] != 0x30 || hex.EncodeToString(b[43:]) != want {
			t.Errorf("the marker at %d is %x", offset, b)
		}
	}
}

func TestListOffsetsWithTransactions(t *testing.T) {
	k := newReadersRig(t)
	k.write(1, kafkaBatch, 1)
	k.end(1, true) // its timestamp is the highest
	k.write(1, kafkaBatch, 1)
	for _, c := range []struct{ timestamp, uncommitted, committed int64 }{
		{LatestOffset, 3, 2}, {EarliestOffset, 0, 0}, {1000, 0, 0}, {1001, 2, -1}, {1003, -1, -1}, {NewestRecord, 2, -1},
	} {
		for level, want := range map[Isolation]int64{ReadUncommitted: c.uncommitted, ReadCommitted: c.committed} {
			search := k.part.SearchRecordTime
			if c.timestamp == LatestOffset || c.timestamp == EarliestOffset {
				search = k.part.ListOffsets
			}
			if got, err := search(t.Context(), k.topic, c.timestamp, level, k.budget); err != nil || got.Offset != want {
				t.Errorf("timestamp %d at level %d: got %+v, %v, want %d", c.timestamp, level, got, err, want)
			}
		}
	}
}

func TestBacklogWithTransactions(t *testing.T) {
	k := newReadersRig(t)
	k.write(1, iggyBatch, 2)
	k.end(1, true)
	k.write(1, iggyBatch, 2)
	k.end(1, false)
	k.write(1, iggyBatch, 2)
	c := k.consumer(wire.SingleConsumer(wire.ID(1)), wire.Name("s"), wire.Name("t"), 0)
	check := func(from wire.PollingStrategy, start, count, current uint64) Backlog {
		t.Helper()
		b, err := c.Backlog(t.Context(), from, 1, k.budget)
		if err != nil || b.Start != start || b.Count() != count || b.CurrentOffset() != current {
			t.Errorf("%+v: start %d, count %d, current offset %d, %v", from, b.Start, b.Count(), b.CurrentOffset(), err)
		}
		return b
	}
	check(wire.FromFirst(), 0, 2, 1)
	check(wire.FromLast(), 1, 1, 1)
	check(wire.FromOffset(2), 2, 0, 1)
	check(wire.FromOffset(7), 7, 0, 6)

	k.write(noProducer, iggyBatch, 1) // now hidden offsets precede the readable end
	var size BacklogSize
	if err := size.Measure(t.Context(), check(wire.FromLast(), 1, 5, 5), 1<<20, k.budget); err != nil || size.Bytes > 1000 {
		t.Errorf("one message measures %d bytes: %v", size.Bytes, err)
	}
}
