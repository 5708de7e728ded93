package metadata

import (
	"math"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestCompactionOptions(t *testing.T) {
	r, root := newRig(t, Config{})
	shop := wire.ID(0)
	create := func(o wire.Options) Result {
		return root.do(&wire.CreateTopic{Stream: shop, Name: "state", PartitionsCount: 1, Options: o})
	}
	update := func(o wire.Options) Result {
		return root.do(&wire.UpdateTopic{Stream: shop, Topic: wire.ID(0), Name: "state", Options: o})
	}
	topic := func() *Topic { _, t := r.m.Catalog().Topic(shop, wire.ID(0)); return t }
	compact := opt(KafkaCleanupPolicy, "compact")
	root.must(&wire.CreateStream{Name: "shop"})
	r.raise(Oldest)
	for _, bad := range [][2]string{
		{KafkaCleanupPolicy, "compact,"}, {KafkaCleanupPolicy, "keep"}, {KafkaMinDirtyRatio, "1.5"}, {KafkaMinDirtyRatio, "NaN"},
		{KafkaDeleteRetention, "-1"}, {KafkaDeleteRetention, "1d"}, {KafkaSegmentAge, "0"}, {KafkaMaxCompactionLag, "0"},
	} {
		checkCode(t, create(opt(bad[0], bad[1])), wire.ErrInvalidOptionValue)
	}
	checkCode(t, create(append(opt(wire.OptMessageExpiry, "1h"), compact...)), wire.ErrInvalidOptionValue)
	checkCode(t, create(compact.Clone().Set(KafkaMinCompactionLag, wire.Uint64Value(5))), 0)
	want := Compaction{DeleteRetention: 86400e6, MinLag: 5000, MaxLag: math.MaxUint64 / 1000 * 1000, SegmentAge: 604800e6, MinDirtyRatio: 0.5}
	if got := topic(); !got.Compacted() || got.Kafka.Compaction() != want || len(got.Explicit) != 0 || len(got.Options()) != 2 {
		t.Errorf("%+v with the options %v", got.Kafka.Compaction(), got.Options())
	}

	checkCode(t, update(opt(KafkaMaxCompactionLag, "4")), wire.ErrInvalidOptionValue)
	checkCode(t, update(opt(wire.OptMessageExpiry, "1h")), wire.ErrInvalidOptionValue)
	checkCode(t, root.update(wire.ScopeTopic, 0, opt(wire.OptMaxTopicSize, "2GB")), wire.ErrInvalidOptionValue)
	checkCode(t, update(append(opt(KafkaCleanupPolicy, "delete, compact"), opt(wire.OptMessageExpiry, "1h")...)), 0)
	if policy, _ := topic().Kafka.Setting(KafkaCleanupPolicy); policy != "compact,delete" || topic().Unlimited().Kafka.Compacted() {
		t.Errorf("the policy is %q, or applies during a restore", policy)
	}
	checkCode(t, root.update(wire.ScopeTopic, 0, nil, KafkaCleanupPolicy, KafkaMinCompactionLag), 0)
	if got := topic(); len(got.Kafka.Settings) != 0 || len(got.Options()) != 1 {
		t.Errorf("after a reset: %v", got.Options())
	}
}
