package mirror

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestExceededLimits(t *testing.T) {
	topic := copyOfT(1, wire.MirrorMirroring)
	topic.Config, topic.Partitions[0].Mirrored = wire.DefaultTopicOptions(), true
	topic.Kafka.Settings = wire.Options{}.Set(metadata.KafkaRetentionBytes, wire.StringValue("100"))
	for name, c := range map[string]struct {
		override string
		spared   *upkeep.SparedRecords
		want     []uint64
	}{
		"at the limit":              {"", &upkeep.SparedRecords{Bytes: 100}, nil},
		"above it":                  {"", &upkeep.SparedRecords{Bytes: 8 << 20}, []uint64{11 << 20}},
		"no report":                 {"", nil, []uint64{wire.Unlimited}},
		"the mirror's own limit":    {"100", &upkeep.SparedRecords{Bytes: 101}, nil},
		"an override is on its way": {"200", &upkeep.SparedRecords{Bytes: 101}, []uint64{1 << 20}},
	} {
		m := &metadata.Mirror{MirrorSettings: wire.MirrorSettings{Configs: map[string]string{metadata.KafkaRetentionBytes: c.override}}}
		var got []uint64
		for _, l := range exceededLimits(m, topic, map[source.Partition]progress{{Topic: "t"}: {Spared: c.spared}}) {
			got = append(got, l.sufficient())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: raised to %v, want %v", name, got, c.want)
		}
	}
}
