// Package apijson has the shapes of JSON in the HTTP interface, for both of its ends: what a server writes from a reply of the
// protocol, a client reads back into it. docs/openapi.yaml describes them. Times are microseconds since 1970.
package apijson

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// each converts the elements of a list, which is never null.
func each[V, W any](list []V, convert func(*V) W) []W {
	out := make([]W, len(list))
	for i := range list {
		out[i] = convert(&list[i])
	}
	return out
}

// unless is null for the value that stands for none.
func unless[T comparable](v, none T) *T {
	if v == none {
		return nil
	}
	return &v
}

// or is unless the other way round.
func or[T any](v *T, none T) T {
	if v == nil {
		return none
	}
	return *v
}

// named finds the value of an enumeration by its text; the first one stands for all that are not known.
func named[T fmt.Stringer](text string, values ...T) T {
	for _, v := range values {
		if v.String() == text {
			return v
		}
	}
	return values[0]
}

// size is a number of bytes, written with the largest unit that needs at most three decimals: "1.555 MB".
type size uint64

var units = []struct {
	name  string
	bytes uint64
}{
	{"EiB", 1 << 60}, {"EB", 1e18}, {"PiB", 1 << 50}, {"PB", 1e15}, {"TiB", 1 << 40}, {"TB", 1e12},
	{"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}, {"KB", 1e3},
}

// MarshalText implements encoding.TextMarshaler.
func (s size) MarshalText() ([]byte, error) {
	for _, u := range units {
		whole, rest := uint64(s)/u.bytes, uint64(s)%u.bytes
		hi, lo := bits.Mul64(rest, 1000)
		thousandths, left := bits.Div64(hi, lo, u.bytes)
		if whole == 0 || left != 0 {
			continue
		}
		text := strings.TrimRight(fmt.Sprintf("%d.%03d", whole, thousandths), "0")
		return []byte(strings.TrimSuffix(text, ".") + " " + u.name), nil
	}
	return fmt.Appendf(nil, "%d B", uint64(s)), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *size) UnmarshalText(text []byte) error {
	n, err := wire.ParseSize(string(text))
	*s = size(n)
	return err
}

// Option is the value of an option, as text from which a value of its kind can be rebuilt.
type Option struct {
	Value    string `json:"value"`
	Kind     string `json:"kind"`
	Explicit bool   `json:"explicit"` // not derived from others
}

type options map[string]Option

func optionsOf(explicit, derived wire.Options) options {
	m := make(options, len(explicit)+len(derived))
	for _, o := range derived {
		m[o.Key] = Option{o.Value.String(), o.Value.Kind.String(), false}
	}
	for _, o := range explicit {
		m[o.Key] = Option{o.Value.String(), o.Value.Kind.String(), true}
	}
	return m
}

// Derive adds derived options, except those that are set already.
func (o options) Derive(derived wire.Options) {
	for key, option := range optionsOf(nil, derived) {
		if _, set := o[key]; !set {
			o[key] = option
		}
	}
}

// wireDefines reports whether protocol 0.11 has an option. The HTTP API has more, and the Go client returns the same over every transport.
func wireDefines(key string) bool {
	return slices.ContainsFunc(wireCatalog, func(o wire.OptionSpec) bool { return o.Key == key })
}

var wireCatalog = wire.TopicCatalog(wire.DefaultTopicOptions()).Entries

func (o options) wire(explicit bool) (out wire.Options) {
	for _, key := range slices.Sorted(maps.Keys(o)) {
		if o[key].Explicit == explicit && o[key].Value != "" && (explicit || wireDefines(key)) {
			out = append(out, wire.Option{Key: key, Value: wire.StringValue(o[key].Value)})
		}
	}
	return out
}
