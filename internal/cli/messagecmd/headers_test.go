package messagecmd

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/whippetmq/whippet/wire"
)

func TestHeaderForms(t *testing.T) {
	for spec, want := range map[string]string{
		"a:string:1, b: String:2": "a=1 b=2", "trace=abc, url=http://h:80/?x=1": "trace=abc url=http://h:80/?x=1", "a=b:string:c": "a=b=c",
	} {
		headers, err := ParseHeaders([]string{spec})
		var got []string
		for _, h := range headers {
			got = append(got, h.Key.String()+"="+h.Value.String())
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %q, error %v", spec, got, err)
		}
	}
}

func TestParseHeaders(t *testing.T) {
	got, err := ParseHeaders([]string{`a:string:x:y,b:int16:-2`, `c:bool:true,d:raw:p\,q,e:uint128:340282366920938463463374607431768211455,f:float64:1.5`})
	if err != nil {
		t.Fatal(err)
	}
	want := wire.Headers{
		wire.Header("a", wire.StringValue("x:y")), wire.Header("b", wire.Int16Value(-2)), wire.Header("c", wire.BoolValue(true)),
		wire.Header("d", wire.RawValue([]byte("p,q"))), wire.Header("e", wire.Uint128Value(wire.U128{Hi: 1<<64 - 1, Lo: 1<<64 - 1})),
		wire.Header("f", wire.Float64Value(1.5)),
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	for _, bad := range []string{
		"a", "a:string", ":string:x", "a:colour:x", "a:int8:128", "a:int8:-129", "a:uint8:-1",
		"a:int64:x", "a:bool:perhaps", "a:float32:x", "a:string:x,a:string:y",
	} {
		if _, err := ParseHeaders([]string{bad}); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
}

func TestParseBoolHeader(t *testing.T) {
	_, err := ParseHeaders([]string{"a:bool:maybe"})
	if err == nil || !strings.Contains(err.Error(), `"maybe" is neither true nor false`) {
		t.Error(err)
	}
}

func TestMessageFile(t *testing.T) {
	headers := wire.Headers{wire.Header("k", wire.StringValue("v"))}.AppendSorted(nil)
	in := []wire.MessageView{
		{Offset: 7, Timestamp: 9, OriginTimestamp: 8, ID: wire.U128{Hi: 1, Lo: 2}, Checksum: 3, Payload: []byte("hello"), HeadersBytes: headers},
		{ID: wire.U128{Lo: 5}, Payload: []byte("x")},
		{ID: wire.U128{Lo: 6}, Payload: []byte{}},
	}
	var file []byte
	for _, m := range in {
		file = appendMessageFile(file, m)
	}
	r := bytes.NewReader(file)
	for i, want := range in {
		m, n, err := readMessageFile(r)
		if err != nil || m.ID != want.ID || m.Payload == nil || string(m.Payload) != string(want.Payload) ||
			string(m.HeadersBytes) != string(want.HeadersBytes) || m.OriginTimestamp != want.OriginTimestamp {
			t.Errorf("message %d: %+v (%d bytes), %v", i, m, n, err)
		}
	}
	if _, _, err := readMessageFile(r); !errors.Is(err, io.EOF) {
		t.Errorf("at the end: %v", err)
	}
	for cut := 1; cut < 70; cut++ {
		_, _, err := readMessageFile(bytes.NewReader(file[:cut]))
		if err == nil || errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("cut at %d: %v", cut, err)
		}
	}
	if _, _, err := readMessageFile(strings.NewReader(strings.Repeat("plain text ", 20))); err == nil {
		t.Error("a text file is read as messages")
	}
	if _, _, err := readMessageFile(bytes.NewReader(make([]byte, 200))); err == nil {
		t.Error("a file of zeros is read as messages")
	}
}

func TestPayloadText(t *testing.T) {
	for in, want := range map[string]string{"text": "text", "grüße": "grüße", "\xff\x00ok": `\xff` + "\x00ok"} {
		if got := PayloadText([]byte(in)); got != want {
			t.Errorf("%q shows as %q", in, got)
		}
	}
}
