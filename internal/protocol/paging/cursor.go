package paging

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"strings"
)

// Cursor is a position in one order of a list: that of the last entry of a page. The entry need not exist any more. The zero value is no
// position. Cursors can be compared with ==.
type Cursor struct {
	set       bool
	order     Order
	createdAt uint64 // 0 unless the order is ByCreation
	id        uint64
}

// The first byte of an encoded cursor.
const (
	kindID       = 1
	kindCreation = 2
)

const textPrefix = "pg1_"

var errCursor = errors.New("the cursor is malformed: use the value of `next` from the previous page")

var le = binary.LittleEndian

// IsZero reports whether the cursor is no position.
func (c Cursor) IsZero() bool { return !c.set }

func (c Cursor) compare(other Cursor) int {
	return cmp.Or(cmp.Compare(c.createdAt, other.createdAt), cmp.Compare(c.id, other.id))
}

// Bytes encodes the cursor. The zero value has no bytes.
func (c Cursor) Bytes() []byte {
	switch {
	case c.IsZero():
		return nil
	case c.order == ByID:
		return le.AppendUint64([]byte{kindID}, c.id)
	}
	return le.AppendUint64(le.AppendUint64([]byte{kindCreation}, c.createdAt), c.id)
}

// DecodeCursor is the inverse of [Cursor.Bytes].
func DecodeCursor(b []byte) (Cursor, error) {
	switch {
	case len(b) == 0:
		return Cursor{}, nil
	case len(b) == 9 && b[0] == kindID:
		return Cursor{set: true, order: ByID, id: le.Uint64(b[1:])}, nil
	case len(b) == 17 && b[0] == kindCreation:
		return Cursor{set: true, order: ByCreation, createdAt: le.Uint64(b[1:]), id: le.Uint64(b[9:])}, nil
	}
	return Cursor{}, errCursor
}

// Text returns the form that HTTP uses, which is empty for the zero value.
func (c Cursor) Text() string {
	if c.IsZero() {
		return ""
	}
	return textPrefix + base64.RawURLEncoding.EncodeToString(c.Bytes())
}

// ParseCursor is the inverse of [Cursor.Text], but refuses the empty text.
func ParseCursor(text string) (Cursor, error) {
	encoded, found := strings.CutPrefix(text, textPrefix)
	b, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if !found || err != nil || len(b) == 0 {
		return Cursor{}, errCursor
	}
	return DecodeCursor(b)
}
