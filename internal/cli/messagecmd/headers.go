package messagecmd

import (
	"encoding/base64"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/recordio"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

// splitHeader reads KEY:KIND:VALUE, or else NAME=VALUE for a string. Spaces around the name and the kind are dropped.
func splitHeader(spec string) (key, kind, value string, ok bool) {
	key, rest, _ := strings.Cut(spec, ":")
	kind, value, ok = strings.Cut(rest, ":")
	kind = strings.ToLower(strings.TrimSpace(kind))
	if _, known := wire.ParseKind(kind); (!ok || !known) && strings.Contains(key, "=") {
		key, value, ok = strings.Cut(spec, "=")
		kind = "string"
	}
	key = strings.TrimSpace(key)
	return key, kind, value, ok && key != ""
}

// ParseHeaders reads lists of headers, separated by commas. A value may contain ":", and "," after a backslash.
func ParseHeaders(specs []string) (wire.Headers, error) {
	var out wire.Headers
	for _, spec := range specs {
		for _, one := range splitHeaders(spec) {
			key, kind, value, ok := splitHeader(one)
			if !ok {
				return nil, core.BadUsage(`header %q is neither NAME=VALUE nor KEY:KIND:VALUE; write a comma in a value as \,`, one)
			}
			v, err := parseValue(kind, value)
			if err != nil {
				return nil, core.BadUsage("header %q: %v", one, err)
			}
			for _, h := range out {
				if string(h.Key.Data) == key {
					return nil, core.BadUsage(`duplicate header %q; "topic produce" can repeat one`, key)
				}
			}
			out = append(out, wire.Header(key, v))
		}
	}
	if err := out.Validate(); err != nil {
		return nil, core.BadUsage(`headers: %v; names and values must be 1 to 255 bytes, except with "topic produce"`, err)
	}
	return out, nil
}

// parseValue reads a value of a kind by name.
func parseValue(kindName, s string) (wire.Value, error) {
	kind, ok := wire.ParseKind(kindName)
	if !ok || !kind.Known() {
		return wire.Value{}, fmt.Errorf("unknown kind %q: expected raw, string, bool, int8 to int128, uint8 to uint128, float32 or float64",
			kindName)
	}
	bits := kind.Size() * 8
	switch kind {
	case wire.KindRaw:
		return wire.RawValue([]byte(s)), nil
	case wire.KindString:
		return wire.StringValue(s), nil
	case wire.KindBool:
		b, err := strconv.ParseBool(strings.ToLower(s))
		if err != nil {
			err = fmt.Errorf("%q is neither true nor false", s)
		}
		return wire.BoolValue(b), err
	case wire.KindFloat32:
		f, err := strconv.ParseFloat(s, 32)
		return wire.Float32Value(float32(f)), recordio.Cause(err)
	case wire.KindFloat64:
		f, err := strconv.ParseFloat(s, 64)
		return wire.Float64Value(f), recordio.Cause(err)
	default:
		signed := kind >= wire.KindInt8 && kind <= wire.KindInt128
		data, err := integer(s, bits, signed)
		return wire.Value{Kind: kind, Data: data}, err
	}
}

// integer gives the two's complement of a decimal number, little-endian.
func integer(s string, bits int, signed bool) ([]byte, error) {
	n, ok := new(big.Int).SetString(s, 10)
	if !ok {
		return nil, fmt.Errorf("%q is not an integer", s)
	}
	low, high := new(big.Int), new(big.Int).Lsh(big.NewInt(1), uint(bits))
	if signed {
		high.Rsh(high, 1)
		low.Neg(high)
	}
	if n.Cmp(low) < 0 || n.Cmp(high) >= 0 {
		return nil, fmt.Errorf("%s does not fit in %d bits", s, bits)
	}
	if n.Sign() < 0 {
		n.Add(n, new(big.Int).Lsh(big.NewInt(1), uint(bits)))
	}
	data := n.FillBytes(make([]byte, bits/8))
	for i, j := 0, len(data)-1; i < j; i, j = i+1, j-1 {
		data[i], data[j] = data[j], data[i]
	}
	return data, nil
}

// hasLiteralBackslash reports whether a list of headers has a backslash that escapes neither a comma nor another one, as in a Windows path.
func hasLiteralBackslash(s string) bool {
	return strings.Contains(strings.NewReplacer(`\\`, "", `\,`, "").Replace(s), `\`)
}

// splitHeaders splits at the commas that no backslash escapes. Two backslashes stand for one, unless the list has a literal one.
func splitHeaders(s string) []string {
	literal := hasLiteralBackslash(s)
	var out []string
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '\\' && i+1 < len(s) && (s[i+1] == ',' || !literal):
			i++
			b.WriteByte(s[i])
		case s[i] == ',':
			out = append(out, b.String())
			b.Reset()
		default:
			b.WriteByte(s[i])
		}
	}
	return append(out, b.String())
}

// warnOfBackslashes checks lists of headers for escapes that may have been meant literally.
func warnOfBackslashes(inv *core.Invocation, specs []string) {
	for _, s := range specs {
		switch literal := hasLiteralBackslash(s); {
		case literal && strings.Contains(s, `\,`):
			inv.Warn(`in the header %s, \, is read as a comma; if a value ends with a backslash, give the next header its own -H`, s)
		case !literal && strings.Contains(s, `\\`):
			inv.Warn(`in the header %s, \\ is read as one backslash`, s)
		}
	}
}

// headerView is one header as JSON.
type headerView struct {
	Key   valueView `json:"key"`
	Value valueView `json:"value"`
}

type valueView struct {
	Kind  string `json:"kind"`
	Value string `json:"value"` // base64 of its bytes
	Text  any    `json:"text"`  // the same, readable
}

func viewHeaders(h wire.Headers) []headerView {
	out := make([]headerView, 0, len(h))
	for _, kv := range h {
		out = append(out, headerView{viewHeaderValue(kv.Key), viewHeaderValue(kv.Value)})
	}
	return out
}

func viewHeaderValue(v wire.Value) valueView {
	return valueView{Kind: v.Kind.String(), Value: base64.StdEncoding.EncodeToString(v.Data), Text: render.ValueOf(v)}
}

// headerText is a header's value for people. Bytes are those of b"...", escaped where they are no letters.
func headerText(v wire.Value) string {
	if v.Kind != wire.KindRaw {
		return v.String()
	}
	var b strings.Builder
	for _, c := range v.Data {
		switch {
		case c == '"' || c == '\\':
			b.WriteString("\\" + string(rune(c)))
		case c == 0:
			b.WriteString(`\0`)
		case c == '\n':
			b.WriteString(`\n`)
		case c == '\r':
			b.WriteString(`\r`)
		case c == '\t':
			b.WriteString(`\t`)
		case c < ' ' || c > '~':
			fmt.Fprintf(&b, `\x%02x`, c)
		default:
			b.WriteByte(c)
		}
	}
	return `b"` + b.String() + `"`
}
