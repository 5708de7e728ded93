package kafkarecord

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testalloc"
	"github.com/whippetmq/whippet/wire"
)

func header(name, value string) Header { return Header{Name: []byte(name), Value: []byte(value)} }

func TestDecodeReversesEncode(t *testing.T) {
	k, v, long := []byte("k"), []byte("v"), strings.Repeat("x", 256)
	var many []Header
	for i := range 400 {
		many = append(many, header(strconv.Itoa(i), long[:255]))
	}
	const plain, mapped, enveloped = "plain", "mapped", "enveloped"
	for name, c := range map[string]struct {
		key, value []byte
		headers    []Header
		form       string
	}{
		"value":             {nil, v, nil, plain},
		"unsorted headers":  {nil, v, []Header{header("b", "1"), header("a", "\xff")}, plain},
		"zero byte":         {nil, []byte{0}, nil, plain},
		"key":               {k, v, []Header{header("b", "1"), header("a", "2")}, mapped},
		"tombstone":         {k, nil, nil, mapped},
		"null without key":  {nil, nil, nil, mapped},
		"empty value":       {k, []byte{}, nil, mapped},
		"reserved names":    {nil, v, []Header{header("kafka.v", "\x01"), header("kafka.key", "x"), header("kafka.h.a", "y")}, mapped},
		"empty key":         {[]byte{}, v, nil, enveloped},
		"long key":          {[]byte(long), nil, nil, enveloped},
		"empty header":      {k, []byte{}, []Header{header("a", "")}, enveloped},
		"null header":       {nil, v, []Header{{Name: []byte("a")}}, enveloped},
		"long header":       {nil, v, []Header{header("a", long)}, enveloped},
		"long name":         {k, v, []Header{header(long[:248], "1")}, enveloped},
		"empty name":        {nil, v, []Header{header("", "1")}, enveloped},
		"name is not UTF-8": {nil, v, []Header{header("\xff", "1")}, enveloped},
		"repeated header":   {nil, v, []Header{header("a", "1"), header("b", "2"), header("a", "3")}, enveloped},
		"100 kB of headers": {nil, v, many, enveloped},
	} {
		t.Run(name, func(t *testing.T) {
			m := wire.MessageView{OriginTimestamp: 7000, Timestamp: 9000}
			m.Payload, m.HeadersBytes = Encode(c.key, c.value, c.headers)
			if err := wire.CheckMessage(&wire.Message{Payload: m.Payload, HeadersBytes: m.HeadersBytes}); err != nil {
				t.Fatal(err)
			}
			r := Decode(&m)
			headers := slices.Collect(r.Headers)
			for i := range headers {
				headers[i].Kind = 0
			}
			if !reflect.DeepEqual([]any{r.Key, r.Value, headers}, []any{c.key, c.value, c.headers}) || r.Timestamp != 7 {
				t.Errorf("key %#v, value %#v, headers %q, timestamp %d", r.Key, r.Value, headers, r.Timestamp)
			}
			if r.Mapped != (c.form != plain) || r.Enveloped != (c.form == enveloped) {
				t.Errorf("mapped %v and enveloped %v, want %s", r.Mapped, r.Enveloped, c.form)
			}
		})
	}
}

func TestTruncatedEnvelopeIsAPlainMessage(t *testing.T) {
	envelope, headers := Encode([]byte("k"), []byte("v"), []Header{header("a", "")})
	for n := range envelope {
		r := Decode(&wire.MessageView{Payload: envelope[:n], HeadersBytes: headers})
		if r.Mapped || r.Key != nil || len(r.Value) != n || len(slices.Collect(r.Headers)) != 2 {
			t.Errorf("%d bytes: %+v", n, r)
		}
	}
}

func TestCutSchemaID(t *testing.T) {
	const guid = "\x01\x00\x11\x22\x33\x44\x55\x66\x77\x88\x99\xaa\xbb\xcc\xdd\xee\xff"
	for _, c := range []struct{ data, header, id, rest string }{
		{"\x00\x00\x00\x12\x67{}", "", "4711", "{}"},
		{"\x00\x00\x00\x00\x01", "", "1", ""},
		{"\x00\x00\x00\x01", "", "0", "\x00\x00\x00\x01"},
		{"\x00\x00\x00\x00\x00\x00\x00\x07", "", "0", "\x00\x00\x00\x00\x00\x00\x00\x07"},
		{"\x00\xff\x00\x00\x00x", "", "0", "\x00\xff\x00\x00\x00x"},
		{"body", guid + "\x00", "00112233-4455-6677-8899-aabbccddeeff", "\x00body"},
		{"body", "\x00\x00\x00\x00\x09", "9", "body"},
		{"body", guid[:16], "0", "body"},
	} {
		if id, rest := CutSchemaID([]byte(c.data), []byte(c.header)); id.String() != c.id || string(rest) != c.rest {
			t.Errorf("%q with header %q: id %v, rest %q", c.data, c.header, id, rest)
		}
	}
}

func TestDecodeDoesNotAllocate(t *testing.T) {
	var m wire.MessageView
	m.Payload, m.HeadersBytes = Encode([]byte("k"), []byte("v"), []Header{header("a", "1")})
	count := 0
	allocations := testalloc.PerRun(t, 10, func() {
		r := Decode(&m)
		for range r.Headers {
			count++
		}
	})
	if allocations > 0 || count == 0 {
		t.Errorf("%v allocations for %d headers", allocations, count)
	}
}
