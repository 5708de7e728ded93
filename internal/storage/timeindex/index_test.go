package timeindex

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testalloc"
	"github.com/whippetmq/whippet/wire"
)

func TestFullIndexKeepsItsBoundsAndEvenSpans(t *testing.T) {
	t.Parallel()
	const n = 20 * maxSpans
	stamp := func(offset uint64) int64 { return int64(offset * 7919 % 100_003) }
	appended, refined, mixed := new(Index), new(Index), new(Index)
	refined.Append(Unread(0, n, SpanBytes()))
	for i := range uint64(n) {
		appended.Append(Span{First: i, End: i + 1, Newest: stamp(i), Bytes: SpanBytes()})
		mixed.Append(Span{First: i, End: i + 1, Newest: stamp(i), Bytes: SpanBytes(), Loose: i%2 == 0})
	}
	for i, _, ok := refined.NextLoose(0); ok; i, _, ok = refined.NextLoose(i + 1) {
		refined.Refine(Span{First: i, End: i + 1, Newest: stamp(i), Bytes: SpanBytes()})
	}
	for _, x := range []*Index{appended, refined, mixed} {
		spans := x.Spans(0, n)
		for _, s := range spans {
			want := None
			for i := s.First; i < s.End; i++ {
				want = max(want, stamp(i))
			}
			if s.Newest != want || s.End-s.First > n/2000 {
				t.Fatalf("%+v has timestamps up to %d", s, want)
			}
		}
		if len(spans) > maxSpans {
			t.Errorf("%d spans", len(spans))
		}
	}
}

func TestEncoding(t *testing.T) {
	t.Parallel()
	encoded, want := []byte{10, 4, 20, 12, 0, 2, 21, 18}, []Span{{5, 7, 10, 3, false}, {7, 8, None, 4, true}}
	if x := Decode(encoded, 8); !slices.Equal(x.spans, want) || !slices.Equal(x.Encode(nil), encoded) {
		t.Errorf("decoded %+v, encoded %v", x.spans, x.Encode(nil))
	}
	for name, x := range map[string]*Index{
		"beyond the end": Decode(encoded, 7), "truncated": Decode(encoded[:7], 8), "empty span": Decode([]byte{0, 0, 0, 0}, 8),
		"gap": Decode([]byte{0, 2, 0, 0, 2, 2, 0, 0}, 8),
	} {
		if got := x.Spans(0, 8); !slices.Equal(got, []Span{Unread(0, 8, 0)}) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestSpanOfAgreesWithDecodedMessages(t *testing.T) {
	t.Parallel()
	rng, keyed := rand.New(rand.NewPCG(1, 2)), wire.KeyHeaders([]byte("k"), false)
	for range 2000 {
		stamp := wire.Header("kafka.ts", wire.Int64Value(rng.Int64N(8)-2))
		headers := []wire.Headers{nil, nil, keyed[1:], keyed, {stamp}, {keyed[0], stamp}}
		messages := make([]wire.Message, 1+rng.IntN(4))
		for i := range messages {
			messages[i] = wire.Message{OriginTimestamp: 900 * rng.Uint64N(6), Payload: make([]byte, i+1), Headers: headers[rng.IntN(6)]}
		}
		batch, err := wire.BuildBatch(nil, messages)
		if err != nil {
			t.Fatal(err)
		}
		wire.Batch(batch).Stamp(0, 0, 3000)
		if got, want := SpanOf(batch).Newest, decodeNewestMessage(batch); got != want {
			t.Fatalf("%+v: %d, want %d", messages, got, want)
		}
	}
}

func batchOf(t testing.TB, m wire.Message) wire.Batch {
	batch, err := wire.BuildBatch(nil, slices.Repeat([]wire.Message{m}, 1000))
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

func TestIndexingABatchDoesNotAllocate(t *testing.T) {
	batch, x := batchOf(t, wire.Message{Payload: []byte("v"), Headers: wire.KeyHeaders([]byte("k"), false)}), new(Index)
	var next uint64
	if n := testalloc.PerRun(t, 100, func() {
		s := SpanOf(batch)
		s.First, s.End, next = next, next+1, next+1
		x.Append(s)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkAppend(b *testing.B) {
	x := new(Index)
	for i := uint64(0); b.Loop(); i++ {
		x.Append(Span{First: i, End: i + 1, Newest: int64(i), Bytes: 16 << 10})
	}
}

func BenchmarkSpanOf1000Messages(b *testing.B) {
	for _, size := range []int{100, 1000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			batch := batchOf(b, wire.Message{OriginTimestamp: 1, Payload: make([]byte, size)})
			for b.Loop() {
				SpanOf(batch)
			}
		})
	}
}
