package queue

import (
	"bytes"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/wire"
)

func deadRecord(key, value []byte, headers ...kafkarecord.Header) DeadLetter {
	payload, encoded := kafkarecord.Encode(key, value, headers)
	return DeadLetter{MessageView: wire.MessageView{Offset: 7, Timestamp: 1, Payload: payload, HeadersBytes: encoded}, Deliveries: 5}
}

func TestFormsOfDeadLetters(t *testing.T) {
	k, v := []byte("k"), []byte("v")
	earlier := kafkarecord.Header{Name: []byte("__dlq.errors.offset"), Value: []byte("1")}
	for name, c := range map[string]struct {
		letter       DeadLetter
		copies, kept bool
		offsets      string // the values of __dlq.errors.offset
	}{
		"keyed":                {deadRecord(k, v), true, true, "7"},
		"tombstone":            {deadRecord(k, nil), true, true, "7"},
		"envelope":             {deadRecord(bytes.Repeat(k, 300), v), true, true, "7"},
		"dead twice":           {deadRecord(k, v, earlier), true, true, "7"},
		"encrypted headers":    {DeadLetter{MessageView: wire.MessageView{Payload: v, HeadersBytes: []byte("???")}}, true, true, "0"},
		"empty payload":        {DeadLetter{MessageView: wire.MessageView{Payload: []byte{}}}, true, true, "0"},
		"no space for headers": {deadRecord(k, make([]byte, 3600)), true, true, ""},
		"too large":            {deadRecord(k, make([]byte, 5000)), true, false, "7"},
		"copying is off":       {deadRecord(k, v), false, false, "7"},
	} {
		format := deadLetterFormat{queue: strings.Repeat("日", 85), copies: c.copies, maxBatch: 4096}
		muchLater := c.letter
		muchLater.Timestamp += 1 << 40
		batches, err := format.batches([]DeadLetter{c.letter, muchLater})
		if err != nil || len(batches) != 2 {
			t.Fatalf("%s: %d batches, %v", name, len(batches), err)
		}
		for m := range batches[0].Messages() {
			got, want, offsets := kafkarecord.Decode(&m), kafkarecord.Record{}, ""
			if c.kept {
				want = kafkarecord.Decode(&c.letter.MessageView)
			}
			for h := range got.Headers {
				if bytes.Equal(h.Name, earlier.Name) {
					offsets += string(h.Value)
				}
			}
			sameValue := bytes.Equal(got.Value, want.Value) && (got.Value == nil) == (want.Value == nil)
			if !bytes.Equal(got.Key, want.Key) || !sameValue || offsets != c.offsets {
				t.Errorf("%s: key %.9q, value %.9q, offsets %q", name, got.Key, got.Value, offsets)
			}
		}
	}
}
