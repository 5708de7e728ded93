package share

import (
	"math/bits"

	"github.com/whippetmq/whippet/internal/base/cursor"
)

// denseBlock is the number of members from which a bitmap is no longer than their list.
const denseBlock = blockSize / 16

// append encodes [blocks:4], and for each [first offset:8][earliest:8][latest:8][members:2]. The members follow as a bitmap, lowest bit
// first, or in a block that is not dense as [offset in the block:2] each.
func (t *timetable) append(dst []byte) []byte {
	dst = le.AppendUint32(dst, uint32(len(t.blocks)))
	for _, b := range t.blocks {
		dst = b.Bounds.append(le.AppendUint64(dst, b.first))
		dst = le.AppendUint16(dst, uint16(len(b.members)))
		if len(b.members) < denseBlock {
			for _, m := range b.members {
				dst = le.AppendUint16(dst, m)
			}
			continue
		}
		var bitmap [blockSize / 8]byte
		for _, m := range b.members {
			bitmap[m/8] |= 1 << (m % 8)
		}
		dst = append(dst, bitmap[:]...)
	}
	return dst
}

func (b Bounds) append(dst []byte) []byte {
	return le.AppendUint64(le.AppendUint64(dst, b.Earliest), b.Latest)
}

func readBounds(c *cursor.Cursor) Bounds {
	b := Bounds{c.U64(), c.U64()}
	if b.Earliest > b.Latest {
		c.Failf("invalid delivery times from %d to %d", b.Earliest, b.Latest)
	}
	return b
}

// readTimetable is the inverse of timetable.append, for one that has between one and limit members.
func readTimetable(c *cursor.Cursor, limit uint64) (t timetable) {
	var lowest uint64
	for n := c.U32(); n > 0 && c.OK(); n-- {
		b := &block{first: c.U64(), Bounds: readBounds(c)}
		count := int(c.U16())
		b.members = readMembers(c, count)
		if b.first < lowest || b.first != blockStart(b.first) || b.first == blockStart(noEnd) || count == 0 || len(b.members) != count {
			c.Failf("invalid scheduled messages at offset %d", b.first)
		}
		t.blocks = append(t.blocks, b)
		t.size += uint64(count)
		lowest = b.span().To
		if t.size > limit {
			c.Failf("more than %d scheduled messages", limit)
		}
	}
	if t.size == 0 {
		c.Failf("empty list of scheduled messages")
	}
	return t
}

// readMembers returns another number than count if the input is invalid.
func readMembers(c *cursor.Cursor, count int) []uint16 {
	members := make([]uint16, 0, min(count, blockSize))
	if count >= denseBlock {
		for base := 0; base < blockSize; base += 64 {
			for word := c.U64(); word != 0; word &= word - 1 {
				members = append(members, uint16(base+bits.TrailingZeros64(word)))
			}
		}
		return members
	}
	for i := range count {
		m := c.U16()
		if m >= blockSize || i > 0 && m <= members[i-1] {
			return nil
		}
		members = append(members, m)
	}
	return members
}
