package topicconfig

import (
	"errors"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func tieredTopic() *metadata.Topic {
	t := &metadata.Topic{Config: wire.DefaultTopicOptions()}
	t.Kafka.Settings = t.Kafka.Settings.Set(metadata.KafkaRemoteStorage, wire.StringValue("True"))
	return t
}

func TestTieringConflictsNameTheirCause(t *testing.T) {
	for configs, want := range map[string]string{
		"retention.ms=5 local.retention.ms=5 local.retention.bytes=0":            "",
		"retention.bytes=7 local.retention.bytes=7 remote.log.copy.disable=true": "",
		"local.retention.ms=-1 remote.log.copy.disable=true":                     "",
		"remote.storage.enable=false remote.log.delete.on.disable=true":          "",
		"retention.ms=5 local.retention.ms=6":                                    "local.retention.ms must not exceed retention.ms",
		"retention.bytes=5 local.retention.bytes=-1":                             "must not exceed retention.bytes, which is 5",
		"local.retention.ms=5 remote.log.copy.disable=true":                      "local.retention.ms must be -2",
		"cleanup.policy=compact":                                                 "includes compact",
		"remote.storage.enable=false":                                            "set remote.log.delete.on.disable=true",
	} {
		var changes []Change
		for field := range strings.FieldsSeq(configs) {
			name, value, _ := strings.Cut(field, "=")
			changes = append(changes, Change{Name: name, Value: value})
		}
		_, err := anyCluster.Alter(tieredTopic(), changes, false)
		if (err == nil) != (want == "") || err != nil && !(errors.Is(err, wire.ErrInvalidOptionValue) && strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", configs, err, want)
		}
	}
	if _, err := anyCluster.Alter(tieredTopic(), nil, true); err == nil {
		t.Error("replacing all configs turns tiering off")
	}
}

func TestTieredCopyDoesNotFollowItsSourceIntoCompaction(t *testing.T) {
	source := map[string]Foreign{metadata.KafkaCleanupPolicy: {Value: "compact", Explicit: true}}
	overrides := map[string]string{metadata.KafkaRemoteStorage: "true", metadata.KafkaRemoteDeleteOnDisable: "true"}
	if set, _, err := anyCluster.Copy(tieredTopic(), source, overrides); err == nil {
		t.Errorf("got %v, which deletes the offloaded records", set)
	}
}
