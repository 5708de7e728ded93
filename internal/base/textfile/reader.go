package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

var errUTF16 = errors.New("the input begins with a UTF-16 byte order mark but is not UTF-16 text: save it as UTF-8")

// NewReader decodes a stream. It reads nothing before the first Read, and never waits for more input than the next character.
// Malformed UTF-16 is an error, so that binary data that happens to begin like it is not converted silently.
func NewReader(r io.Reader) io.Reader { return &reader{in: bufio.NewReader(r)} }

type reader struct {
	in      *bufio.Reader
	started bool
	order   binary.ByteOrder // of UTF-16; nil passes bytes through
	decoded bytes.Buffer
	err     error // follows decoded
}

func (r *reader) Read(p []byte) (int, error) {
	if !r.started {
		r.started = true
		switch {
		case r.skip(BOM):
		case r.skip("\xFF\xFE"):
			r.order = binary.LittleEndian
		case r.skip("\xFE\xFF"):
			r.order = binary.BigEndian
		}
	}
	if r.order == nil && (r.err == nil || r.in.Buffered() > 0) {
		return r.in.Read(p)
	}
	for r.err == nil && (r.decoded.Len() == 0 || r.decoded.Len() < len(p) && r.in.Buffered() >= 4) {
		r.err = r.decodeRune()
	}
	if r.decoded.Len() == 0 {
		return 0, r.err
	}
	return r.decoded.Read(p)
}

// skip consumes mark if the input begins with it.
func (r *reader) skip(mark string) bool {
	for n := 1; n <= len(mark); n++ {
		var head []byte
		if r.err == nil {
			head, r.err = r.in.Peek(n)
		}
		if string(head) != mark[:n] {
			return false
		}
	}
	_, _ = r.in.Discard(len(mark)) // it is buffered
	return true
}

func (r *reader) decodeRune() error {
	c, err := r.unit()
	if err != nil {
		return err
	}
	if utf16.IsSurrogate(c) {
		low, err := r.unit()
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if c = utf16.DecodeRune(c, low); c == utf8.RuneError {
			return errUTF16
		}
	}
	if c == 0 { // UTF-32 begins with the same mark
		return errUTF16
	}
	r.decoded.WriteRune(c)
	return nil
}

func (r *reader) unit() (rune, error) {
	b, err := r.in.Peek(2)
	if len(b) == 1 && errors.Is(err, io.EOF) {
		return 0, errUTF16
	}
	if err != nil {
		return 0, err
	}
	c := rune(r.order.Uint16(b))
	_, _ = r.in.Discard(2) // they are buffered
	return c, nil
}
