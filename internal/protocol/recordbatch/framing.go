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
// a batch would stop them at its offset. summary is the result of [Check]. Batches that are stored already, or in a backup, are exempt.
func CheckFraming(b Batch, summary Summary) error {
	switch data := b[HeaderSize:]; b.Codec() {
	case Gzip:
		if summary.extraGzipMembers {
			return fmt.Errorf("%w: the gzip data has several members, and librdkafka reads only the first", ErrInvalid)
		}
	case LZ4:
		if lz4FrameSize(data) != len(data) {
			return fmt.Errorf("%w: Kafka's consumers need exactly one LZ4 frame, in the standard format", ErrInvalid)
		}
		if data[len(lz4Magic)]&lz4IndependentBlocks == 0 {
			return fmt.Errorf("%w: Kafka's consumers need an LZ4 frame with independent blocks", ErrInvalid)
		}
	case Zstd:
		return checkZstdFrames(data)
	}
	return nil
}

// checkZstdFrames checks the window of every frame (RFC 8878).
func checkZstdFrames(data []byte) error {
	for len(data) > 0 {
		var h zstd.Header
		size := -1
		if h.Decode(data) == nil {
			size = zstdFrameSize(&h, data)
		}
		switch {
		case size <= 0 || size > len(data):
			return fmt.Errorf("%w: a zstd frame is incomplete", ErrInvalid)
		case h.WindowSize > maxZstdWindow:
			return fmt.Errorf("%w: the zstd window has %d bytes, and Kafka's consumers accept %d", ErrInvalid, h.WindowSize, maxZstdWindow)
		}
		data = data[size:]
	}
	return nil
}

// zstdFrameSize returns the size of the frame with which data begins and whose header is h, or -1.
func zstdFrameSize(h *zstd.Header, data []byte) int {
	const blockHeaderSize, runLengthBlock, checksumSize = 3, 1, 4
	if h.Skippable {
		return h.HeaderSize + int(min(int64(h.SkippableSize), int64(len(data))))
	}
	for end := h.HeaderSize; end+blockHeaderSize <= len(data); {
		header := int(le.Uint16(data[end:])) | int(data[end+2])<<16
		last, kind, size := header&1 != 0, header>>1&3, header>>3
		if kind == runLengthBlock {
			size = 1
		}
		switch end += blockHeaderSize + size; {
		case last && h.HasCheckSum:
			return end + checksumSize
		case last:
			return end
		}
	}
	return -1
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
