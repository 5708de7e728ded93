package partition

// checkpointMirrorSize is the length of what format checkpointMirrored puts before the checkpoint that it wraps:
//
//	[format:4][0:4][end:8][append time:8][source epoch + 1:4][ended:4]
const checkpointMirrorSize = 32

func appendMirror(dst []byte, m mirrorState) []byte {
	var ended uint32
	if m.ended {
		ended = 1
	}
	dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, checkpointMirrored), m.end), m.time)
	return le.AppendUint32(le.AppendUint32(dst, m.epoch), ended)
}

// decodeMirrored reads a checkpoint of format checkpointMirrored.
func decodeMirrored(b []byte, dedup *dedupTable) (state, map[offsetKey]storedOffset, error) {
	if len(b) < checkpointMirrorSize {
		return state{}, nil, corrupt("checkpoint ends in the state of its mirror")
	}
	ended := le.Uint32(b[28:])
	m := mirrorState{end: le.Uint64(b[8:]), time: le.Uint64(b[16:]), epoch: le.Uint32(b[24:]), ended: ended == 1}
	if ended > 1 || m == (mirrorState{}) {
		return state{}, nil, corrupt("invalid state of a mirror")
	}
	s, offsets, err := decodeUnmirrored(b[checkpointMirrorSize:], dedup)
	s.mirror = m
	return s, offsets, err
}
