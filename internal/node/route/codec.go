package route

import (
	"encoding/binary"
	"encoding/json"
	"slices"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/wire"
)

// Codec lists the fields of a value in the order of their encoding. The same function encodes and decodes. Released formats are frozen,
// but a decoder ignores what follows its last field.
//
// A nil Codec is JSON, in which the names of the exported fields are the format.
type Codec[T any] func(c *Coder, v *T)

// None is an empty request or reply.
type None = struct{}

// Coder writes or reads fields, in little-endian order. After the first failure it reads nothing.
type Coder struct {
	// Header is set while the request of a call is encoded or decoded.
	Header *cluster.Request

	buf              []byte // the output so far, or the remaining input
	decoding, failed bool
}

// Encode returns the encoding of a value.
func Encode[T any](codec Codec[T], v T) []byte {
	b, err := codec.encode(v, nil)
	if err != nil {
		panic(err) // only JSON can fail
	}
	return b
}

// Decode fails with wire.ErrInvalidCommand. The value may refer to b.
func Decode[T any](codec Codec[T], b []byte) (T, error) { return codec.decode(b, nil) }

func (codec Codec[T]) encode(v T, header *cluster.Request) ([]byte, error) {
	if codec == nil {
		return json.Marshal(v)
	}
	// Both arguments of the codec escape. They share one allocation with the output, if that is as short as on the data path.
	var s struct {
		c     Coder
		v     T
		short [128]byte
	}
	s.c, s.v = Coder{Header: header, buf: s.short[:0]}, v
	if codec(&s.c, &s.v); len(s.c.buf) == 0 {
		return nil, nil
	}
	return s.c.buf, nil
}

func (codec Codec[T]) decode(b []byte, header *cluster.Request) (zero T, _ error) {
	s := struct { // one allocation
		c Coder
		v T
	}{c: Coder{Header: header, buf: b, decoding: true}}
	if codec == nil {
		s.c.Require(json.Unmarshal(b, &s.v) == nil)
	} else {
		codec(&s.c, &s.v)
	}
	if s.c.failed {
		return zero, wire.ErrInvalidCommand
	}
	return s.v, nil
}

// Decoding reports the direction.
func (c *Coder) Decoding() bool { return c.decoding }

// Require makes decoding fail unless ok is true.
func (c *Coder) Require(ok bool) { c.failed = c.failed || c.decoding && !ok }

// Optional reports whether trailing fields follow. present decides that for an encoder.
func (c *Coder) Optional(present bool) bool {
	if c.decoding {
		return !c.failed && len(c.buf) > 0
	}
	return present
}

// Fixed takes pointers to values of a fixed size. The order of a struct's fields is part of the format.
func (c *Coder) Fixed(fields ...any) {
	for _, field := range fields {
		if !c.decoding {
			c.buf = appendFixed(c.buf, field)
		} else if !c.failed {
			n, err := binary.Decode(c.buf, le, field)
			c.buf, c.failed = c.buf[n:], err != nil
		}
	}
}

// Bytes takes the rest of the input or of the current block.
func (c *Coder) Bytes(b *[]byte) {
	switch {
	case c.failed:
	case c.decoding:
		*b, c.buf = c.buf, nil
	case len(c.buf) == 0:
		c.buf = slices.Clip(*b) // it may have megabytes
	default:
		c.buf = append(c.buf, *b...)
	}
}

// Text is Bytes for a string.
func (c *Coder) Text(s *string) {
	if !c.decoding {
		c.buf = append(c.buf, *s...)
	} else if !c.failed {
		*s, c.buf = string(c.buf), nil
	}
}

// Message is Bytes for a value with an encoding of its own, such as a request or a reply of package wire.
func (c *Coder) Message(m wire.Reply) {
	if !c.decoding {
		c.buf = m.Append(c.buf)
	} else if !c.failed {
		c.buf, c.failed = nil, m.Decode(c.buf) != nil
	}
}

// Block puts a length u32 before some fields.
func (c *Coder) Block(fields func()) {
	var size uint32
	if c.Fixed(&size); !c.decoding {
		start := len(c.buf)
		fields()
		le.PutUint32(c.buf[start-4:], uint32(len(c.buf)-start))
	} else if c.Require(uint64(size) <= uint64(len(c.buf))); !c.failed {
		rest := c.buf[size:]
		c.buf = c.buf[:size]
		fields()
		c.buf = rest
	}
}

// TextBlock is a block with a string.
func (c *Coder) TextBlock(s *string) { c.Block(func() { c.Text(s) }) }

// Client takes the client of a request. Its groups are in c.Header, which only a client without any can do without.
func (c *Coder) Client(client *store.Client) {
	c.Fixed(&client.User, &client.Address)
	if c.Header != nil || !client.Groups.IsZero() {
		InHeader(c, &c.Header.Groups, &client.Groups)
	}
}

// InHeader transmits a value in a field of c.Header.
func InHeader[T any](c *Coder, field, v *T) {
	if c.decoding {
		*v = *field
	} else {
		*field = *v
	}
}

// List takes elements up to the end of the input or of the current block. Each must have at least one byte.
func List[T any](c *Coder, list *[]T, element Codec[T]) {
	for i := 0; c.Optional(i < len(*list)); i++ {
		if c.decoding {
			*list = append((*list)[:i], *new(T))
		}
		element(c, &(*list)[i])
	}
}

// Empty is the Codec without bytes.
func Empty(*Coder, *None) {}

// Fixed is the Codec of one value of a fixed size.
func Fixed[T any](c *Coder, v *T) { c.Fixed(v) }

// FixedList is the Codec of a List of such values.
func FixedList[T any](c *Coder, list *[]T) { List(c, list, Fixed[T]) }

// Message is the Codec of a pointer to a message.
func Message[T any, P interface {
	*T
	wire.Reply
}](c *Coder, m *P) {
	if c.decoding {
		*m = new(T)
	}
	c.Message(*m)
}

// appendFixed encodes a value of a fixed size.
func appendFixed(dst []byte, v any) []byte {
	dst, err := binary.Append(dst, le, v)
	if err != nil {
		panic(err) // its type has no fixed size
	}
	return dst
}

// optionalReply is the Codec of a wire.Reply that is nil or a *T.
func optionalReply[T any, P interface {
	*T
	wire.Reply
}](c *Coder, reply *wire.Reply) {
	if m, present := (*reply).(P); c.Optional(present) {
		Message(c, &m)
		*reply = m
	}
}

// GroupInHeader is the request Codec of a NodeCall for one replica of a group.
func GroupInHeader(c *Coder, id *group.ID) { InHeader(c, &c.Header.Group, id) }
