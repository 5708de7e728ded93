package mirror

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/recordtest"
	"github.com/whippetmq/whippet/wire"
)

// digestsOf returns a side that yields one batch per read.
func digestsOf(batches ...recordtest.KafkaBatch) digestQueue {
	return digestQueue{read: func(_ context.Context, from uint64) ([]recordDigest, uint64, error) {
		i := slices.IndexFunc(batches, func(b recordtest.KafkaBatch) bool { return uint64(b.Next) > from })
		return digestResponse(recordtest.KafkaResponse(batches[i]), from)
	}}
}

func TestComparison(t *testing.T) {
	type batch = recordtest.KafkaBatch
	tombstone := func(r *kmsg.Record) { r.Value = nil }
	for _, want := range []struct {
		offset                   int64 // of the mirror's record in place of the source's at offset 5
		edit                     func(*kmsg.Record)
		difference               string
		next, records, compacted uint64
	}{
		{5, tombstone, "", 8, 3, 0},
		{5, func(r *kmsg.Record) { r.Value = []byte{} }, "the values differ", 5, 2, 0},
		{5, func(r *kmsg.Record) { r.Value, r.Key = nil, nil }, "the keys differ", 5, 2, 0},
		{5, func(r *kmsg.Record) { r.Value, r.Headers = nil, []kmsg.Header{{}} }, "the headers differ", 5, 2, 0},
		{5, func(r *kmsg.Record) { r.Value, r.TimestampDelta64 = nil, 1 }, "the timestamps differ", 5, 2, 0},
		{4, nil, "only the mirror has a record", 4, 2, 0},
		{6, nil, "only the source has a record", 5, 2, 0},
		{6, nil, "", 8, 2, 2},
	} {
		c := comparison{
			source: digestsOf(batch{Next: 3, Offsets: []int64{0, 1, 2}}, recordtest.KafkaMarker(3, 1, true),
				batch{Base: 5, Next: 9, Offsets: []int64{5, 8}, Edit: tombstone}),
			local: digestsOf(batch{Next: 2, Offsets: []int64{1}}, batch{Base: 2, Next: 3, Offsets: []int64{2}},
				batch{Base: 4, Next: 8, Offsets: []int64{want.offset}, Edit: want.edit}),
			compacts: want.compacted > 0,
		}
		for c.begin(1, 8); !c.done(); {
			if err := c.advance(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if c.MirrorVerification != (wire.MirrorVerification{
			From: 1, Next: want.next, End: 8, Records: want.records, Compacted: want.compacted, Difference: want.difference,
		}) {
			t.Errorf("got %+v, want %+v", c.MirrorVerification, want)
		}
	}
}

func TestDigestsAreBoundedAndMakeProgress(t *testing.T) {
	large := recordtest.KafkaBatch{Next: maxDigests + 5}
	for offset := range large.Next {
		large.Offsets = append(large.Offsets, offset)
	}
	if digests, next, err := digestResponse(recordtest.KafkaResponse(large), 1); len(digests) != maxDigests || next != maxDigests+1 {
		t.Errorf("%d digests up to offset %d, %v", len(digests), next, err)
	}
	if _, _, err := digestResponse(recordtest.KafkaResponse(), 0); err == nil {
		t.Error("an empty response passes")
	}
}
