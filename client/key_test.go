package client_test

import (
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func TestKeyOfMalformedMessages(t *testing.T) {
	version := func(v uint8) wire.KeyValue { return wire.Header("kafka.v", wire.Uint8Value(v)) }
	key := wire.Header("kafka.key", wire.StringValue("k"))
	enveloped := wire.Headers{version(1), wire.Header("kafka.envelope", wire.Uint8Value(1))}.Append(nil)
	for name, m := range map[string]wire.MessageView{
		"no version":        {HeadersBytes: wire.Headers{key}.Append(nil)},
		"unknown version":   {HeadersBytes: wire.Headers{version(2), key}.Append(nil)},
		"truncated headers": {HeadersBytes: append(wire.Headers{version(1), key}.Append(nil), 2)},
		"short envelope":    {HeadersBytes: enveloped, Payload: []byte("\x01\x00")},
		"false key length":  {HeadersBytes: enveloped, Payload: []byte("\x01\xff\xff\xff\xffk")},
	} {
		if got := (client.Received{MessageView: m}).Key(); got != nil {
			t.Errorf("%s: got key %q", name, got)
		}
	}
}
