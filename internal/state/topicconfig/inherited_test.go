package topicconfig

import (
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestTopicsFollowRaisedDefaults(t *testing.T) {
	for name, c := range map[string]struct {
		config         string
		defaults       []string // at each start
		value          string   // of the topic
		raised, others int
	}{
		"first start":        {retentionMs, []string{"9"}, "5", 0, 0},
		"raised":             {retentionMs, []string{"5", "9"}, "5", 1, 0},
		"unlimited":          {retentionMs, []string{"5", "-1"}, "5", 1, 0},
		"removed":            {metadata.KafkaRetentionBytes, []string{"5", ""}, "5", 1, 0},
		"own value":          {retentionMs, []string{"5", "9"}, "7", 0, 0},
		"set back since":     {retentionMs, []string{"5", "9", "9"}, "5", 0, 0},
		"lowered":            {retentionMs, []string{"5", "3"}, "5", 0, 1},
		"added":              {retentionMs, []string{"", "3"}, "-1", 0, 1},
		"lowered and raised": {retentionMs, []string{"5", "3", "9"}, "5", 1, 0},
		"compaction lag":     {metadata.KafkaMinCompactionLag, []string{"5", "9"}, "5", 1, 0},
		"tombstones":         {metadata.KafkaDeleteRetention, []string{"5", ""}, "5", 1, 0},
		"policy":             {metadata.KafkaCleanupPolicy, []string{"", "compact"}, "delete", 0, 1},
	} {
		var before, history DefaultsHistory
		var changed []Change
		for _, value := range c.defaults {
			before = history
			history, changed = history.Record(map[string]string{c.config: value})
		}
		configs := anyCluster.Defaults()
		for i := range configs {
			if configs[i].Name == c.config {
				configs[i].Value = c.value
			}
		}
		if raised, others := before.Follow(configs, changed); len(raised) != c.raised || len(others) != c.others {
			t.Errorf("%s: raised %v, others %v, after %v", name, raised, others, before)
		}
	}
}

// The console names the default before a deletion, and warns of the records that it would delete.
func TestDefaultIsTheValueAfterADeletion(t *testing.T) {
	c := anyCluster
	c.Inherited = map[string]string{
		retentionMs: "5000", metadata.KafkaCleanupPolicy: "compact", metadata.KafkaRetentionBytes: "1", flushMs: "1",
	}
	options, settings, err := c.Create([]Change{
		{Name: retentionMs, Value: "9000"}, {Name: metadata.KafkaCleanupPolicy, Value: "delete"}, {Name: flushMs, Value: "2"},
	})
	if err != nil {
		t.Fatal(err)
	}
	topic := &metadata.Topic{Explicit: options, Config: wire.TopicOptionsOf(options, nil), Kafka: metadata.KafkaTopic{Settings: settings}}
	want := map[string]string{
		retentionMs: "5000", metadata.KafkaCleanupPolicy: "compact", metadata.KafkaRetentionBytes: "-1", flushMs: find(flushMs).fallback,
	}
	for _, e := range c.Describe(topic) {
		if value, ok := want[e.Name]; ok && e.Default != value {
			t.Errorf("%s has the default %s, want %s", e.Name, e.Default, value)
		}
	}
}
