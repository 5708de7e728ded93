package kafka_test

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/server"
)

// The Java consumer fails on each of the refused frames, and cannot get past it.
func TestFramesThatConsumersCannotReadAreRefused(t *testing.T) {
	c := start(t).dial()
	c.mustCreate("t", 1)
	const (
		lz4, zstd   = 3, 4
		independent = "\x04\x22\x4d\x18\x60\x40\x82"
		linked      = "\x04\x22\x4d\x18\x40\x40\xc0"
		skippable   = "\x50\x2a\x4d\x18\x00\x00\x00\x00"
	)
	// Both frames hold one uncompressed block.
	lz4Frame := func(header, data string) string {
		return string(binary.LittleEndian.AppendUint32([]byte(header), 1<<31|uint32(len(data)))) + data + "\x00\x00\x00\x00"
	}
	zstdFrame := func(windowLog byte, data string) string {
		return "\x28\xb5\x2f\xfd\x00" + string([]byte{(windowLog - 10) << 3, byte(len(data)<<3 | 1), 0, 0}) + data
	}
	records := string(batch(nil, "value")[61:])
	legacy := "\x02\x21\x4c\x18" + string([]byte{byte(len(records) + 1), 0, 0, 0, byte(len(records) << 4)}) + records
	var stored int64
	for name, tc := range map[string]struct {
		codec   int16
		frame   string
		refusal string
	}{
		"independent blocks":    {lz4, lz4Frame(independent, records), ""},
		"linked blocks":         {lz4, lz4Frame(linked, records), "independent blocks"},
		"two frames":            {lz4, lz4Frame(independent, records[:5]) + lz4Frame(independent, records[5:]), "one LZ4 frame"},
		"skippable frame first": {lz4, skippable + lz4Frame(independent, records), "one LZ4 frame"},
		"legacy frame":          {lz4, legacy, "one LZ4 frame"},
		"window of level 22":    {zstd, zstdFrame(27, records), ""},
		"window of 256 MiB":     {zstd, zstdFrame(28, records), "window"},
	} {
		p := c.produce("t", batch(func(b *kmsg.RecordBatch) { b.Attributes, b.Records = tc.codec, []byte(tc.frame) }, "value"))
		if tc.refusal == "" {
			wantCode(t, name, p.ErrorCode, nil)
			stored++
		} else if p.ErrorCode != kerr.InvalidRecord.Code || !strings.Contains(*p.ErrorMessage, tc.refusal) {
			t.Errorf("%s: code %d, want INVALID_RECORD for %q", name, p.ErrorCode, tc.refusal)
		}
	}
	if end := c.listOffset("t", -1); end != stored {
		t.Errorf("%d records were stored, want %d", end, stored)
	}
}

func TestRequestUnpacksToFourBatchesWithEitherTimestampType(t *testing.T) {
	c := start(t, func(c *server.Config) { c.Bus.MaxMessage = 64 << 10 }).dial()
	large := batch(func(b *kmsg.RecordBatch) { b.Attributes, b.Records = 2, snappy.Encode(nil, b.Records) }, strings.Repeat("x", 60_000))
	for _, kind := range []string{"CreateTime", "LogAppendTime"} {
		c.mustCreate(kind, 4, "message.timestamp.type", kind)
		for _, p := range call[*kmsg.ProduceResponse](c, produceRequest(kind, slices.Repeat([][]byte{large}, 4)...)).Topics[0].Partitions {
			wantCode(t, kind, p.ErrorCode, nil)
		}
	}
}
