// Package avrotest generates Avro schemas and data.
package avrotest

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"strings"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

// Pair returns two valid schemas that differ in a few places.
func Pair(random *rand.Rand) (a, b string) {
	for a == b {
		seed := random.Uint64()
		a = (&generator{seed, random, map[string]bool{}}).anyType("", 0).json
		b = (&generator{seed, random, map[string]bool{}}).anyType("", 0).json
	}
	return a, b
}

// generator derives most choices from the seed and the place in the schema, so that a mutation has only a local effect.
type generator struct {
	seed      uint64
	mutations *rand.Rand
	defined   map[string]bool
}

func (g *generator) choose(place string, n int) int {
	if g.mutations.IntN(30) == 0 {
		return g.mutations.IntN(n)
	}
	return rand.New(rand.NewPCG(g.seed, uint64(crc32.ChecksumIEEE([]byte(place))))).IntN(n)
}

func (g *generator) oneOf(place string, options ...string) string {
	return options[g.choose(place, len(options))]
}

// generated is a type with its name in a union, and perhaps a default.
type generated struct{ name, json, value string }

var scalars = []generated{
	{"null", `"null"`, "null"}, {"boolean", `"boolean"`, "true"}, {"int", `"int"`, "1"}, {"long", `{"type":"long"}`, "2"},
	{"float", `"float"`, "0.5"}, {"double", `"double"`, "1.5"}, {"bytes", `"bytes"`, `"b"`}, {"string", `"string"`, `"s"`},
	{"int", `{"type":"int","logicalType":"date"}`, "3"}, {"long", `{"type":"long","logicalType":"timestamp-millis"}`, "4"},
	{"bytes", `{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`, ""},
	{"bytes", `{"type":"bytes","logicalType":"decimal","precision":8,"scale":3}`, ""},
}

func (g *generator) anyType(place string, depth int) generated {
	if g.choose(place+"union", 4) > 0 {
		return g.branch(place+"0", depth)
	}
	var union generated
	var branches []string
	seen := map[string]bool{}
	for i := range 1 + g.choose(place+"branches", 3) {
		before := maps.Clone(g.defined)
		branch := g.branch(fmt.Sprint(place, i), depth)
		if i == 0 {
			union.value = branch.value
		}
		if seen[branch.name] {
			g.defined = before
			continue
		}
		seen[branch.name], branches = true, append(branches, branch.json)
	}
	union.json = "[" + strings.Join(branches, ",") + "]"
	return union
}

func (g *generator) branch(place string, depth int) generated {
	if g.choose(place+"leaf", 3) < depth {
		return scalars[g.choose(place+"scalar", len(scalars))]
	}
	kind := g.oneOf(place+"kind", "record", "record", "record", "enum", "fixed", "array", "map")
	switch kind {
	case "array":
		return generated{kind, `{"type":"array","items":` + g.anyType(place+"/", depth+1).json + "}", "[]"}
	case "map":
		return generated{kind, `{"type":"map","values":` + g.anyType(place+"/", depth+1).json + "}", "{}"}
	}
	name := g.oneOf(place+"namespace", "m.", "n.") + kind + g.oneOf(place+"name", "A", "B", "C")
	if g.defined[name] {
		return generated{name, `"` + name + `"`, ""}
	}
	g.defined[name] = true
	aliases := g.oneOf(place+"aliases", "", "", `"`+kind+`A"`, `"n.`+kind+`B"`)
	head := fmt.Sprintf(`{"type":%q,"name":%q,"aliases":[%s],`, kind, name, aliases)
	switch kind {
	case "enum":
		symbols := g.oneOf(place+"symbols", `["X"]`, `["X","Y"]`, `["Y","X"]`, `["Z","X","Y"]`)
		return generated{name, head + `"symbols":` + symbols + g.oneOf(place+"default", "", `,"default":"X"`) + "}", `"X"`}
	case "fixed":
		return generated{name, head + `"size":` + g.oneOf(place+"size", "1", "2") + "}", ""}
	}
	return generated{name, head + `"fields":[` + g.fields(place, depth+1) + "]}", ""}
}

func (g *generator) fields(record string, depth int) string {
	var fields []string
	for _, name := range []string{"a", "b", "c", "d"} {
		place := record + name
		if g.choose(place+"absent", 3) == 0 {
			continue
		}
		t := g.anyType(place, depth)
		field := g.oneOf(place+"name", `"name":"`+name+`"`, `"name":"`+name+`2"`, `"name":"`+name+`3","aliases":["`+name+`"]`)
		if g.choose(place+"ambiguous", 60) == 0 {
			field = `"name":"` + name + `4","aliases":["a","b"]`
		}
		if t.value != "" && g.choose(place+"default", 3) > 0 {
			field += `,"default":` + t.value
		}
		fields = append(fields, "{"+field+`,"type":`+t.json+"}")
	}
	return strings.Join(fields, ",")
}

// Value returns an encoded value of a type. It can fail for a recursive type.
func Value(random *rand.Rand, t *format.AvroType) (data []byte, ok bool) {
	long := func(n int) int {
		data = binary.AppendVarint(data, int64(n))
		return n
	}
	letters := func(n int) {
		for range n {
			data = append(data, byte('A'+random.IntN(26)))
		}
	}
	budget := 90
	var write func(t *format.AvroType)
	write = func(t *format.AvroType) {
		if budget--; budget < 0 {
			return
		}
		switch t.Kind {
		case "boolean":
			data = append(data, byte(random.IntN(2)))
		case "int":
			long(int(int32(random.Uint32())))
		case "long":
			long(int(random.Uint64()))
		case "float":
			letters(4)
		case "double":
			letters(8)
		case "fixed":
			letters(t.Size)
		case "bytes", "string":
			letters(long(1 + random.IntN(3)))
		case "enum":
			long(random.IntN(len(t.Symbols)))
		case "union":
			write(t.Branches[long(random.IntN(len(t.Branches)))])
		case "record":
			for _, f := range t.Fields {
				write(f.Type)
			}
		case "array", "map":
			for long(random.IntN(2)) > 0 {
				if t.Kind == "map" {
					letters(long(4))
				}
				write(t.Element)
			}
		}
	}
	write(t)
	return data, budget >= 0
}
