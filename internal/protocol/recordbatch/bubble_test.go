package recordbatch

import (
	"bytes"
	"runtime"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// A pooled Zstandard codec that passes from one bubble to the next crashes the process.
func TestZstdInSuccessiveBubbles(t *testing.T) {
	runtime.GC() // twice, to drop the codecs that other tests have created outside any bubble
	runtime.GC()
	_, plain := encodeWithValue(bytes.Repeat([]byte("order "), 1000))
	for range 10 {
		virtualtime.Test(t, func(t *testing.T) {
			packed := Compress(slices.Clone(plain), Zstd)
			if back, err := Decompress(packed); err != nil || packed.Codec() != Zstd || !bytes.Equal(back, plain) {
				t.Errorf("the batch has the codec %d, and differs or fails: %v", packed.Codec(), err)
			}
		})
	}
}
