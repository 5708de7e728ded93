package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/convert"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/wire"
)

// newMirrorRig returns the partition of a mirror topic.
func newMirrorRig(t *testing.T) *readersRig {
	k := &readersRig{kafkaRig: newKafkaRig(t)}
	put := metadata.PutMirror{Mirror: metadata.Mirror{
		MirrorSettings: wire.MirrorSettings{Name: "m", Profile: "p", Bootstrap: []string{"source.test:9092"}, Topics: ".*"}, SourceCluster: "c",
	}}
	k.require(k.r.commit(&metadata.Command{Operation: metadata.OpPutMirror, Body: put.Append(nil)}).Err)
	create := metadata.CreateMirrorTopic{Mirror: k.r.parts.Catalog().Mirror("m").ID}
	create.Topic.Name, create.Partitions = "copy", 1
	k.require(k.r.commit(&metadata.Command{Operation: metadata.OpCreateMirrorTopic, Body: create.Append(nil)}).Err)
	k.topic = k.r.parts.Catalog().KafkaTopic("copy")
	k.part = k.consumer(wire.Consumer{Kind: wire.ConsumerSingle}, wire.ID(k.topic.Stream), wire.ID(k.topic.ID), 0).Part
	until(t, "the partition leads", func() bool { return k.part.Running() && k.part.Leadership().Ready })
	return k
}

func (k *kafkaRig) require(err error) {
	if k.t.Helper(); err != nil {
		k.t.Fatal(err)
	}
}

func (k *kafkaRig) mirror(p *kmsg.FetchResponseTopicPartition) {
	k.t.Helper()
	converted, err := convert.Response(p, k.part.MirrorPosition().End, 1<<20)
	k.require(errors.Join(err, k.part.AppendMirrored(k.t.Context(), converted.Records)(k.t.Context())))
}

const sparseLogEnd = recordtest.SparseLogEnd

// mirrorSparseLog copies a log that begins and ends with gaps. The batch with offset 25 has the returned timestamp.
func (k *readersRig) mirrorSparseLog() (timestamp int64) {
	timestamp = time.Now().Add(-time.Hour).UnixMilli()
	batches := recordtest.SparseLog(timestamp)
	k.mirror(recordtest.KafkaResponse(batches...))
	for _, b := range batches {
		for _, offset := range b.Offsets {
			k.decided = append(k.decided, delivered{uint64(offset), fmt.Sprint("v", offset)})
		}
	}
	return timestamp
}

// fetchWrapped answers a mirror's fetch.
func (k *readersRig) fetchWrapped(offset uint64) *kmsg.FetchResponseTopicPartition {
	out := Fetched{Wrapped: true}
	defer out.Release()
	k.require(k.part.Fetch(k.t.Context(), k.topic, offset, 1<<20, ReadCommitted, k.budget, &out))
	p := &kmsg.FetchResponseTopicPartition{RecordBatches: slices.Concat(out.Batches...), LastStableOffset: int64(out.LastStable)}
	for _, a := range out.Aborts {
		p.AbortedTransactions = append(p.AbortedTransactions,
			kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: a.ProducerID, FirstOffset: int64(a.FirstOffset)})
	}
	return p
}

// polled returns the bytes of an Iggy poll of all messages.
func (k *kafkaRig) polled(form reader.Form) []byte {
	var out partition.PollResult
	defer out.Release()
	k.require(k.part.machine.Poll(partition.PollQuery{Strategy: wire.FromOffset(0), Count: 1000, Form: form}, &out))
	return slices.Concat(out.Records()...)
}

func TestReadersOfASparseLog(t *testing.T) {
	t.Parallel()
	k := newMirrorRig(t)
	timestamp := k.mirrorSparseLog()
	for at, want := range map[int64]int64{0: 10, timestamp - 1: 15, timestamp: 25, timestamp + 2: -1, NewestRecord: 3e9 + 1} {
		byRecord, err := k.part.SearchRecordTime(t.Context(), k.topic, at, ReadCommitted, k.budget)
		k.require(err)
		byAppend, err := k.part.ListOffsets(t.Context(), k.topic, at, ReadCommitted, k.budget)
		if byRecord.Offset != want || byAppend != byRecord {
			t.Errorf("time %d: %+v and %+v, %v; want offset %d", at, byRecord, byAppend, err, want)
		}
	}
	if out, _ := k.fetch(12, 1); !recordbatch.Batch(out.Batches[0]).HasAppendTime() {
		t.Error("the timestamp type is lost")
	}
	for _, start := range []uint64{0, 5, 11, 13, 16, 17, 26, 1e9, 3e9 + 2, 5e9, sparseLogEnd} {
		if got, err := k.part.DeleteRecords(t.Context(), k.topic, int64(start)); got != start {
			t.Fatalf("the log starts at %d, want %d: %v", got, start, err)
		}
		k.decided = slices.DeleteFunc(k.decided, func(d delivered) bool { return d.offset < start })
		for level, maxBytes := range map[Isolation]int{ReadCommitted: 1, ReadUncommitted: 1 << 20} {
			if got, end := k.consumeKafka(level, start, maxBytes); !slices.Equal(got, k.decided) || end != sparseLogEnd {
				t.Errorf("level %d from %d: %v up to %d", level, start, got, end)
			}
		}
		if lag := k.lagAt(wire.ConsumerKafkaGroup, start); (lag.Messages() == 0) != (len(k.decided) == 0) {
			t.Errorf("lag at %d: %+v", start, lag)
		}
	}
	if got := k.part.MirrorPosition(); got != (MirrorPosition{Start: sparseLogEnd, End: sparseLogEnd, Epoch: 99}) {
		t.Errorf("%+v", got)
	}
}

