package wire

import (
	"maps"
	"math"
	"slices"
)

// coder lets one function describe a layout for both directions: it names the fields in their order, and the coder writes or reads them.
// Sends, polls and offset commits are written out instead.
//
// A layout must not assign to its value while it encodes, since encoders may run concurrently. The coder stays on the stack only as long
// as it is no argument or result of a function value, so the callbacks of lists capture it. Both buffers escape.
type coder struct {
	decoding bool
	in       reader
	out      []byte
}

func encoder(dst []byte) *coder { return &coder{out: dst} }

// decoder clears v, so that absent fields are zero.
func decoder[T any](v *T, src []byte) *coder {
	var zero T
	*v = zero
	return &coder{decoding: true, in: reader{b: src}}
}

func (c *coder) err() error { return c.in.fail }

// checking reports whether the fields so far have been decoded, and can be validated.
func (c *coder) checking() bool { return c.decoding && c.in.fail == nil }

// optional reports whether trailing fields follow. present decides that for an encoder.
func (c *coder) optional(present bool) bool { return c.optionalSized(present, 1) }

// optionalSized is optional for fields that a decoder ignores unless size bytes are left.
func (c *coder) optionalSized(present bool, size int) bool {
	if c.decoding {
		return c.in.left() >= size
	}
	return present
}

func (c *coder) u8[T ~uint8](v *T) *coder {
	if c.decoding {
		*v = T(c.in.u8())
	} else {
		c.out = append(c.out, uint8(*v))
	}
	return c
}

// enum is a u8 from first to last.
func (c *coder) enum[T ~uint8](v *T, what string, first, last T) *coder {
	at := c.in.off
	c.u8(v)
	return c.inRange(v, what, first, last, at)
}

// inRange validates an enum at the offset at. It is for layouts in which an error in a later field takes precedence.
func (c *coder) inRange[T ~uint8](v *T, what string, first, last T, at int) *coder {
	if c.checking() && (*v < first || *v > last) {
		c.in.unknown(what, at, uint8(*v))
	}
	return c
}

func (c *coder) u16[T ~uint16 | ~int16](fields ...*T) *coder {
	for _, v := range fields {
		if c.decoding {
			*v = T(c.in.u16())
		} else {
			c.out = le.AppendUint16(c.out, uint16(*v))
		}
	}
	return c
}

func (c *coder) u32[T ~uint32](fields ...*T) *coder {
	for _, v := range fields {
		if c.decoding {
			*v = T(c.in.u32())
		} else {
			c.out = le.AppendUint32(c.out, uint32(*v))
		}
	}
	return c
}

func (c *coder) u64[T ~uint64 | ~int64](fields ...*T) *coder {
	for _, v := range fields {
		if c.decoding {
			*v = T(c.in.u64())
		} else {
			c.out = le.AppendUint64(c.out, uint64(*v))
		}
	}
	return c
}

func (c *coder) u128(v *U128) *coder {
	if c.decoding {
		*v = c.in.u128()
	} else {
		c.out = AppendU128(c.out, *v)
	}
	return c
}

func (c *coder) f32(v *float32) *coder {
	bits := math.Float32bits(*v)
	c.u32(&bits)
	return c.set(v, math.Float32frombits(bits))
}

func (c *coder) f64(v *float64) *coder {
	bits := math.Float64bits(*v)
	c.u64(&bits)
	return c.set(v, math.Float64frombits(bits))
}

// set stores a value that a decoder has derived from other fields.
func (c *coder) set[T any](v *T, decoded T) *coder {
	if c.decoding {
		*v = decoded
	}
	return c
}

// bool is a u8 that is true unless it is 0.
func (c *coder) bool(fields ...*bool) *coder {
	for _, v := range fields {
		if c.decoding {
			*v = c.in.bool()
		} else {
			c.out = appendBool(c.out, *v)
		}
	}
	return c
}

