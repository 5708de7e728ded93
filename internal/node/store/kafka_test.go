package store

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/wire"
)

// kafkaRig is the partition of topic s/t.
type kafkaRig struct {
	*peer

	topic *metadata.Topic
	part  *Partition
}

func newKafkaRig(t *testing.T) *kafkaRig {
	p := newRig(t).connect()
	p.login()
	stream, topic := p.topicOf(0)
	c := p.consumer(wire.Consumer{Kind: wire.ConsumerSingle}, stream, topic, 0)
	until(t, "the partition leads", func() bool { return c.Part.Running() && c.Part.Leadership().Ready })
	return &kafkaRig{p, c.topic, c.Part}
}

// captured returns a batch of five records that a real client has sent.
func captured(t *testing.T, name string) recordbatch.Batch {
	b, err := os.ReadFile("../../protocol/recordbatch/testdata/" + name + ".batch")
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (k *kafkaRig) produce(b recordbatch.Batch) error {
	sum, err := recordbatch.Check(b, 1<<20)
	if err != nil {
		k.t.Fatal(err)
	}
	if code := k.part.Produce(k.t.Context(), 0, newCountedRecord(b), sum, Submit{}, k); code != 0 {
		return code
	}
	return <-k.outcomes
}

// fill stores a Kafka batch at offsets 0 to 4, an Iggy message at 5, and a compressed Kafka batch at 6 to 10.
func (k *kafkaRig) fill() (first, last recordbatch.Batch) {
	first, last = captured(k.t, "librdkafka-none"), captured(k.t, "kafka-python-zstd")
	err := k.produce(first)
	k.say(0, "from Iggy")
	if err = errors.Join(err, k.produce(last)); err != nil {
		k.t.Fatal(err)
	}
	return first, last
}

func (k *kafkaRig) fetch(offset uint64, maxBytes int) (*Fetched, error) {
	out := new(Fetched)
	k.t.Cleanup(out.Release)
	return out, k.part.Fetch(k.t.Context(), k.topic, offset, maxBytes, ReadUncommitted, k.budget, out)
}

func TestTooOldHasAStatusOfItsOwn(t *testing.T) {
	t.Parallel()
	if status := newKafkaRig(t).part.StatusOf(partition.ErrTooOld); status != 85 {
		t.Errorf("status %d", status)
	}
}

func TestFetch(t *testing.T) {
	t.Parallel()
	k := newKafkaRig(t)
	if out, err := k.fetch(0, 1000); err != nil || len(out.Batches) != 0 || out.End.Passed(k.r.parts.Catalog()) {
		t.Fatalf("an empty partition: %d batches, %v", len(out.Batches), err)
	}
	first, last := k.fill()
	for offset, base := range []int64{0, 0, 0, 0, 0, 5, 6, 6, 6, 6, 6} {
		out, err := k.fetch(uint64(offset), 1)
		if err != nil || len(out.Batches) != 1 || recordbatch.Batch(out.Batches[0]).BaseOffset() != base || out.HighWatermark != 11 {
			t.Fatalf("offset %d: %d batches, high watermark %d, %v", offset, len(out.Batches), out.HighWatermark, err)
		}
		out.Release()
	}
	out, err := k.fetch(2, 1<<20)
	if err != nil || len(out.Batches) != 3 || out.Size != len(slices.Concat(out.Batches...)) {
		t.Fatalf("%d batches, %v", len(out.Batches), err)
	}
	if !bytes.Equal(out.Batches[0][16:], first[16:]) || !bytes.Contains(out.Batches[1], []byte("from Iggy")) ||
		!bytes.Equal(out.Batches[2][16:], last[16:]) {
		t.Error("the batches differ from what was produced")
	}
	for _, b := range out.Batches {
		if _, err := recordbatch.Check(b, 1<<20); err != nil || uint64(recordbatch.Batch(b).LeaderEpoch()) != k.part.Leadership().Term {
			t.Errorf("leader epoch %d, %v", recordbatch.Batch(b).LeaderEpoch(), err)
		}
	}
	if out.Release(); k.r.parts.cfg.Memory[memory.Polls].Used() != 0 {
		t.Error("memory is still charged")
	}
	if out, err := k.fetch(12, 1000); !errors.Is(err, wire.ErrInvalidOffset) || out.HighWatermark != 11 {
		t.Errorf("beyond the end: %v", err)
	}
	k.budget.held.Store(MaxUnwritten)
	if out, err := k.fetch(0, 1000); err != nil || len(out.Batches) != 0 || out.HighWatermark != 11 {
		t.Errorf("with the budget used up: %d batches, %v", len(out.Batches), err)
	}
}

func TestPollUnpacksKafkaBatches(t *testing.T) {
	t.Parallel()
	k := newKafkaRig(t)
	k.fill()
	for from := range uint64(11) {
		payload, err := k.do(&wire.PollMessages{
			Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name("s"), Topic: wire.Name("t"), Strategy: wire.FromOffset(from), Count: 3,
		})
		var polled wire.PolledMessages
		if err = errors.Join(err, polled.Decode(payload)); err != nil || uint64(polled.Count) != min(3, 11-from) {
			t.Fatalf("offset %d: %d messages, %v", from, polled.Count, err)
		}
		next := from
		for b := range polled.Batches() {
			if err := b.Verify(); err != nil || b.FirstOffset() != next {
				t.Fatalf("offset %d: a batch from %d, %v", next, b.FirstOffset(), err)
			}
			next = b.LastOffset() + 1
		}
	}
	if k.r.parts.cfg.Memory[memory.Unpacked].Used() == 0 {
		t.Error("the cache is not in its account")
	}
}

func TestListOffsets(t *testing.T) {
	t.Parallel()
	k := newKafkaRig(t)
	check := func(want map[int64]int64) {
		t.Helper()
		for timestamp, offset := range want {
			if got, err := k.part.ListOffsets(t.Context(), k.topic, timestamp, ReadUncommitted, k.budget); err != nil || got.Offset != offset {
				t.Errorf("timestamp %d: %+v, %v; want offset %d", timestamp, got, err, offset)
			}
		}
	}
	check(map[int64]int64{LatestOffset: 0, EarliestOffset: 0, NewestRecord: -1, 0: -1})
	k.fill()
	newest, _ := k.part.ListOffsets(t.Context(), k.topic, NewestRecord, ReadUncommitted, k.budget)
	check(map[int64]int64{LatestOffset: 11, EarliestOffset: 0, NewestRecord: 10, 0: 0, newest.Timestamp + 1: -1, 1 << 62: -1})
}

// Produce requests with such a batch are refused, but earlier releases stored it.
func TestStoredGzipMembersAreReadAndRestored(t *testing.T) {
	t.Parallel()
	plain := captured(t, "librdkafka-none")
	members := bytes.NewBuffer(slices.Clone(plain[:recordbatch.HeaderSize]))
	for half := range slices.Chunk(plain[recordbatch.HeaderSize:], len(plain)/2) {
		w := gzip.NewWriter(members)
		if _, err := w.Write(half); err != nil || w.Close() != nil {
			t.Fatal(err)
		}
	}
	b := recordbatch.Batch(members.Bytes())
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	b[22] |= byte(recordbatch.Gzip)
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	if sum, err := recordbatch.Check(b, 1<<20); err != nil || recordbatch.CheckFraming(b, sum) == nil {
		t.Fatalf("the batch is invalid, or has one member: %v", err)
	}

	source, target := newKafkaRig(t), newKafkaRig(t)
	var out Polled
	defer out.Release()
	c := source.part.Consumer(source.topic, wire.Consumer{Kind: wire.ConsumerSingle}, source.Client)
	export := &wire.ExportMessages{Packed: true}
	if err := errors.Join(source.produce(b), c.Export(t.Context(), export, 1<<20, source.budget, &out)); err != nil {
		t.Fatal(err)
	}
	restore := &wire.RestoreMessages{Records: slices.Concat(out.Records()...)}
	if _, err := target.part.Restore(t.Context(), target.Origin, restore, target.budget); err != nil {
		t.Fatal(err)
	}
	payload, err := target.do(&wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name("s"), Topic: wire.Name("t"), Strategy: wire.FromFirst(), Count: 10,
	})
	var polled wire.PolledMessages
	if err = errors.Join(err, polled.Decode(payload)); err != nil || polled.Count != 5 {
		t.Errorf("polled %d of 5 messages: %v", polled.Count, err)
	}
}

