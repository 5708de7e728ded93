package topicconfig

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func withFactor(factor int) Cluster {
	return Cluster{Factor: factor, MaxBatch: 1000, Supports: func(metadata.Feature) bool { return true }}
}

func entry(entries []Entry, name string) Entry {
	return entries[slices.IndexFunc(entries, func(e Entry) bool { return e.Name == name })]
}

func TestEveryConfigIsSortedDocumentedAndAcceptsItsDefault(t *testing.T) {
	if !slices.IsSorted(Names()) {
		t.Fatal("the table must be sorted")
	}
	for _, e := range withFactor(3).Defaults() {
		if err := Check(e.Name, e.Value); err != nil || e.Explicit || e.Doc == "" || e.Type.String() == "" {
			t.Errorf("%+v: %v", e, err)
		}
	}
}

func TestRefusalsNameTheReason(t *testing.T) {
	for _, tc := range []struct {
		name, value string
		code        wire.ErrorCode
		reason      string
	}{
		{"retention", "1", wire.ErrUnsupportedOptionKey, `unknown topic config "retention"`},
		{"retention.ms", "7d", wire.ErrInvalidOptionValue, "a whole number from -1 to"},
		{"segment.bytes", "2147483648", wire.ErrInvalidOptionValue, "from 1 to 2147483647"},
		{"segment.ms", strings.Repeat("0", maxValue) + "1", wire.ErrInvalidOptionValue, "a whole number"},
		{"cleanup.policy", "", wire.ErrInvalidOptionValue, "one or more of compact, delete"},
		{"min.cleanable.dirty.ratio", "NaN", wire.ErrInvalidOptionValue, "a number from 0 to 1"},
		{"leader.replication.throttled.replicas", "0:1,2", wire.ErrInvalidOptionValue, "PARTITION:BROKER"},
		{"max.decompressed.message.bytes", "1", wire.ErrInvalidOptionValue, "only the node's batch limit"},
		{"diskless.enable", "true", wire.ErrUnsupportedOptionKey, "not supported"},
		{"min.insync.replicas", "3", wire.ErrInvalidOptionValue, "cannot exceed 2"},
	} {
		_, _, err := withFactor(3).Create([]Change{{Name: tc.name, Value: tc.value}})
		if !errors.Is(err, tc.code) || !strings.Contains(err.Error(), tc.reason) {
			t.Errorf("%s=%s: %v, want %q", tc.name, tc.value, err, tc.reason)
		}
	}
}

func TestMinInSyncReplicasIsAcceptedOnlyIfEveryWriteMeetsIt(t *testing.T) {
	for _, tc := range []struct {
		factor   int
		value    string
		accepted bool
	}{{1, "2", true}, {2, "3", true}, {3, "2", true}, {3, "3", false}, {3, "4", false}, {4, "3", true}, {5, "3", true}, {5, "4", false}} {
		if _, _, err := withFactor(tc.factor).Create([]Change{{Name: minISR, Value: tc.value}}); (err == nil) != tc.accepted {
			t.Errorf("%+v: %v", tc, err)
		}
	}
	// The factor was lowered from 5. Other configs can still be changed, and setting the reported value stores it.
	topic := &metadata.Topic{Kafka: metadata.KafkaTopic{Settings: wire.Options{{Key: minISR, Value: wire.StringValue("3")}}}}
	if got := entry(withFactor(3).Describe(topic), minISR); got.Value != "2" {
		t.Errorf("a value that is not met is reported: %+v", got)
	}
	for name, want := range map[string]string{"segment.ms": "3", minISR: "2"} {
		change, err := withFactor(3).Alter(topic, []Change{{Name: name, Value: "2"}}, false)
		if stored, _ := change.Settings.Get(minISR); err != nil || string(stored.Data) != want {
			t.Errorf("after a change of %s it is %q, want %s; %v", name, stored.Data, want, err)
		}
	}
}

func TestConfigsThatOlderNodesWouldIgnoreAreRefused(t *testing.T) {
	old := Cluster{Factor: 3, Supports: func(metadata.Feature) bool { return false }}
	topic := &metadata.Topic{Config: wire.DefaultTopicOptions()}
	for _, change := range []Change{
		{Name: metadata.WriteCaching, Value: "true"}, {Name: flushMessages, Value: "1"},
	} {
		if _, err := old.Alter(topic, []Change{change}, false); err == nil || !strings.Contains(err.Error(), "upgraded") {
			t.Errorf("%s: %v", change.Name, err)
		}
	}
}

func TestSignedSizeLimitTakesEffect(t *testing.T) {
	for value, want := range map[string]uint64{"+1000": 1000, "-0": 0, "-1": wire.Unlimited} {
		_, settings, err := withFactor(1).Create([]Change{{Name: metadata.KafkaRetentionBytes, Value: value}})
		if got := (&metadata.KafkaTopic{Settings: settings}).PartitionSizeLimit(); err != nil || got != want {
			t.Errorf("retention.bytes=%s: the limit is %d, want %d; %v", value, got, want, err)
		}
	}
}

func TestRaisedSegmentSizeIsReportedAsWithoutEffect(t *testing.T) {
	topic := &metadata.Topic{Config: wire.TopicOptions{SegmentSize: 2 << 20}}
	for value, want := range map[string]bool{"1000": true, "2097152": true, "4194304": false} {
		change, err := withFactor(1).Alter(topic, []Change{{Name: segmentBytes, Value: value}}, false)
		topic.Kafka.Settings = change.Settings
		e := entry(withFactor(1).Describe(topic), segmentBytes)
		if err != nil || e.Value != value || e.Effective != want || strings.HasPrefix(e.Doc, "No effect") == want {
			t.Errorf("%s: %+v, %v", value, e, err)
		}
	}
}

func TestThrottledReplicasAreStoredWithoutEffect(t *testing.T) {
	const name = "follower.replication.throttled.replicas"
	for value, want := range map[string]string{"": "", "*": "*", "0:1,0:2": "0:1,0:2", strings.Repeat("10:1,", 100) + "0:0": "*"} {
		_, settings, err := withFactor(3).Create([]Change{{Name: name, Value: value}})
		e := entry(withFactor(3).Describe(&metadata.Topic{Kafka: metadata.KafkaTopic{Settings: settings}}), name)
		if err != nil || e.Value != want || e.Effective {
			t.Errorf("%.20s: %+v, %v", value, e, err)
		}
	}
}
