package record

import (
	"github.com/zeebo/xxh3"

	"github.com/whippetmq/whippet/internal/protocol/compressed"
)

// VerifyBody checks the body of a record against the checksums in its header. It returns the reason why they differ, or "". b is the
// whole record as it is stored, and scratch is working memory that the caller keeps between calls.
func VerifyBody(b []byte, h *Header, scratch *[]byte) (reason string) {
	if !h.IsData() {
		return verifyControlBody(b, h)
	}
	// Encryption comes first: it hides the body from the checksum of the record's kind.
	switch _, encrypted := KeyOf(b); {
	case encrypted:
		if xxh3.Hash(b[HeaderSize:]) != le.Uint64(b[offBodySum:]) {
			return "encrypted body does not match its checksum"
		}
	case IsNewerKind(b): // its checksum is unknown; it is never applied or served
	case h.Marker:
		if !VerifyMarker(b) {
			return "marker is malformed"
		}
	case IsKept(b), h.Sparse:
		if keptChecksum(b) != le.Uint64(b[offChecksum:]) {
			return "kept record does not match its checksum"
		}
	case h.Compressed:
		if compressed.Check(b) != nil {
			return "compressed batch does not match its checksum"
		}
	case h.Packed:
		if _, ok := VerifyPacked(b); !ok {
			return "packed batch does not match its checksum"
		}
	default:
		return verifyFrames(b, h.Count, scratch)
	}
	return ""
}

func verifyControlBody(b []byte, h *Header) (reason string) {
	if xxh3.Hash(b[ControlHeaderSize:ControlHeaderSize+h.BodyLength]) != le.Uint64(b[offControlBodySum:]) {
		return "control body does not match its checksum"
	}
	// No checksum covers the padding, and replicas must be identical in every byte.
	for _, x := range b[ControlHeaderSize+h.BodyLength:] {
		if x != 0 {
			return "padding is not zero"
		}
	}
	return ""
}

// verifyFrames checks each frame of an Iggy batch against its own checksum, and those checksums against that of the batch.
func verifyFrames(batch []byte, count uint32, scratch *[]byte) (reason string) {
	sums := appendChecksummedFields((*scratch)[:0], batch)
	frames := batch[HeaderSize:]
	for range count {
		n := FrameLength(frames)
		if n < 0 {
			return "frames do not fill the batch"
		}
		sum := le.Uint64(frames)
		if xxh3.Hash(frames[8:n]) != sum {
			return "message does not match its checksum"
		}
		sums = le.AppendUint64(sums, sum)
		frames = frames[n:]
	}
	*scratch = sums
	if len(frames) != 0 {
		return "frames do not fill the batch"
	}
	if xxh3.Hash(sums) != le.Uint64(batch[offChecksum:]) {
		return "batch does not match its checksum"
	}
	return ""
}