func TestAppendMirroredUntilTheEnd(t *testing.T) {
	t.Parallel()
	k, ctx := newMirrorRig(t), t.Context()
	submit := func(from, to uint64) func(context.Context) error {
		gap, err := convert.Gap(from, to)
		k.require(err)
		return k.part.AppendMirrored(ctx, gap)
	}
	skip, pipelined := func(from, to uint64) error { return submit(from, to)(ctx) }, submit(0, 5)
	for i, step := range [][2]error{
		{skip(5, 7), nil}, {pipelined(ctx), nil}, {skip(7, 7), nil},
		{skip(8, 1e10), wire.ErrInvalidOffset}, {k.part.AppendMirrored(ctx, []MirrorRecord{{}})(ctx), wire.ErrInvalidOffset},
		{k.produce(captured(t, "librdkafka-none")), command.ErrMirrorTopic},
		{k.part.EndMirror(ctx), nil}, {k.part.EndMirror(ctx), nil},
		{skip(7, 8), command.ErrMirrorConflict}, {k.produce(captured(t, "librdkafka-none")), nil},
	} {
		if !errors.Is(step[0], step[1]) {
			t.Errorf("step %d: %v, want %v", i, step[0], step[1])
		}
	}
	if got := k.part.MirrorPosition(); got != (MirrorPosition{End: 7, Epoch: -1, Ended: true}) {
		t.Errorf("%+v", got)
	}
}

func TestSparseLogIsRestoredAndMirroredAgain(t *testing.T) {
	t.Parallel()
	first, restored, chained := newMirrorRig(t), newKafkaRig(t), newMirrorRig(t)
	first.mirrorSparseLog()
	c := first.part.Consumer(first.topic, wire.Consumer{Kind: wire.ConsumerSingle}, first.Client)
	for next := uint64(0); next < sparseLogEnd; next = restored.part.machine.NextOffset() {
		var out Polled
		first.require(c.Export(t.Context(), &wire.ExportMessages{Offset: next, Packed: true, Gaps: true}, 1<<20, first.budget, &out))
		request := &wire.RestoreMessages{Records: slices.Concat(out.Records()...)}
		for range 2 { // a repeated request is compared with the log
			_, err := restored.part.Restore(t.Context(), restored.Origin, request, first.budget)
			first.require(err)
		}
		out.Release()
	}
	for at := (MirrorPosition{}); at.End < sparseLogEnd; {
		chained.mirror(first.fetchWrapped(at.End))
		at = chained.part.MirrorPosition()
		if epoch, found := convert.EpochAt(first.fetchWrapped(at.End-1), at.End-1); !found || epoch != at.Epoch {
			t.Fatalf("%+v, and the source has epoch %d", at, epoch)
		}
	}
	want := first.polled(reader.AsMessages)
	if len(want) == 0 || !bytes.Equal(restored.polled(reader.AsMessages), want) || !bytes.Equal(chained.polled(reader.AsMessages), want) {
		t.Error("the polls differ")
	}
}

func TestMirrorOfWhippetGivesIdenticalPolls(t *testing.T) {
	source, target := newReadersRig(t), newMirrorRig(t)
	typed, _ := wire.BuildBatch(nil, []wire.Message{
		{ID: wire.NewID(), OriginTimestamp: 123_456, Payload: []byte("x"), Headers: wire.Headers{wire.Header("n", wire.Uint8Value(7))}},
	})
	source.send(&partition.Send{Batch: typed, Client: wire.U128{Lo: 5}, User: 6, Request: 7})
	for format := range batchFormats {
		source.write(noProducer, format, 3)
		source.write(1, format, 2)
		source.write(2, format, 2)
		source.end(1, format != kafkaBatch)
		source.end(2, format == kafkaBatch)
	}
	source.write(1, iggyBatch, 1) // stays open
	p := source.fetchWrapped(0)
	if origin := record.GetOrigin(p.RecordBatches[recordbatch.HeaderSize:]); origin != (record.Origin{}) {
		t.Errorf("the wrapper reveals %+v", origin)
	}
	target.mirror(p)
	var unwrapped []delivered
	source.require(convert.EachBatch(p, 0, func(b recordbatch.Batch, visible bool) error {
		return convert.EachRecord(b, func(r recordbatch.Record) error {
			if visible {
				unwrapped = append(unwrapped, delivered{uint64(r.Offset), string(r.Value)})
			}
			return nil
		})
	}))
	if fetched, _ := target.consumeKafka(ReadCommitted, 0, 1<<20); !slices.Equal(unwrapped, fetched) {
		t.Errorf("the wrappers have %v, and the copy %v", unwrapped, fetched)
	}
	for _, form := range []reader.Form{reader.AsMessages, reader.AsCompressed} {
		if !bytes.Equal(target.polled(form), source.polled(form)) || target.part.MirrorPosition().End != uint64(p.LastStableOffset) {
			t.Errorf("form %d: the polls or the ends differ", form)
		}
	}
}
