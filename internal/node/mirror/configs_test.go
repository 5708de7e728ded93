package mirror

import (
	_ "embed"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

//go:embed testdata/kafka-4.4-topic-defaults.properties
var kafkaTopicDefaults string

var threeReplicas = topicconfig.Cluster{Factor: 3, MaxBatch: 8 << 20, Supports: func(metadata.Feature) bool { return true }}

// parseConfigs reads the words of the form name=value.
func parseConfigs(text string) map[string]string {
	configs := map[string]string{}
	for word := range strings.FieldsSeq(text) {
		if name, value, ok := strings.Cut(word, "="); ok {
			configs[name] = value
		}
	}
	return configs
}

func kafkaTopicConfigs(explicit string) sourceConfigs {
	configs := sourceConfigs{}
	for i, text := range []string{kafkaTopicDefaults, explicit} {
		for name, value := range parseConfigs(text) {
			configs[name] = topicconfig.Foreign{Value: value, Explicit: i == 1}
		}
	}
	return configs
}

func createdPair(t *testing.T, m *metadata.Mirror, configs sourceConfigs) topicPair {
	original := &sourceTopic{name: "t", partitions: 1}
	op, err := planCreation(threeReplicas, m, original, configs)
	if err != nil {
		t.Fatal(err)
	}
	return topicPair{original, &metadata.Topic{Explicit: op.Options, Config: wire.TopicOptionsOf(op.Options, nil), Kafka: op.Topic}}
}

// Each case is reached by a creation and by a change of a topic with other configs. A further pass must then change nothing.
func TestConfigsConverge(t *testing.T) {
	const size, week = "max.message.bytes=1048588", " retention.ms=604800000"
	for name, c := range map[string]struct {
		source, overrides, want string
		refused                 int
	}{
		"Kafka's defaults": {want: size + week},
		"compacted": {
			source: "cleanup.policy=compact segment.bytes=14", want: "cleanup.policy=compact " + size + week + " segment.bytes=14",
		},
		"no cleanup":     {source: "cleanup.policy=", want: "cleanup.policy=delete " + size + " retention.bytes=-1 retention.ms=-1"},
		"negative limit": {source: "retention.bytes=-5", want: size + " retention.bytes=-1" + week},
		"skipped": {
			source: "min.insync.replicas=3 remote.storage.enable=true leader.replication.throttled.replicas=*", want: size + week,
		},
		"tiered, but compacted": {
			source: "cleanup.policy=compact", overrides: "remote.storage.enable=true", want: "cleanup.policy=compact " + size + week, refused: 1,
		},
		"tiered with a short retention": {
			source: "retention.ms=9", overrides: "remote.storage.enable=true local.retention.ms=10",
			want: size + " remote.storage.enable=true retention.ms=9", refused: 1,
		},
		"refused":    {source: "vendor.x=1 max.decompressed.message.bytes=5 retention.ms=9", want: size + " retention.ms=9", refused: 2},
		"overridden": {overrides: "retention.ms=-1 min.insync.replicas=2", want: size + " min.insync.replicas=2 retention.ms=-1"},
	} {
		t.Run(name, func(t *testing.T) {
			m, configs := &metadata.Mirror{MirrorSettings: wire.MirrorSettings{Configs: parseConfigs(c.overrides)}}, kafkaTopicConfigs(c.source)
			changed := createdPair(t, new(metadata.Mirror), kafkaTopicConfigs("retention.bytes=1 retention.ms=1 segment.bytes=2000000"))
			op, _, err := planConfigs(threeReplicas, m, changed, configs)
			if op == nil {
				t.Fatalf("no change: %v", err)
			}
			changed.local = op.Result(changed.local)
			for _, pair := range []topicPair{createdPair(t, m, configs), changed} {
				var got []string
				for _, e := range threeReplicas.Describe(pair.local) {
					if e.Explicit {
						got = append(got, e.Name+"="+e.Value)
					}
				}
				op, refused, err := planConfigs(threeReplicas, m, pair, configs)
				if strings.Join(got, " ") != c.want || op != nil || len(refused) != c.refused || err != nil {
					t.Errorf("got %v; the next pass has %+v, %v, %v", got, op, refused, err)
				}
			}
		})
	}
}

func TestALateFlushConfigDoesNotHoldBackOthers(t *testing.T) {
	m := new(metadata.Mirror)
	pair := createdPair(t, m, kafkaTopicConfigs(""))
	upgrading := threeReplicas
	upgrading.Supports = func(f metadata.Feature) bool { return f != metadata.DurableTopics }
	op, refused, err := planConfigs(upgrading, m, pair, kafkaTopicConfigs("flush.ms=1 retention.ms=-1"))
	if op == nil || len(refused) != 1 || op.Result(pair.local).Config.MessageExpiry != wire.Never {
		t.Errorf("got %+v, %v, %v", op, refused, err)
	}
}

func TestWriteCachingFollowsTheSource(t *testing.T) {
	m := new(metadata.Mirror)
	caching := kafkaTopicConfigs("")
	caching[metadata.WriteCaching] = topicconfig.Foreign{Value: "true", Explicit: true}
	pair := createdPair(t, m, caching)
	if op, _, err := planConfigs(threeReplicas, m, pair, caching); op != nil || err != nil || !pair.local.CachesWrites() {
		t.Fatalf("the copy has %v; got %+v, %v", pair.local.Kafka.Settings, op, err)
	}
	op, refused, err := planConfigs(threeReplicas, m, pair, kafkaTopicConfigs("flush.ms=1"))
	if op == nil || len(refused) > 0 || op.Result(pair.local).CachesWrites() {
		t.Errorf("got %+v, %v, %v", op, refused, err)
	}
}

func TestNoDefaultReplacesAConfigThatDeletes(t *testing.T) {
	m := new(metadata.Mirror)
	pair := createdPair(t, m, kafkaTopicConfigs("cleanup.policy=compact"))
	for i, configs := range []sourceConfigs{nil, kafkaTopicConfigs("cleanup.policy=archive"), kafkaTopicConfigs("min.compaction.lag.ms=x")} {
		_, creation := planCreation(threeReplicas, m, pair.source, configs)
		if op, _, change := planConfigs(threeReplicas, m, pair, configs); creation == nil || change == nil || op != nil {
			t.Errorf("case %d: got %v and %v", i, creation, change)
		}
	}
}

func TestConfigsOfARecreatedTopicAreNotUsed(t *testing.T) {
	described := describedConfigs{
		map[string]*kmsg.DescribeConfigsResponseResource{"t": {}}, map[string]*kmsg.MetadataResponseTopic{"t": {TopicID: [16]byte{2}}},
	}
	if _, err := described.of(&sourceTopic{name: "t", id: [16]byte{1}}); !errors.Is(err, kerr.InconsistentTopicID) {
		t.Errorf("got %v", err)
	}
}

func TestValidateOverrides(t *testing.T) {
	for overrides, want := range map[string]string{
		"retention.ms=-1 flush.messages=1":                "",
		"retention=1":                                     "unknown topic config",
		"retention.ms=soon":                               "invalid value",
		"delete.retention.ms=1":                           "tombstone",
		"preallocate=true":                                "No effect",
		"min.compaction.lag.ms=2 max.compaction.lag.ms=1": "must not exceed",
	} {
		if err := validateOverrides(parseConfigs(overrides)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", overrides, err, want)
		}
	}
}
