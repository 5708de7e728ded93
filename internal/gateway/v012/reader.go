package v012

import (
	"encoding/binary"

	"github.com/whippetmq/whippet/internal/base/cursor"
	"github.com/whippetmq/whippet/wire"
)

var le = binary.LittleEndian

// reader decodes the body of a request.
type reader struct{ cursor.Cursor }

func newReader(body []byte) reader {
	return reader{cursor.New(body, func(string) error { return invalid("the body is truncated") })}
}

func invalid(rule string) error { return &wire.DecodeError{Kind: wire.ErrValidation, What: rule} }

// require fails with the given rule unless it holds.
func (r *reader) require(holds bool, rule string) {
	if !holds && r.OK() {
		r.Fail(invalid(rule))
	}
}

func (r *reader) name() string {
	name := string(r.Take(int(r.U8())))
	if r.OK() {
		r.Fail(wire.ValidateName(name))
	}
	return name
}

func (r *reader) identifier() (id wire.Identifier) {
	if r.OK() {
		n, err := id.Decode(r.Rest())
		r.Fail(err)
		r.Take(n)
	}
	return id
}

// skipVersion skips the version block at the start of a login or a bind.
func (r *reader) skipVersion() {
	r.U32()
	r.name()
	r.name()
}
