package recordbatch

import (
	"bytes"
	"fmt"

	"github.com/klauspost/compress/zstd"
)

const (
	// maxZstdWindow is the default limit of libzstd's streaming decoder, which the Java client uses. Level 22 reaches it.
	maxZstdWindow = 128 << 20

	lz4Magic = "\x04\x22\x4d\x18"
)

// Flags of an LZ4 frame.
const (
	lz4ContentChecksum   = 0x04
	lz4ContentSize       = 0x08
	lz4BlockChecksums    = 0x10
	lz4IndependentBlocks = 0x20
)

// CheckFraming fails with [ErrInvalid] if b is compressed in a form that this package can read but Kafka's consumers cannot. Stored, such
// a batch would stop them at its offset. b must have passed [Check].
func CheckFraming(b Batch) error {
	switch data := b[HeaderSize:]; b.Codec() {
	case LZ4:
		if lz4FrameSize(data) != len(data) {
			return fmt.Errorf("%w: Kafka's consumers need exactly one LZ4 frame, in the standard format", ErrInvalid)
		}
		if data[len(lz4Magic)]&lz4IndependentBlocks == 0 {
			return fmt.Errorf("%w: Kafka's consumers need an LZ4 frame with independent blocks", ErrInvalid)
		}
	case Zstd:
		var h zstd.Header
		if h.Decode(data) == nil && h.WindowSize > maxZstdWindow {
			return fmt.Errorf("%w: the zstd window has %d bytes, and Kafka's consumers accept %d", ErrInvalid, h.WindowSize, maxZstdWindow)
		}
	}
	return nil
}

// lz4FrameSize returns the size of the standard frame with which data begins, or -1.
func lz4FrameSize(data []byte) int {
	if len(data) <= len(lz4Magic) || !bytes.HasPrefix(data, []byte(lz4Magic)) {
		return -1
	}
	optional := func(flag byte, size int) int {
		if data[len(lz4Magic)]&flag == 0 {
			return 0
		}
		return size
	}
	end := len(lz4Magic) + 3 + optional(lz4ContentSize, 8) // the flags, the block size and the header checksum
	for end+4 <= len(data) {
		size := int(le.Uint32(data[end:]) &^ (1 << 31)) // that bit marks an uncompressed block
		if end += 4; size == 0 {
			return end + optional(lz4ContentChecksum, 4)
		}
		end += min(size, len(data)) + optional(lz4BlockChecksums, 4)
	}
	return -1
}
