package kafka_test

import (
	"bytes"
	"strconv"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/server"
)

func TestBadBatchesAreNotStored(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	c := start(t, func(c *server.Config) { c.Bus.MaxMessage = 2 << 20 }).dial()
	c.mustCreate("t", 6)
	valid := batch(nil, "a", "b")
	frame := must(zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))).EncodeAll(make([]byte, 1<<20), nil)
	bomb := batch(func(b *kmsg.RecordBatch) { b.Attributes, b.Records = 4, bytes.Repeat(frame, 2048) }, "x")
	for name, tc := range map[string]struct {
		batch []byte
		want  error
	}{
		"null":          {nil, kerr.CorruptMessage},
		"truncated":     {valid[:len(valid)-1], kerr.CorruptMessage},
		"wrong CRC":     {bytes.Replace(valid, []byte("\x02b"), []byte("\x02c"), 1), kerr.CorruptMessage},
		"two batches":   {bytes.Repeat(valid, 2), kerr.InvalidRecord},
		"false count":   {batch(func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 1<<30, 1<<30-1 }, "a"), kerr.InvalidRecord},
		"old format":    {batch(func(b *kmsg.RecordBatch) { b.Magic = 1 }, "a"), kerr.UnsupportedForMessageFormat},
		"control":       {batch(func(b *kmsg.RecordBatch) { b.Attributes = 0x20 }, "a"), kerr.InvalidRecord},
		"transactional": {batch(func(b *kmsg.RecordBatch) { b.Attributes = 0x10 }, "a"), kerr.TransactionalIDAuthorizationFailed},
		"2 GiB of zstd": {bomb, kerr.MessageTooLarge},
	} {
		p := c.produce("t", tc.batch)
		if wantCode(t, name, p.ErrorCode, tc.want); p.BaseOffset != -1 || p.ErrorMessage == nil {
			t.Errorf("%s: %+v", name, p)
		}
	}
	// The request's budget for decompression is spent before the last bomb. The uncompressed batch is stored.
	p := call[*kmsg.ProduceResponse](c, produceRequest("t", bomb, bomb, bomb, bomb, bomb, valid)).Topics[0].Partitions
	if !bytes.Contains([]byte(*p[4].ErrorMessage), []byte("the request unpacks")) || p[5].ErrorCode != 0 {
		t.Errorf("%s; code %d", *p[4].ErrorMessage, p[5].ErrorCode)
	}
	if end := c.listOffset("t", -1); end != 0 {
		t.Errorf("%d records were stored", end)
	}
}

func TestBadRequestsCloseTheConnection(t *testing.T) {
	n := start(t)
	for name, request := range map[string]string{
		"unknown key":         "\x00\x00\x00\x0a\x7f\x00\x00\x00\x00\x00\x00\x01\xff\xff",
		"unknown version":     "\x00\x00\x00\x0a\x00\x03\x00\x63\x00\x00\x00\x01\xff\xff",
		"no header":           "\x00\x00\x00\x00\x00\x03",
		"false topic count":   "\x00\x00\x00\x0e\x00\x03\x00\x01\x00\x00\x00\x01\xff\xff\x7f\xff\xff\xff",
		"100 MB Produce":      "\x05\xf5\xe1\x00\x00\x00",
		"5 MiB Metadata":      "\x00\x50\x00\x00\x00\x03",
		"1 MiB before log-in": "\x00\x10\x00\x00\x00\x12",
		"HTTP":                "GET / HTTP/1.1\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			c := dial(t, n.KafkaAddr())
			must(c.Write([]byte(request)))
			c.wantClosed()
		})
	}
}

func TestTooManyTopicsInOneRequest(t *testing.T) {
	if testing.Short() {
		t.Skip("large payloads are slow under the race detector")
	}
	c := start(t).dial()
	topics := make([]kmsg.CreateTopicsRequestTopic, 100_000)
	for i := range topics {
		topics[i] = newTopic(strconv.Itoa(i), 1)
	}
	wantCode(t, "first topic", c.createTopics(topics...)[0].ErrorCode, kerr.PolicyViolation)
	if created := len(c.metadata().Topics); created != 0 {
		t.Errorf("%d topics were created", created)
	}
}

func TestConnectionLimitIsShared(t *testing.T) {
	n := start(t, func(c *server.Config) { c.Bus.MaxConnections = 1 })
	n.dial().metadata()
	dial(t, n.Addr()).wantClosed()
	n.dial().wantClosed()
}
