package recordbatch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// streamed compresses data as librdkafka and the Java client do: the frame does not state its decompressed size.
func streamed(codec Codec, data []byte) []byte {
	var out bytes.Buffer
	var w interface {
		io.WriteCloser
		Flush() error
	}
	switch codec {
	case Gzip:
		w = must(gzip.NewWriterLevel(&out, gzip.BestSpeed))
	case LZ4:
		w = lz4.NewWriter(&out)
	default:
		w = must(zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(1<<20)))
	}
	must(w.Write(data[:1]))
	must(0, w.Flush())
	must(w.Write(data[1:]))
	must(0, w.Close())
	return out.Bytes()
}

// Buffers are pooled, so a batch may meet one of any size.
func TestDecompressionDoesNotDependOnTheBuffer(t *testing.T) {
	var text []byte
	for i := 0; len(text) < 300_000; i++ {
		text = fmt.Appendf(text, `{"order":%d,"status":"shipped"}`, i)
	}
	noise := make([]byte, len(text))
	must(rand.NewChaCha8([32]byte{}).Read(noise))
	for name, content := range map[string][]byte{"text": text, "noise": noise, "zeros": make([]byte, len(text))} {
		for _, codec := range []Codec{Gzip, LZ4, Zstd} {
			for _, size := range []int{100, minBuffer, minBuffer + 1, 80_000, 4*minBuffer + 1, 300_000} {
				want := content[:size]
				b := buildBatch(codec, 1, streamed(codec, want))
				d := new(decompressor)
				for _, capacity := range []int{0, size / 2, size - 1, size, size + 1, 2 * size} {
					what := fmt.Sprintf("%d bytes of %s, codec %d, buffer of %d", size, name, codec, capacity)
					for _, limit := range []int{size, MaxUnpackedSize} {
						d.buf = make([]byte, 0, capacity)
						if got, err := d.decompress(b, limit); err != nil || !bytes.Equal(got, want) {
							t.Fatalf("%s, limit %d: got %d bytes, %v", what, limit, len(got), err)
						}
					}
					for _, limit := range []int{size - 1, size / 2} {
						d.buf = make([]byte, 0, capacity)
						if _, err := d.decompress(b, limit); !errors.Is(err, ErrTooLarge) {
							t.Fatalf("%s, limit %d: got %v, want %v", what, limit, err, ErrTooLarge)
						}
					}
				}
			}
		}
	}
}

func TestCorruptZstdDoesNotGrowTheBufferToTheLimit(t *testing.T) {
	frame := streamed(Zstd, bytes.Repeat([]byte("whippet "), 10_000))
	d := new(decompressor)
	_, err := d.decompress(buildBatch(Zstd, 1, frame[:len(frame)-9]), MaxUnpackedSize)
	if !errors.Is(err, ErrInvalid) || cap(d.buf) > 4*minBuffer {
		t.Errorf("got %v, with a buffer of %d bytes", err, cap(d.buf))
	}
}
