package schemaregistry

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

const (
	// maxAvroValues limits the values in one datum. Nulls and records take no bytes, so the size of the data does not.
	maxAvroValues = 1 << 19
	// maxDecimal limits the bytes and the scale of a decimal that is shown as a number.
	maxDecimal = 128
)

var (
	errTooManyValues = fmt.Errorf("it has more than %d values", maxAvroValues)
	errMismatch      = errors.New("it does not match the schema")
)

// compileAvro parses the last source. The others define the names that it refers to.
func compileAvro(sources []format.Source) (func(*jsonWriter, []byte) error, error) {
	root, err := format.CompileAvro(sources)
	if err != nil {
		return nil, err
	}
	return func(w *jsonWriter, data []byte) error {
		if root.Kind == "bytes" { // serializers omit the length
			w.scalar(data)
			return nil
		}
		d := avroDecoder{w: w, data: data}
		d.decode(root)
		if w.err == nil && len(d.data) > 0 {
			return fmt.Errorf("%d bytes follow the value", len(d.data))
		}
		return nil
	}, nil
}

// avroDecoder writes a datum as JSON, and reports its errors to the writer. A union is written as its value, without the name of the
// branch. Dates and times remain the numbers that were sent.
type avroDecoder struct {
	w      *jsonWriter
	data   []byte
	values int
}

// require reports whether decoding can continue.
func (d *avroDecoder) require(condition bool, otherwise error) bool {
	if !condition && d.w.err == nil {
		d.w.err = otherwise
	}
	return d.w.err == nil
}

func (d *avroDecoder) long() int64 {
	value, size := binary.Varint(d.data)
	if d.require(size > 0, errMismatch) {
		d.data = d.data[size:]
	}
	return value
}

// index reads a position in a list of a length.
func (d *avroDecoder) index(length int) (i int64, ok bool) {
	i = d.long()
	return i, d.require(i >= 0 && i < int64(length), errMismatch)
}

// bytes returns eight zeros after an error, which is enough for any number.
func (d *avroDecoder) bytes(size int64) []byte {
	if !d.require(size >= 0 && size <= int64(len(d.data)), errMismatch) {
		return make([]byte, 8)
	}
	b := d.data[:size]
	d.data = d.data[size:]
	return b
}

func (d *avroDecoder) decode(t *format.AvroType) {
	d.values++
	if !d.require(d.values <= maxAvroValues, errTooManyValues) {
		return
	}
	switch t.Kind {
	case "union":
		if i, ok := d.index(len(t.Branches)); ok {
			d.decode(t.Branches[i])
		}
	case "record":
		d.w.container("{", "}", func() {
			for i := 0; i < len(t.Fields) && d.w.err == nil; i++ {
				d.w.member(t.Fields[i].Name)
				d.decode(t.Fields[i].Type)
			}
		})
	case "array":
		d.w.container("[", "]", func() {
			d.forEachItem(func() {
				d.w.element()
				d.decode(t.Element)
			})
		})
	case "map":
		d.w.container("{", "}", func() { d.decodeMembers(t.Element) })
	default:
		d.w.scalar(d.scalar(t))
	}
}

func (d *avroDecoder) scalar(t *format.AvroType) any {
	switch t.Kind {
	case "boolean":
		b := d.bytes(1)[0]
		d.require(b <= 1, errMismatch)
		return b == 1
	case "int", "long":
		n := d.long()
		d.require(t.Kind == "long" || n == int64(int32(n)), errMismatch)
		return n
	case "float":
		return math.Float32frombits(binary.LittleEndian.Uint32(d.bytes(4)))
	case "double":
		return math.Float64frombits(binary.LittleEndian.Uint64(d.bytes(8)))
	case "string":
		return string(d.bytes(d.long()))
	case "bytes":
		return bytesOrDecimal(t, d.bytes(d.long()))
	case "fixed":
		return bytesOrDecimal(t, d.bytes(int64(t.Size)))
	case "enum":
		if i, ok := d.index(len(t.SymbolList)); ok {
			return t.SymbolList[i]
		}
	}
	return nil
}

// bytesOrDecimal reads a decimal from its unscaled number in two's complement.
func bytesOrDecimal(t *format.AvroType, b []byte) any {
	if t.Precision <= 0 || len(b) > maxDecimal || t.Scale > maxDecimal {
		return b
	}
	n := new(big.Int).SetBytes(b)
	if len(b) > 0 && b[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
	scale := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(t.Scale)), nil)
	return json.Number(new(big.Rat).SetFrac(n, scale).FloatString(t.Scale))
}

// forEachItem reads the blocks of an array or a map.
func (d *avroDecoder) forEachItem(decodeItem func()) {
	for count := d.long(); count != 0 && d.w.err == nil; count = d.long() {
		if count < 0 {
			count = -count
			d.long() // the size of the block
		}
		for ; count != 0 && d.w.err == nil; count-- {
			decodeItem()
		}
	}
}

// decodeMembers writes the entries of a map in the order of their keys. The last value of a repeated key takes effect.
func (d *avroDecoder) decodeMembers(element *format.AvroType) {
	start := len(d.w.out)
	members := map[string][]byte{}
	d.forEachItem(func() {
		key := string(d.bytes(d.long()))
		offset := len(d.w.out)
		d.decode(element)
		members[key] = slices.Clone(d.w.out[offset:])
	})
	d.w.out = d.w.out[:start]
	for _, key := range slices.Sorted(maps.Keys(members)) {
		d.w.member(key)
		d.w.raw(string(members[key]))
	}
}
