package kafka_test

import (
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestProducerIDsThatCannotHaveBeenIssuedAreRefused(t *testing.T) {
	c := start(t).dial()
	c.mustCreate("t", 1)
	now := time.Now()
	for _, tc := range []struct {
		what string
		id   int64
		want error
	}{
		{"the largest id", math.MaxInt64, kerr.InvalidRecord},
		{"an id of next week", now.Add(7 * 24 * time.Hour).UnixMicro(), kerr.InvalidRecord},
		{"an id that Apache Kafka issued", 7, nil},
		{"an id that was issued after the restored backup, by a clock that is ahead", now.Add(time.Hour).UnixMicro(), nil},
	} {
		b := batch(func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = tc.id, 0, 0 }, "a")
		wantCode(t, tc.what, c.produce("t", b).ErrorCode, tc.want)
	}
	if end := c.listOffset("t", -1); end != 2 {
		t.Errorf("%d records were stored, want 2", end)
	}
}
