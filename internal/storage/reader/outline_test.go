package reader

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// largeBatchLog has a small batch, a large one with one oversize message in the middle, and a small one.
func largeBatchLog(messages int, keys *record.Keys) (f *sliceLog, large []byte, want []recordtest.Message) {
	rng := rand.New(rand.NewPCG(5, 5))
	payloads := make([][]byte, messages)
	for i := range payloads {
		payloads[i] = recordtest.Payload(rng, 1+rng.IntN(200))
	}
	payloads[messages/2] = recordtest.Payload(rng, 3*blockBytes)
	f, large = &sliceLog{cached: true}, recordtest.Batch(3, 20, payloads...)
	for _, batch := range [][]byte{recordtest.RandomBatch(rng, 0, 10, 3, 50), large,
		recordtest.RandomBatch(rng, uint64(3+messages), 30, 3, 50)} {
		want = append(want, recordtest.Messages(batch)...)
		keys.Encrypt(batch)
		f.append(1, batch)
	}
	return f, large, want
}

func withAndWithoutKeys(t *testing.T) map[string]*record.Keys {
	return map[string]*record.Keys{"plain": nil, "encrypted": recordtest.Keys(t, 1)}
}

// Polling a large batch in slices reads it a few times at most, and no reply holds its memory.
func TestLargeBatchIsReadInProportion(t *testing.T) {
	t.Parallel()
	for name, keys := range withAndWithoutKeys(t) {
		for _, poll := range []struct{ count, bytes int }{{500, 1 << 30}, {1 << 30, 60_000}} {
			t.Run(fmt.Sprint(name, poll), func(t *testing.T) {
				f, large, want := largeBatchLog(10_000, keys)
				f.cached = false
				var all []recordtest.Message
				buf := consumer{Cache: NewCache(0, nil)}
				for len(all) < len(want) {
					if err := buf.read(f, uint64(len(all)), uint32(poll.count), poll.bytes, ^uint64(0)); err != nil {
						t.Fatal(err)
					}
					got, err := parseRead(&buf)
					if err != nil || len(got) == 0 || len(got) > poll.count || len(got) > 1 && buf.Bytes > poll.bytes {
						t.Fatalf("offset %d: %d messages in %d bytes, %v", len(all), len(got), buf.Bytes, err)
					}
					for _, held := range buf.buffers {
						if len(held.Bytes) >= len(large) {
							t.Fatalf("offset %d: a reply of %d bytes holds %d", len(all), buf.Bytes, len(held.Bytes))
						}
					}
					all = append(all, got...)
					buf.Release()
				}
				read := f.source(0).read
				if err := recordtest.SameMessages(all, want); err != nil || read > 4*len(large) {
					t.Errorf("%d bytes were read for a batch of %d: %v", read, len(large), err)
				}
			})
		}
	}
}

// Any slice is right, from memory and from the file, and after the first one none needs a budget for the whole batch.
func TestSlicesOfALargeBatch(t *testing.T) {
	t.Parallel()
	for name, keys := range withAndWithoutKeys(t) {
		f, large, want := largeBatchLog(30_000, keys)
		rng := rand.New(rand.NewPCG(6, 6))
		buf := consumer{Query: Query{MaxBatch: len(large) - 1}, Cache: NewCache(0, nil)}
		if err := buf.read(f, 10, 1, 1000, ^uint64(0)); !errors.As(err, new(*LargeError)) {
			t.Errorf("%s: the batch was verified without a budget for it: %v", name, err)
		}
		buf.Release()
		buf.MaxBatch = 0
		if err := buf.read(f, 10, 1, outlineBytes, ^uint64(0)); err != nil {
			t.Fatal(err)
		}
		for i := range 200 {
			buf.Release()
			if buf.MaxBatch = len(large) - 1; i == 100 {
				f.cached = false
			}
			from, count := rng.IntN(len(want)), 1+rng.IntN(300)
			limit := from + 1 + rng.IntN(len(want)-from)
			if err := buf.read(f, uint64(from), uint32(count), 1<<20, uint64(limit)); err != nil {
				t.Fatalf("%s, offset %d: %v", name, from, err)
			}
			got, err := parseRead(&buf)
			if err = errors.Join(err, recordtest.SameMessages(got, want[from:min(from+count, limit)])); err != nil {
				t.Fatalf("%s, %d from offset %d: %v", name, count, from, err)
			}
		}
		buf.Release()
		buf.WholeBatches = true
		if err := buf.read(f, 3, ^uint32(0), 1000, ^uint64(0)); !errors.As(err, new(*LargeError)) {
			t.Errorf("%s: a reader of whole batches got %d messages, %v", name, buf.Count, err)
		}
		buf.Release()
	}
}

func TestOutlinesAreBounded(t *testing.T) {
	t.Parallel()
	c, o := NewCache(0, nil), &outline{blocks: make([]block, 2048)}
	for chain := range uint64(1000) {
		c.putOutline(cacheKey{id: chain}, o)
	}
	if held := int64(len(c.outlines.older)+len(c.outlines.newer)) * o.size(); held > outlinesLimit || c.getOutline(cacheKey{id: 999}) == nil {
		t.Errorf("%d bytes are held, the newest outline among them: %t", held, c.getOutline(cacheKey{id: 999}) != nil)
	}
}