// strictBool is a u8 that is true only if it is 1.
func (c *coder) strictBool(v *bool) *coder {
	if c.decoding {
		*v = c.in.u8() == 1
		return c
	}
	return c.bool(v)
}

// trailingBool is a last bool that is omitted unless it is true.
func (c *coder) trailingBool(v *bool) *coder {
	if c.optional(*v) {
		c.bool(v)
	}
	return c
}

// bits is a u8 with a flag in each bit, starting with the lowest. A decoder ignores the other bits.
func (c *coder) bits(flags ...*bool) *coder {
	var b uint8
	for i, v := range flags {
		if *v {
			b |= 1 << i
		}
	}
	c.u8(&b)
	for i, v := range flags {
		c.set(v, b&(1<<i) != 0)
	}
	return c
}

// padding is n bytes that an encoder sets to 0, and a decoder ignores.
func (c *coder) padding(n int, what string) *coder {
	if c.decoding {
		c.in.take(what, n)
	} else {
		for range n {
			c.out = append(c.out, 0)
		}
	}
	return c
}

// name is a u8 length of 1..255 and UTF-8.
func (c *coder) name(v *string, what string) *coder {
	if c.decoding {
		*v = c.in.name(what)
	} else {
		c.out = appendName(c.out, *v)
	}
	return c
}

// secret is a name that may be empty.
func (c *coder) secret(v *string, what string) *coder {
	if c.decoding {
		*v = c.in.secret(what)
		return c
	}
	return c.name(v, what)
}

// str32 is a u32 length and UTF-8.
func (c *coder) str32[T ~string](v *T, what string) *coder {
	if c.decoding {
		*v = T(c.in.str32(what))
	} else {
		c.out = appendStr32(c.out, string(*v))
	}
	return c
}

// bytes32 is a u32 length and that many bytes, which alias the input.
func (c *coder) bytes32[T ~[]byte](v *T, what string) *coder {
	if c.decoding {
		*v = c.in.bytes32(what)
	} else {
		c.out = append(le.AppendUint32(c.out, uint32(len(*v))), *v...)
	}
	return c
}

// rest is all remaining bytes, which alias the input.
func (c *coder) rest(v *[]byte) *coder {
	if c.decoding {
		*v = c.in.rest()
	} else {
		c.out = append(c.out, *v...)
	}
	return c
}

// detach replaces decoded bytes by a copy, or by nil if there are none.
func (c *coder) detach(v *[]byte) *coder {
	if c.decoding {
		*v = append([]byte(nil), *v...)
	}
	return c
}

func (c *coder) ident(v *Identifier, what string) *coder {
	if c.decoding {
		*v = c.in.ident(what)
	} else {
		c.out = v.Append(c.out)
	}
	return c
}

func (c *coder) topicRef(stream, topic *Identifier) *coder {
	return c.ident(stream, "stream id").ident(topic, "topic id")
}

// allocate reports whether an optional value is present. If so, a decoder gets a new one to fill.
func (c *coder) allocate[T any](v **T, present bool) bool {
	if present && c.decoding {
		*v = new(T)
	}
	return present
}

// flagged is the bool before an optional value, and reports whether the value follows.
func (c *coder) flagged[T any](v **T) bool {
	present := *v != nil
	c.bool(&present)
	return c.allocate(v, present)
}

// strictlyFlagged is flagged with a strictBool.
func (c *coder) strictlyFlagged[T any](v **T) bool {
	present := *v != nil
	c.strictBool(&present)
	return c.allocate(v, present)
}

// trailing reports whether a last value follows, which is omitted if it is nil.
func (c *coder) trailing[T any](v **T) bool { return c.allocate(v, c.optional(*v != nil)) }

// count is the u32 length of a list whose elements take at least size bytes each.
func (c *coder) count(length int, what string, size int) int {
	if c.decoding {
		return c.in.count(what, size)
	}
	c.out = le.AppendUint32(c.out, uint32(length))
	return length
}

