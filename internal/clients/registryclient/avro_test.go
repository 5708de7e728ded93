package registryclient

import (
	"fmt"
	"sync"
	"testing"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

func TestAvroDecoding(t *testing.T) {
	const later = `{"type":"enum","name":"E","symbols":["A","B"]}`
	for _, c := range []struct{ name, schema, data, want string }{
		{"use before definition", `{"type":"record","name":"R","fields":[{"name":"a","type":"E"},{"name":"b","type":` + later + `}]}`,
			long(1) + long(0), `{"a":"B","b":"A"}`},
		{"blocks with sizes", `{"type":"map","values":"int"}`, long(-1) + long(3) + "\x02b\x02" + long(2) + "\x02a\x04\x02b\x06" + long(0),
			`{"a":2,"b":3}`},
		{"large precision", `["null",{"type":"bytes","logicalType":"decimal","precision":100000,"scale":2}]`, "\x02\x02\xff", "-0.01"},
		{"int out of range", `"int"`, long(1 << 31), ""},
		{"symbol out of range", later, long(2), ""},
	} {
		f := decode(t.Context(), withSchema(t, Version{Schema: c.schema}), framed(1, c.data))
		if (f.Err != nil) != (c.want == "") || f.Err == nil && string(f.Text) != c.want {
			t.Errorf("%s: got %.100s, error %v", c.name, f.Text, f.Err)
		}
	}
}

func TestAvroDecodingWithALongChainOfReferences(t *testing.T) {
	var sources []format.Source
	next := `"int"`
	for i := range format.MaxReferences / 4 {
		text := fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":["null",%s]}]}`, i, next)
		next = fmt.Sprintf(`"R%d"`, i)
		sources = append(sources, format.Source{Name: next, Text: text})
	}
	decode, err := compileAvro(sources, new(sync.Mutex))
	if err != nil {
		t.Fatal(err)
	}
	var w jsonWriter
	if err := decode(&w, []byte(long(1)+long(0))); err != nil || string(w.out) != `{"a":{"a":null}}` {
		t.Errorf("got %s, error %v", w.out, err)
	}
}
