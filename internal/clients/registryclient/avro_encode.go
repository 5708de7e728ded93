package registryclient

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// avroEncoder is the inverse of [avroDecoder]. An absent field gets its default.
type avroEncoder struct {
	out    []byte
	values int // including those of union branches that were tried in vain
}

// avroScope is what a value inherits from those that contain it.
type avroScope struct {
	depth     int
	exact     bool // neither round a number nor use a default
	inDefault bool // the value is from the schema, which spells bytes as code points
}

func appendAvro(out []byte, t *format.AvroType, value any) ([]byte, error) {
	if t.Kind == "bytes" { // serializers omit the length
		b, err := parseBytes(value)
		return append(out, b...), err
	}
	e := avroEncoder{out: out}
	err := e.encode(t, value, avroScope{})
	return e.out, cmp.Or(e.checkLimits(), err)
}

func (e *avroEncoder) checkLimits() error {
	switch {
	case e.values > maxAvroValues:
		return errTooManyValues
	case len(e.out) > maxJSON:
		return errTooLarge
	}
	return nil
}

func (e *avroEncoder) long(n int) { e.out = binary.AppendVarint(e.out, int64(n)) }

func (e *avroEncoder) string(s string) {
	e.long(len(s))
	e.out = append(e.out, s...)
}

func (e *avroEncoder) encode(t *format.AvroType, value any, scope avroScope) error {
	if e.values++; scope.depth > maxDepth {
		return errTooDeep
	}
	if err := e.checkLimits(); err != nil {
		return err
	}
	if t.Kind == "union" {
		return e.encodeUnion(t, value, scope)
	}
	scope.depth++
	items, isArray := value.([]any)
	members, isObject := value.(map[string]any)
	switch {
	case t.Kind == "record" && isObject:
		return e.encodeRecord(t, members, scope)
	case t.Kind == "array" && isArray, t.Kind == "map" && isObject:
		return e.encodeBlock(t.Element, items, members, scope)
	case t.Kind == "bytes", t.Kind == "fixed":
		return e.encodeBytes(t, value, scope)
	case !e.encodeScalar(t, value, scope):
		return mismatch(t, value)
	case !scope.inDefault: // the schema's author has chosen a default
		return checkLogicalType(t, value)
	}
	return nil
}

var uuidText = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// checkLogicalType refuses a value of the underlying type on which deserializers would fail.
func checkLogicalType(t *format.AvroType, value any) error {
	text, _ := value.(string)
	n, _ := strconv.ParseInt(integerText(value), 10, 64)
	const day = 24 * time.Hour
	switch {
	case t.Kind == "string" && t.Logical == "uuid" && !uuidText.MatchString(text):
		return mismatch("a UUID", value)
	case t.Kind == "int" && t.Logical == "time-millis" && (n < 0 || n >= day.Milliseconds()):
		return mismatch("milliseconds after midnight", value)
	case t.Kind == "long" && t.Logical == "time-micros" && (n < 0 || n >= day.Microseconds()):
		return mismatch("microseconds after midnight", value)
	}
	return nil
}

func (e *avroEncoder) encodeScalar(t *format.AvroType, value any, scope avroScope) (ok bool) {
	text, isString := value.(string)
	number, _ := value.(json.Number)
	switch t.Kind {
	case "boolean":
		if e.out = append(e.out, 0); value == true {
			e.out[len(e.out)-1] = 1
		}
		_, ok = value.(bool)
		return ok
	case "int", "long":
		if number != "" && !scope.exact { // in a union with a float, 12.0 is the float
			number = json.Number(integerText(number))
		}
		n, err := number.Int64()
		e.out = binary.AppendVarint(e.out, n)
		return err == nil && (t.Kind == "long" || n == int64(int32(n)))
	case "float":
		f, ok := parseFloat(value, 32)
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
		return ok && (!scope.exact || printsAs(f, 32, number))
	case "double":
		f, ok := parseFloat(value, 64)
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
		return ok && (!scope.exact || printsAs(f, 64, number))
	case "string":
		e.string(text)
		return isString
	case "enum":
		position, found := t.Symbols[text]
		e.long(position)
		return isString && found
	}
	return t.Kind == "null" && value == nil
}

// printsAs reports whether decoding a float gives a number back.
func printsAs(f float64, bits int, number json.Number) bool {
	printed, isFinite := new(big.Rat).SetString(strconv.FormatFloat(f, 'g', -1, bits))
	given, ok := new(big.Rat).SetString(number.String())
	return !isFinite || ok && printed.Cmp(given) == 0
}

