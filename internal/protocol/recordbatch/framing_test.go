package recordbatch

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

func TestFramingOfRealClientsIsAccepted(t *testing.T) {
	for _, name := range captureNames() {
		if err := CheckFraming(capture(name), must(Check(capture(name), 1<<20))); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLZ4FrameEndsWithItsOptionalFields(t *testing.T) {
	data := make([]byte, 64<<10+1) // a compressed block, and one that is too short for that
	for flags := range 8 {
		var frame bytes.Buffer
		w := lz4.NewWriter(&frame)
		must(0, w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(flags&1 != 0), lz4.BlockChecksumOption(flags&2 != 0),
			lz4.SizeOption(uint64(flags>>2*len(data)))))
		must(w.Write(data))
		must(0, w.Close())
		twice := bytes.Repeat(frame.Bytes(), 2)
		for size := range len(twice) + 1 {
			if err := CheckFraming(buildBatch(LZ4, 1, twice[:size]), Summary{}); errors.Is(err, ErrInvalid) == (size == frame.Len()) {
				t.Fatalf("options %03b, %d bytes with a frame of %d: %v", flags, size, frame.Len(), err)
			}
		}
	}
}

func TestEveryZstdFrameIsChecked(t *testing.T) {
	empty := func(windowLog byte) []byte { return []byte{0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3, 1, 0, 0} }
	blocks := slices.Concat(make([]byte, 300<<10), bytes.Repeat([]byte("compressible "), 20_000))
	encoder := must(zstd.NewWriter(nil, zstd.WithEncoderCRC(true), zstd.WithEncoderConcurrency(1)))
	for name, first := range map[string][]byte{
		"no frame":                nil,
		"an empty frame":          empty(20),
		"a skippable frame":       []byte("\x50\x2a\x4d\x18\x02\x00\x00\x00ab"),
		"a run-length block":      {0x28, 0xb5, 0x2f, 0xfd, 0, 0, 20<<3 | 1<<1 | 1, 0, 0, 'x'},
		"blocks with a checksum":  encoder.EncodeAll(blocks, nil),
		"a frame of a raw block":  encoder.EncodeAll([]byte("x"), nil),
		"the output of a library": capture("kafka-python-zstd")[HeaderSize:],
	} {
		for windowLog, want := range map[byte]error{27: nil, 28: ErrInvalid} {
			if err := CheckFraming(buildBatch(Zstd, 1, slices.Concat(first, empty(windowLog))), Summary{}); !errors.Is(err, want) {
				t.Errorf("a window of 2^%d bytes after %s: got %v, want %v", windowLog, name, err, want)
			}
		}
	}
}

// Earlier releases stored such batches. Reads and restores do not call CheckFraming.
func TestGzipMembersAreRefusedButStayReadable(t *testing.T) {
	plain := capture("librdkafka-none")
	records := plain[HeaderSize:]
	for _, split := range []int{1, len(records) / 2, len(records) - 1} {
		b := buildBatch(Gzip, int(plain.Count()), slices.Concat(streamed(Gzip, records[:split]), streamed(Gzip, records[split:])))
		summary, err := Check(b, 1<<20)
		if err != nil || !bytes.Equal(must(Decompress(b))[HeaderSize:], records) {
			t.Fatalf("members of %d and %d bytes cannot be read: %v", split, len(records)-split, err)
		}
		if err := CheckFraming(b, summary); !errors.Is(err, ErrInvalid) {
			t.Errorf("members of %d and %d bytes: %v", split, len(records)-split, err)
		}
	}
}
