package recordview

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

func decode(t *testing.T, d *Decoder, key, value []byte, headers ...kafkarecord.Header) *Record {
	var m wire.MessageView
	m.Payload, m.HeadersBytes = kafkarecord.Encode(key, value, headers)
	return new(d.Decode(t.Context(), kafkarecord.Decode(&m)))
}

func header(name, value string) kafkarecord.Header {
	return kafkarecord.Header{Name: []byte(name), Value: []byte(value)}
}

func TestFieldViews(t *testing.T) {
	for value, want := range map[string]string{
		"":                           `{"size":0,"format":"text","text":"","bytes":""}`,
		"12":                         `{"size":2,"format":"text","text":"12","bytes":"MTI="}`,
		"[1]":                        `{"size":3,"format":"json","text":"[1]","bytes":"WzFd"}`,
		"\x1b[2J":                    `{"size":4,"format":"bytes","bytes":"G1sySg=="}`,
		"\xff":                       `{"size":1,"format":"bytes","bytes":"/w=="}`,
		"1234567é":                   `{"size":9,"format":"text","text":"1234567","bytes":"MTIzNDU2N8M=","truncated":true}`,
		"\x00\x00\x00\x00\x07{}":     `{"size":7,"format":"json","text":"{}","bytes":"AAAAAAd7fQ==","schema_id":7}`,
		"\x00\x00\x00\x00\x07\x02a":  `{"size":7,"format":"bytes","bytes":"AAAAAAcCYQ==","schema_id":7,"error":"no schema registry is configured"}`,
		"\x00\x00\x00\x00\x00\x00{}": `{"size":8,"format":"bytes","bytes":"AAAAAAAAe30="}`,
	} {
		if got, _ := json.Marshal(decode(t, new(Decoder), nil, []byte(value)).View(8).Value); string(got) != want {
			t.Errorf("%q: %s", value, got)
		}
	}
}

func TestViewBoundsHeaders(t *testing.T) {
	headers := make([]kafkarecord.Header, 10_000)
	headers[0] = header("token", strings.Repeat("x", 1000))
	v := decode(t, new(Decoder), nil, nil, headers...).View(0)
	if v.HeaderCount != len(headers) || len(v.Headers) > 64 || len(*v.Headers[0].Value.Text) != 1000 || v.Headers[1].Value != nil {
		t.Errorf("%d of %d headers", len(v.Headers), v.HeaderCount)
	}
}

func TestFilters(t *testing.T) {
	const value = `{"id":9007199254740993,"total":12.50,"user":{"name":"Zo\u00eb","a.b":null},"items":[{"sku":"tea"},{"sku":"a=b"}]}`
	r := decode(t, new(Decoder), []byte("k1"), []byte(value), header("via", "a"), header("via", "b=c"), header("empty", ""))
	parse := func(condition string) (f Filter, err error) {
		kind, spec, _ := strings.Cut(condition, " ")
		err = map[string]func(string) error{"key": f.AddKey, "header": f.AddHeader, "field": f.AddField}[kind](spec)
		return f, err
	}
	for condition, want := range map[string]bool{
		"key k1": true, "key k": false, "key ": false,
		"header via": true, "header via=b=c": true, "header via=": false, "header empty=": true, "header kafka.v": false,
		"field total=12.5": true, "field total=12": false, "field id=9007199254740993": true, "field id=9007199254740992": false,
		"field user.name=Zoë": true, `field user["a.b"]=null`: true, "field user": true, "field name": false, "field user.name.x": false,
		"field items[1].sku=a=b": true, "field $.items.0.sku=tea": true, "field items[2]": false,
	} {
		if f, err := parse(condition); err != nil || f.Match(r) != want {
			t.Errorf("%s: error %v, want a match: %v", condition, err, want)
		}
	}
	for _, condition := range []string{"header =v", "field ", "field =1", "field a..b", "field a[x]", "field a" + strings.Repeat(".a", 16)} {
		if _, err := parse(condition); err == nil {
			t.Errorf("%s is accepted", condition)
		}
	}
}

// slowSchemas takes a second for every lookup, and knows no schema.
type slowSchemas struct{}

func (slowSchemas) Schema(ctx context.Context, _ kafkarecord.SchemaID) (Schema, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	time.Sleep(time.Second)
	return nil, errors.New("unknown")
}

func TestSlowRegistryDelaysAPageOnce(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		d, start := &Decoder{Schemas: slowSchemas{}, MaxWait: 2 * time.Second}, time.Now()
		var last *Record
		for id := range byte(100) {
			last = decode(t, d, nil, []byte{0, 0, 0, 1, id, 2})
		}
		if took := time.Since(start); took != d.MaxWait || !errors.Is(last.ValueField.Err, errSlowRegistry) {
			t.Errorf("took %v, last error: %v", took, last.ValueField.Err)
		}
	})
}

func TestViewRepeatsLargeTimestampsAsText(t *testing.T) {
	for timestamp, want := range map[int64]string{
		1700000000000: "", -1: "", 1700000000000000001: "1700000000000000001", -9007199254740993: "-9007199254740993",
	} {
		r := Record{Record: kafkarecord.Record{Timestamp: timestamp}}
		if got := r.View(0).TimestampText; got != want {
			t.Errorf("%d: got %q, want %q", timestamp, got, want)
		}
	}
}
