package metadata

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/whippetmq/whippet/internal/base/cursor"
	"github.com/whippetmq/whippet/wire"
)

var le = binary.LittleEndian

// CorruptError means that bytes of the log or of a checkpoint are not what this package wrote. Nothing was changed. The group must
// be fenced: to go on would let this node's state differ from the others'.
type CorruptError struct {
	// Index of the entry, 0 for a checkpoint.
	Index uint64
	// What is wrong and where.
	What string
}

// Error describes it.
func (e *CorruptError) Error() string {
	if e.Index == 0 {
		return "metadata checkpoint is corrupt: " + e.What
	}
	return fmt.Sprintf("metadata entry %d is corrupt: %s", e.Index, e.What)
}

// reader decodes entries and checkpoints. It copies texts and byte strings, because the input belongs to the log.
type reader struct{ cursor.Cursor }

func newReader(b []byte) *reader { return &reader{cursor.New(b, errors.New)} }

// count reads the number of elements of at least size bytes each, bounded by what is left.
func (r *reader) count(size int) int {
	n := r.U32()
	if r.OK() && uint64(n)*uint64(size) > uint64(len(r.Rest())) {
		r.Failf("%d elements announced, %d bytes left", n, len(r.Rest()))
		return 0
	}
	return int(n)
}

// bytes reads a u32 length and that many bytes, and copies them; nil when there are none.
func (r *reader) bytes() []byte {
	b := r.Take(r.count(1))
	if len(b) == 0 {
		return nil
	}
	return append([]byte(nil), b...)
}

// text reads a u32 length and UTF-8.
func (r *reader) text() string {
	b := r.Take(r.count(1))
	if !utf8.Valid(b) {
		r.Failf("text is not UTF-8")
		return ""
	}
	return string(b)
}

// name reads a text of 1..255 bytes.
func (r *reader) name() string {
	s := r.text()
	if r.OK() && (len(s) == 0 || len(s) > 255) {
		r.Failf("name of %d bytes", len(s))
	}
	return s
}

func (r *reader) ident() wire.Identifier {
	switch kind := r.U8(); kind {
	case 1:
		return wire.ID(r.U32())
	case 2:
		return wire.Name(r.name())
	default:
		r.Failf("identifier kind %d", kind)
		return wire.Identifier{}
	}
}

func (r *reader) err(index uint64) error {
	if r.OK() {
		return nil
	}
	return &CorruptError{Index: index, What: fmt.Sprintf("%v at byte %d", r.Err(), r.Offset())}
}

func appendFlag(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendText(dst []byte, s string) []byte {
	dst = le.AppendUint32(dst, uint32(len(s)))
	return append(dst, s...)
}

func appendBytes(dst, b []byte) []byte {
	dst = le.AppendUint32(dst, uint32(len(b)))
	return append(dst, b...)
}

func appendIdent(dst []byte, id wire.Identifier) []byte {
	if name, ok := id.Text(); ok {
		return appendText(append(dst, 2), name)
	}
	n, _ := id.Number()
	return le.AppendUint32(append(dst, 1), n)
}

func appendConfigs(dst []byte, configs map[string]string) []byte {
	dst = le.AppendUint32(dst, uint32(len(configs)))
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		dst = appendText(appendText(dst, name), configs[name])
	}
	return dst
}

// configs reads what appendConfigs wrote; nil when there are none.
func (r *reader) configs() (configs map[string]string) {
	for i, n, last := 0, r.count(8), ""; i < n && r.OK(); i++ {
		name := r.text()
		if i == 0 {
			configs = map[string]string{}
		} else if name <= last {
			r.Failf("configs out of order")
		}
		configs[name], last = r.text(), name
	}
	return configs
}

// keep copies a text that may borrow from a request or from the log.
func keep(s string) string { return strings.Clone(s) }
