package registryclient

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
)

// Limits of a decoded key or value.
const (
	maxJSON  = 8 << 20
	maxDepth = 100
)

var (
	errTooLarge = fmt.Errorf("it expands to more than %d MiB", maxJSON>>20)
	errTooDeep  = fmt.Errorf("it is nested more than %d levels deep", maxDepth)
)

// jsonWriter writes JSON within the limits. Once it has failed, its output is useless and its containers are not visited.
type jsonWriter struct {
	out     []byte
	depth   int
	skipped int
	err     error
}

func (w *jsonWriter) raw(text string) {
	if w.err == nil {
		w.out = append(w.out, text...)
	}
	if w.err == nil && len(w.out)+w.skipped > maxJSON {
		w.err = errTooLarge
	}
}

// skip counts an absent field like a byte of output, which bounds the time for many messages of a type with many fields.
func (w *jsonWriter) skip() {
	w.skipped++
	w.raw("")
}

// container writes an array or an object, whose elements each start with a call of element or member.
func (w *jsonWriter) container(open, end string, elements func()) {
	if w.depth++; w.err == nil && w.depth > maxDepth {
		w.err = errTooDeep
	}
	if w.raw(open); w.err == nil {
		elements()
	}
	w.depth--
	w.raw(end)
}

func (w *jsonWriter) element() {
	if last := w.out[len(w.out)-1]; last != '[' && last != '{' {
		w.raw(",")
	}
}

func (w *jsonWriter) member(name string) {
	w.element()
	w.string(name)
	w.raw(":")
}

// string replaces bytes that are not UTF-8.
func (w *jsonWriter) string(s string) {
	if w.err != nil {
		return
	}
	w.out = append(w.out, '"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			w.out = append(w.out, '\\', byte(r))
		case r == '\n':
			w.out = append(w.out, `\n`...)
		case r < ' ' || r >= 0x7f && r < 0xa0:
			w.out = fmt.Appendf(w.out, `\u%04x`, r)
		default:
			w.out = append(w.out, string(r)...)
		}
	}
	w.raw(`"`)
}

// scalar writes nil, a bool, a number, a string, or bytes in base64.
func (w *jsonWriter) scalar(v any) {
	switch v := v.(type) {
	case nil:
		w.raw("null")
	case string:
		w.string(v)
	case []byte:
		w.string(base64.StdEncoding.EncodeToString(v))
	case float32:
		w.float(float64(v), 32)
	case float64:
		w.float(v, 64)
	case bool, int32, int64, uint32, uint64, json.Number:
		w.raw(fmt.Sprint(v))
	default:
		w.string(fmt.Sprint(v))
	}
}

func (w *jsonWriter) float(f float64, bits int) {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		w.string("NaN")
	case math.IsInf(f, 1):
		w.string("Infinity")
	case math.IsInf(f, -1):
		w.string("-Infinity")
	case size == 0 || size >= 1e-6 && size < 1e21:
		w.raw(strconv.FormatFloat(f, 'f', -1, bits))
	default:
		w.raw(strconv.FormatFloat(f, 'e', -1, bits))
	}
}
