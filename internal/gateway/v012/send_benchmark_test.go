package v012

import (
	"bytes"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func BenchmarkDecodeSendWithProducerFields(b *testing.B) {
	sent := golden(b, "send/")["sequenced"]
	body := bytes.Clone(sent)
	var q wire.SendMessages
	b.ReportAllocs()
	for b.Loop() {
		copy(body, sent)
		if _, _, err := DecodeSend(&q, body); err != nil {
			b.Fatal(err)
		}
	}
}
