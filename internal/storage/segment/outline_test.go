package segment

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/whippetmq/whippet/internal/storage/reader"
	"github.com/whippetmq/whippet/internal/storage/record"
	"github.com/whippetmq/whippet/internal/testkit/recordtest"
)

// largeBatchLog has a small batch, a large one with one oversize message in the middle, and a small one.
func largeBatchLog(t *testing.T, messages int, keys *record.Keys) (f *faultEnv, large []byte, want []recordtest.Message) {
	rng := rand.New(rand.NewPCG(5, 5))
	payloads := make([][]byte, messages)
	for i := range payloads {
		payloads[i] = recordtest.Payload(rng, 1+rng.IntN(200))
	}
	payloads[messages/2] = recordtest.Payload(rng, 100_000)
	f, large = newFaultEnv(t, Options{}), recordtest.Batch(3, 20, payloads...)
	for i, batch := range [][]byte{recordtest.RandomBatch(rng, 0, 10, 3, 50), large,
		recordtest.RandomBatch(rng, uint64(3+messages), 30, 3, 50)} {
		want = append(want, recordtest.Messages(batch)...)
		keys.Encrypt(batch)
		f.put(record.Entry{Index: uint64(i + 1), Term: 1, Data: batch})
	}
	f.l.Applied(3)
	return f, large, want
}

func withAndWithoutKeys(t *testing.T) map[string]*record.Keys {
	return map[string]*record.Keys{"plain": nil, "encrypted": recordtest.Keys(t, 1)}
}

func TestCorruptionAfterTheOutlineIsNotServed(t *testing.T) {
	t.Parallel()
	for name, keys := range withAndWithoutKeys(t) {
		f, _, want := largeBatchLog(t, 3000, keys)
		f.l.Evict()
		buf := consumer{Cache: reader.NewCache(0, nil)}
		if err := buf.read(f.l, 3, 1, 1000, ^uint64(0)); err != nil {
			t.Fatal(err)
		}
		buf.Release()
		s, other := f.l.Segments()[0], f.fs.KillClone()
		f.fs.Corrupt(s.File, s.FileBytes-1000, 1) // among the last messages of the large batch
		last := uint64(len(want) - 4)
		if err := buf.read(f.l, last, 1, 1000, ^uint64(0)); !errors.As(err, new(*record.CorruptionError)) {
			t.Errorf("%s: %d messages, %v", name, buf.Count, err)
		}
		buf.Release()
		repairFrom(t, f.l, f.fs, other)
		if err := buf.read(f.l, last, 1, 1000, ^uint64(0)); err != nil || buf.Count != 1 {
			t.Errorf("%s, after the repair: %d messages, %v", name, buf.Count, err)
		}
		buf.Release()
	}
}
