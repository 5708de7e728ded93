package partition

import "github.com/whippetmq/whippet/internal/storage/record"

// checkpointGaps is the format of a partition with an announced gap or wide gaps. It needs cluster version 15:
//
//	[format:4 = 12][0:4][end of the announced gap, or 0:8][wide gaps:4]
//	per wide gap, ascending: [first offset:8][next offset:8]
//	a checkpoint of format 10 or lower
const checkpointGaps = 12

func appendGaps(dst []byte, t *gapTable) []byte {
	dst = le.AppendUint64(dst, checkpointGaps)
	dst = le.AppendUint64(dst, t.due)
	dst = le.AppendUint32(dst, uint32(len(t.wide)))
	for _, r := range t.wide {
		dst = le.AppendUint64(dst, r.from)
		dst = le.AppendUint64(dst, r.to)
	}
	return dst
}

// decodeGaps reads a checkpoint of format checkpointGaps.
func decodeGaps(b []byte, dedup *dedupTable) (state, map[offsetKey]storedOffset, error) {
	c := recordCursor(b[8:])
	t := &gapTable{due: c.U64()}
	var end uint64
	for n := c.U32(); n > 0 && c.OK(); n-- {
		r := offsetRange{c.U64(), c.U64()}
		if r.from < end || r.to <= r.from || len(t.wide) == maxWideGaps {
			c.Failf("gap from offset %d to %d after %d", r.from, r.to, end)
		}
		t.wide = append(t.wide, r)
		end = r.to
	}
	if !c.OK() {
		return state{}, nil, c.Err()
	}
	s, offsets, err := decodeWithoutGaps(c.Rest(), dedup)
	if err != nil {
		return state{}, nil, err
	}
	if end > s.next || t.due > s.next+record.MaxGap || t.orNil() == nil {
		return state{}, nil, corrupt("gaps up to offset %d and %d, next offset %d", end, t.due, s.next)
	}
	s.gaps = t
	return s, offsets, nil
}