// encodeUnion takes the first branch that represents the value exactly, or else the first that accepts it, or else the one that it names.
func (e *avroEncoder) encodeUnion(t *format.AvroType, value any, scope avroScope) error {
	start, passes := len(e.out), []bool{true, false}
	isOptional := len(t.Branches) == 2 && (t.Branches[0].Kind == "null" || t.Branches[1].Kind == "null")
	if scope.exact || scope.inDefault || isOptional {
		passes = []bool{scope.exact}
	}
	var cause error // the error within a branch, which is more helpful than the list of branches
	for _, scope.exact = range passes {
		for i, branch := range t.Branches {
			if (branch.Kind == "null") != (value == nil) {
				continue
			}
			e.long(i)
			err := e.encode(branch, value, scope)
			if err == nil || e.checkLimits() != nil {
				return err
			}
			if _, nested := errors.AsType[pathError](err); nested || isOptional {
				cause = err
			}
			e.out = e.out[:start]
		}
	}
	if i, inner := namedBranch(t, value); i >= 0 && !scope.inDefault && !scope.exact {
		e.long(i)
		return e.encode(t.Branches[i], inner, scope)
	}
	return cmp.Or(cause, mismatch(fmt.Sprintf("one of %v", t.Branches[:min(len(t.Branches), 20)]), value))
}

// namedBranch reads a union in Avro's JSON encoding, as in {"string": "a"}. It returns -1 for any other value, and for bytes: that encoding
// spells them as code points, which cannot be told from base64.
func namedBranch(union *format.AvroType, value any) (index int, inner any) {
	members, _ := value.(map[string]any)
	for i, branch := range union.Branches {
		inner, named := members[cmp.Or(branch.Name, branch.Kind)]
		_, isString := inner.(string)
		if named && len(members) == 1 && !(isString && (branch.Kind == "bytes" || branch.Kind == "fixed")) {
			return i, inner
		}
	}
	return -1, nil
}

func (e *avroEncoder) encodeRecord(t *format.AvroType, members map[string]any, scope avroScope) error {
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if t.Field(name) == nil && !scope.inDefault {
			return within(name, errUnknownField)
		}
	}
	for _, f := range t.Fields {
		var err error
		switch value, present := members[f.Name]; {
		case present:
			err = e.encode(f.Type, value, scope)
		case f.HasDefault && !scope.exact:
			err = e.encode(f.Type, f.Default, avroScope{depth: scope.depth, inDefault: true})
		default:
			err = errors.New("the field is missing, and has no default")
		}
		if err != nil {
			return within(f.Name, err)
		}
	}
	return nil
}

// encodeBlock writes the items of an array or the members of a map.
func (e *avroEncoder) encodeBlock(element *format.AvroType, items []any, members map[string]any, scope avroScope) error {
	if count := len(items) + len(members); count > 0 {
		e.long(count)
	}
	for i, item := range items {
		if err := e.encode(element, item, scope); err != nil {
			return within(i, err)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(members)) {
		e.string(key)
		if err := e.encode(element, members[key], scope); err != nil {
			return within(key, err)
		}
	}
	e.long(0)
	return nil
}

func (e *avroEncoder) encodeBytes(t *format.AvroType, value any, scope avroScope) (err error) {
	var b []byte
	switch text, isString := value.(string); {
	case scope.inDefault && isString:
		for _, r := range text {
			b = append(b, byte(r))
		}
	case t.Precision > 0 && t.Size <= maxDecimal && t.Scale >= 0 && t.Scale <= maxDecimal:
		b, err = decimalBytes(t, value)
	default:
		b, err = parseBytes(value)
	}
	if t.Kind == "bytes" {
		e.long(len(b))
	} else if err == nil && len(b) != t.Size {
		err = fmt.Errorf("expected %d bytes, got %d", t.Size, len(b))
	}
	e.out = append(e.out, b...)
	return err
}

// decimalBytes returns the unscaled number in two's complement. It never rounds.
func decimalBytes(t *format.AvroType, value any) ([]byte, error) {
	number, _ := value.(json.Number)
	scale := new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(t.Scale)), nil))
	r, ok := new(big.Rat).SetString(number.String())
	if !ok || !r.Mul(r, scale).IsInt() || len(new(big.Int).Abs(r.Num()).String()) > t.Precision {
		return nil, mismatch(fmt.Sprintf("a decimal with precision %d and scale %d", t.Precision, t.Scale), value)
	}
	n := r.Num()
	size := max(t.Size, n.BitLen()/8+1)
	if n.Sign() < 0 {
		n.Add(n, new(big.Int).Lsh(big.NewInt(1), uint(8*size)))
	}
	return n.FillBytes(make([]byte, size)), nil
}
