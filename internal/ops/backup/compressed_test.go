package backup

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// compressedAt returns a stamped compressed batch with a message for each key.
func compressedAt(t *testing.T, offset uint64, keys ...string) []byte {
	var messages []wire.Message
	for _, key := range keys {
		messages = append(messages, wire.Message{Payload: bytes.Repeat([]byte(key), 500), Headers: wire.KeyHeaders([]byte(key), false)})
	}
	plain, err := wire.BuildBatch(nil, messages)
	must(t, err)
	wire.Batch(plain).Stamp(0, offset, 1<<50)
	b, _ := compressed.Compress(nil, plain, compressed.Zstd)
	return b
}

func TestCompressedBatchesStayCompressed(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	t.Parallel()
	ctx, v := t.Context(), inDirectory(t)
	s, target := newState(t), connect(t, whippettest.Start(t))
	first, second := compressedAt(t, 0, "a", "b", "a"), compressedAt(t, 3, "c", "b")
	for _, b := range [][]byte{first, second} { // the second backup is incremental
		_, err := s.c.RestoreMessages(ctx, wire.RestoreMessages{Records: b})
		must(t, err)
		create(t, s.c, v)
	}
	m := create(t, s.c, v)
	for range 2 {
		must(t, Restore(ctx, target, v, m))
	}
	if got, want := poll(t, target, "state", 0), poll(t, s.c, "state", 0); len(want) != 5 || !slices.Equal(got, want) {
		t.Errorf("restored %.60q, want %.60q", got, want)
	}
	exported, err := target.ExportMessages(ctx, wire.ExportMessages{MaxBytes: 1 << 20, Packed: true})
	must(t, err)
	defer exported.Release()
	if !bytes.Equal(exported.Records, slices.Concat(first, second)) {
		t.Error("the restored batches are not the compressed ones")
	}

	s.compact(3)
	s.wantRestored(v, create(t, s.c, v))
}

// Its checksums hold, so only decompression shows that the length is wrong.
func TestRestoreDecompressesWhatItIsGiven(t *testing.T) {
	t.Parallel()
	b := compressedAt(t, 0, "a")
	b[176]++
	compressed.Stamp(b, 0, 0, 1)
	if _, err := newState(t).c.RestoreMessages(t.Context(), wire.RestoreMessages{Records: b}); !errors.Is(err, wire.ErrInvalidFormat) {
		t.Error(err)
	}
}
