package topicadmin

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

func TestCompactedTopicGetsNoTieringDefaults(t *testing.T) {
	s := &Service{cfg: Config{KafkaTopicConfigs: map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1000"}}}
	cluster := topicconfig.Cluster{Factor: 1, Supports: func(metadata.Feature) bool { return true }}
	for policy, tiered := range map[string]bool{"delete": true, "compact": false, "delete,compact": false} {
		topic := NewKafkaTopic{Configs: []topicconfig.Change{{Name: "cleanup.policy", Value: policy}}}
		if _, settings, err := cluster.Create(s.withDefaultConfigs(cluster, &topic)); err != nil || metadata.EnablesTiering(settings) != tiered {
			t.Errorf("%s: %v, %v", policy, settings, err)
		}
	}
}
