package v012

import (
	"encoding/binary"

	"github.com/whippetmq/whippet/wire"
)

var le = binary.LittleEndian

// reader consumes a body. After the first error every read returns zero, so a decoder checks err once, at its end.
type reader struct {
	rest []byte
	err  error
}

func invalid(rule string) error { return &wire.DecodeError{Kind: wire.ErrValidation, What: rule} }

// require fails with the given rule unless it holds.
func (r *reader) require(holds bool, rule string) {
	if !holds && r.err == nil {
		r.err = invalid(rule)
	}
}

// take returns the next n bytes, or n zeros. n is small: a constant or the value of a length byte.
func (r *reader) take(n int) []byte {
	r.require(n <= len(r.rest), "the body is truncated")
	if r.err != nil {
		return make([]byte, n)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) u8() uint8       { return r.take(1)[0] }
func (r *reader) u32() uint32     { return le.Uint32(r.take(4)) }
func (r *reader) u64() uint64     { return le.Uint64(r.take(8)) }
func (r *reader) u128() wire.U128 { return wire.GetU128(r.take(16)) }

func (r *reader) name() string {
	name := string(r.take(int(r.u8())))
	if r.err == nil {
		r.err = wire.ValidateName(name)
	}
	return name
}

func (r *reader) identifier() (id wire.Identifier) {
	if r.err == nil {
		var n int
		if n, r.err = id.Decode(r.rest); r.err == nil {
			r.rest = r.rest[n:]
		}
	}
	return id
}

// skipVersion skips the version block at the start of a login or a bind.
func (r *reader) skipVersion() {
	r.u32()
	r.name()
	r.name()
}