// elements is the n elements of a list. The caller must have bounded n by the size of the input.
func (c *coder) elements[T any](list *[]T, n int, element func(*T)) *coder {
	if c.decoding && n > 0 {
		*list = make([]T, n)
	}
	for i := range *list {
		element(&(*list)[i])
	}
	return c
}

// list is a count u32 and the elements, which take at least size bytes each.
func (c *coder) list[T any](list *[]T, what string, size int, element func(*T)) *coder {
	return c.elements(list, c.count(len(*list), what, size), element)
}

// counted is a list whose count n is an earlier field.
func (c *coder) counted[T any](list *[]T, n uint32, what string, size uint64, element func(*T)) *coder {
	if need := uint64(n) * size; c.checking() && need > uint64(c.in.left()) {
		c.in.fail = eof(what, c.in.off, int(need), c.in.left())
	}
	if c.err() != nil {
		return c
	}
	return c.elements(list, int(n), element)
}

// while is a list that a decoder extends as long as more is true, so that it allocates only for elements that exist.
func (c *coder) while[T any](list *[]T, more func() bool, element func(*T)) *coder {
	if !c.decoding {
		return c.elements(list, len(*list), element)
	}
	for c.err() == nil && more() {
		var zero T
		*list = append(*list, zero)
		element(&(*list)[len(*list)-1])
	}
	return c
}

// untilEnd is a list without a count that fills the rest of the input.
func (c *coder) untilEnd[T any](list *[]T, element func(*T)) *coder {
	return c.while(list, func() bool { return c.in.left() > 0 }, element)
}

// records is a count u32 and the elements, each as a record.
func (c *coder) records[T any](list *[]T, what string, element func(*T)) *coder {
	n := c.count(len(*list), what, 4)
	return c.while(list, func() bool { return len(*list) < n }, func(v *T) { c.record(v, what, element) })
}

// optionalRecord is records with at most one element. A decoder keeps the first.
func (c *coder) optionalRecord[T any](v **T, what string, element func(*T)) *coder {
	if c.decoding {
		var list []T
		c.records(&list, what, element)
		if len(list) > 0 {
			*v = &list[0]
		}
	} else if *v == nil {
		c.count(0, what, 4)
	} else {
		c.count(1, what, 4)
		c.record(*v, what, element)
	}
	return c
}

// record is a length u32 and some fields. A decoder skips what follows them, so that later versions can append fields.
func (c *coder) record[T any](v *T, what string, fields func(*T)) {
	if !c.decoding {
		at := len(c.out)
		c.out = le.AppendUint32(c.out, 0)
		fields(v)
		le.PutUint32(c.out[at:], uint32(len(c.out)-at-4))
		return
	}
	size := len(c.in.bytes32(what))
	input, end := c.in.b, c.in.off
	c.in.b, c.in.off = input[:end], end-size
	fields(v)
	c.in.b, c.in.off = input, end
}

func (c *coder) u32s(list *[]uint32, what string) *coder {
	return c.list(list, what, 4, func(v *uint32) { c.u32(v) })
}

func (c *coder) u64s(list *[]uint64, what string) *coder {
	return c.list(list, what, 8, func(v *uint64) { c.u64(v) })
}

// texts is a list of str32.
func (c *coder) texts(list *[]string, what string) *coder {
	return c.list(list, what, 4, func(v *string) { c.str32(v, what) })
}

// configMap is a list of (name str32, value str32), which an encoder sorts by name.
func (c *coder) configMap(configs *map[string]string) *coder {
	n := c.count(len(*configs), "configs", 8)
	if !c.decoding {
		for _, name := range slices.Sorted(maps.Keys(*configs)) {
			c.out = appendStr32(appendStr32(c.out, name), (*configs)[name])
		}
	} else if n > 0 {
		*configs = map[string]string{}
		for range n {
			name := c.in.str32("config name")
			(*configs)[name] = c.in.str32("config value")
		}
	}
	return c
}