func TestExportAndRestorePackedRecords(t *testing.T) {
	t.Parallel()
	source, target := newKafkaRig(t), newKafkaRig(t)
	source.fill()
	export := func(k *kafkaRig, packed bool) []byte {
		var out Polled
		defer out.Release()
		c := k.part.Consumer(k.topic, wire.Consumer{Kind: wire.ConsumerSingle}, k.Client)
		if err := c.Export(t.Context(), &wire.ExportMessages{Packed: packed}, 1<<20, k.budget, &out); err != nil || out.Count != 11 {
			t.Fatalf("export: %d messages, %v", out.Count, err)
		}
		return slices.Concat(out.Records()...)
	}
	restore := func(records []byte) error {
		_, err := target.part.Restore(t.Context(), target.Origin, &wire.RestoreMessages{Records: records}, target.budget)
		return err
	}
	if err := new(wire.PolledMessages).Decode(append(wire.AppendPollPrefix(nil, 0, 10, 11), export(source, false)...)); err != nil {
		t.Errorf("the export for an older client: %v", err)
	}
	records := export(source, true)
	corrupt := slices.Clone(records)
	if corrupt[400] ^= 1; restore(corrupt) == nil {
		t.Error("a corrupt record was restored")
	}
	if err := errors.Join(restore(records), restore(records)); err != nil || !bytes.Equal(export(target, true), records) {
		t.Errorf("the restored records differ: %v", err)
	}
	other := newKafkaRig(t)
	other.say(0, "shifts the offsets")
	if _, err := other.part.Restore(t.Context(), other.Origin, &wire.RestoreMessages{Records: records}, other.budget); err == nil {
		t.Error("restored over other messages")
	}
}
