package recordbatch

import (
	"bytes"
	"errors"
	"testing"

	"github.com/pierrec/lz4/v4"
)

func TestFramingOfRealClientsIsAccepted(t *testing.T) {
	for _, name := range captureNames() {
		if err := CheckFraming(capture(name)); err != nil {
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
			if err := CheckFraming(buildBatch(LZ4, 1, twice[:size])); errors.Is(err, ErrInvalid) == (size == frame.Len()) {
				t.Fatalf("options %03b, %d bytes with a frame of %d: %v", flags, size, frame.Len(), err)
			}
		}
	}
}
