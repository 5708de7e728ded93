// Package cursor reads little-endian values from a byte slice, for the decoders of log entries, checkpoints and requests.
package cursor

import (
	"encoding/binary"
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

// A Cursor is a position in encoded bytes. The first error is sticky: after it the position stays, and every read returns zero. A decoder
// therefore checks Err once at its end, and in each loop whose count comes from the input.
type Cursor struct {
	data      []byte
	offset    int
	err       error
	malformed func(what string) error
}

// New returns a cursor at the start of data. malformed turns the description of a defect into the error of the caller's format.
func New(data []byte, malformed func(what string) error) Cursor {
	return Cursor{data: data, malformed: malformed}
}

// Err returns the first error.
func (c *Cursor) Err() error { return c.err }

// OK reports whether there has been no error.
func (c *Cursor) OK() bool { return c.err == nil }

// Fail records err, unless there is an earlier error. A nil err has no effect.
func (c *Cursor) Fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

// Failf records that the input is malformed, unless there is an earlier error.
func (c *Cursor) Failf(format string, args ...any) {
	if c.err == nil {
		c.err = c.malformed(fmt.Sprintf(format, args...))
	}
}

// Require is Failf with a fixed description, unless ok.
func (c *Cursor) Require(ok bool, what string) {
	if !ok {
		c.Failf("%s", what)
	}
}

// Offset returns the number of bytes that were read.
func (c *Cursor) Offset() int { return c.offset }

// Rest returns the unread bytes without consuming them.
func (c *Cursor) Rest() []byte { return c.data[c.offset:] }

// End fails if there are unread bytes.
func (c *Cursor) End() {
	if n := len(c.Rest()); n > 0 {
		c.Failf("%d trailing bytes", n)
	}
}

// Take returns the next n bytes, which alias the input, or nil after an error. n may come from the input: Take never allocates for it.
func (c *Cursor) Take(n int) []byte {
	rest := c.Rest()
	if c.err == nil && (n < 0 || n > len(rest)) {
		c.Failf("need %d bytes, %d left", n, len(rest))
	}
	if c.err != nil {
		return nil
	}
	c.offset += n
	return rest[:n]
}

// zeros stands in for the bytes of a number after an error. It is never written.
var zeros [16]byte

func (c *Cursor) number(size int) []byte {
	if b := c.Take(size); b != nil {
		return b
	}
	return zeros[:]
}

// U8 reads one byte.
func (c *Cursor) U8() uint8 { return c.number(1)[0] }

// U16 reads two bytes.
func (c *Cursor) U16() uint16 { return binary.LittleEndian.Uint16(c.number(2)) }

// U32 reads four bytes.
func (c *Cursor) U32() uint32 { return binary.LittleEndian.Uint32(c.number(4)) }

// U64 reads eight bytes.
func (c *Cursor) U64() uint64 { return binary.LittleEndian.Uint64(c.number(8)) }

// U128 reads sixteen bytes.
func (c *Cursor) U128() wire.U128 { return wire.GetU128(c.number(16)) }

// Flag reads a byte that must be 0 or 1.
func (c *Cursor) Flag() bool {
	v := c.U8()
	if v > 1 {
		c.Failf("flag is %d", v)
	}
	return v == 1
}

// FlagPair reads what [AppendFlagPair] wrote.
func (c *Cursor) FlagPair() (low, high bool) {
	v := c.U8()
	if v > 3 {
		c.Failf("flag is %d", v)
	}
	return v&1 != 0, v&2 != 0
}

// AppendFlagPair writes two flags as one byte. Without high, [Cursor.Flag] can read it.
func AppendFlagPair(dst []byte, low, high bool) []byte {
	var v byte
	if low {
		v = 1
	}
	if high {
		v |= 2
	}
	return append(dst, v)
}
