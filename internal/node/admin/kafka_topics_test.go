package admin

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

func TestOwnLimitsReplaceDefaultRetention(t *testing.T) {
	s := &Service{cfg: Config{KafkaTopicConfigs: map[string]string{"retention.bytes": "1048576", "retention.ms": "1000"}}}
	cluster := topicconfig.Cluster{Factor: 1, Supports: func(metadata.Feature) bool { return true }}
	for option, want := range map[string][]string{
		wire.OptSegmentSize:   {"retention.bytes", "retention.ms"},
		wire.OptMessageExpiry: {"retention.bytes"},
		wire.OptMaxTopicSize:  {"retention.ms"},
	} {
		var got []string
		for _, c := range s.withDefaultConfigs(cluster, &NewKafkaTopic{options: wire.Options{{Key: option, Value: wire.Uint64Value(1 << 30)}}}) {
			got = append(got, c.Name)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("with %s, the topic gets %v, want %v", option, got, want)
		}
	}
}
