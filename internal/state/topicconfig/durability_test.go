package topicconfig

import (
	"maps"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// configsOf parses "name=value name=value".
func configsOf(text string) map[string]string {
	values := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = value
	}
	return values
}

// altered returns a new topic after one request for each text.
func altered(t *testing.T, requests ...string) *metadata.Topic {
	t.Helper()
	topic := &metadata.Topic{Config: wire.DefaultTopicOptions()}
	for _, request := range requests {
		change, err := withFactor(3).Alter(topic, Overrides(configsOf(request)), false)
		if err != nil {
			t.Fatalf("%s: %v", request, err)
		}
		topic = change.Result(topic)
	}
	return topic
}

func TestTheLaterOfWriteCachingAndAFlushLimitWins(t *testing.T) {
	for _, tc := range []struct {
		requests       []string
		caching, limit string
	}{
		{nil, "false", "1"},
		{[]string{"write.caching=TRUE"}, "true", unlimited},
		{[]string{"write.caching=true", "write.caching=false"}, "false", "1"},
		{[]string{"write.caching=true", "flush.messages=5"}, "false", "5"},
		{[]string{"write.caching=true", "flush.ms=0"}, "false", "1"},
		{[]string{"write.caching=true", "flush.messages=" + unlimited}, "true", unlimited},
		{[]string{"flush.messages=5", "write.caching=true"}, "true", unlimited},
		{[]string{"flush.messages=5", "write.caching=true", "retention.ms=1"}, "true", unlimited},
		{[]string{"flush.messages=5", "write.caching=true", "flush.messages=5"}, "false", "5"},
	} {
		entries := withFactor(3).Describe(altered(t, tc.requests...))
		caching := entry(entries, metadata.WriteCaching)
		limit := entry(entries, flushMessages)
		if caching.Value != tc.caching || limit.Value != tc.limit || limit.Value == "1" && limit.Explicit {
			t.Errorf("%q: write.caching is %s, and flush.messages %+v", tc.requests, caching.Value, limit)
		}
	}
}

func TestARequestForBothFlushesAndCachingIsRefused(t *testing.T) {
	both := Overrides(configsOf("flush.ms=10 write.caching=true"))
	persisted := wire.Option{Key: wire.OptDurability, Value: wire.StringValue("persisted")}
	caching := wire.Option{Key: metadata.WriteCaching, Value: wire.StringValue("true")}
	refusals := map[string]error{}
	_, _, refusals["create"] = withFactor(3).Create(both)
	_, _, refusals["create with an option"] = withFactor(3).Create(both[1:], persisted)
	_, refusals["alter"] = withFactor(3).Alter(altered(t), both, false)
	_, _, refusals["options"] = SplitCreate(wire.Options{persisted, caching})
	_, _, _, refusals["update"] = SplitUpdate(wire.Options{{Key: flushMs, Value: wire.StringValue("1")}, caching}, nil)
	refusals["overrides"] = CheckOverrides(configsOf("flush.ms=10 write.caching=true"))
	for name, err := range refusals {
		if err == nil || !strings.Contains(err.Error(), "give only one") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestDeletedWriteCachingDoesNotReturnFromTheDefaults(t *testing.T) {
	c := withFactor(3)
	c.Inherited = configsOf("write.caching=true")
	topic := altered(t, "write.caching=false")
	change, err := c.Alter(topic, []Change{{Name: metadata.WriteCaching, Op: Delete}}, false)
	if err != nil || change.Result(topic).CachesWrites() {
		t.Errorf("%v, %v", change.Settings, err)
	}
}

func TestDurabilityOfACopy(t *testing.T) {
	for _, tc := range []struct {
		name, explicit, inherited, overrides string
		byDefault                            bool // the cluster's default is on, and the copy has it
		want                                 string
	}{
		{name: "Whippet", inherited: "write.caching=false flush.messages=1"},
		{name: "caching", explicit: "write.caching=true", want: "write.caching=true"},
		{name: "Redpanda with a bound", explicit: "write.caching=true flush.ms=100", want: "write.caching=true"},
		{name: "Redpanda's default", inherited: "write.caching=true flush.ms=100"},
		{name: "disabled in Redpanda", explicit: "write.caching=disabled", want: "write.caching=false"},
		{name: "override flushes", explicit: "write.caching=true", overrides: "flush.messages=1", want: "flush.messages=1"},
		{name: "override caches", explicit: "flush.messages=1", overrides: "write.caching=true", want: "write.caching=true"},
		{name: "default is kept", byDefault: true, want: "write.caching=true"},
		{name: "default yields", byDefault: true, explicit: "flush.ms=5", want: "flush.ms=5"},
	} {
		source := map[string]Foreign{metadata.KafkaCleanupPolicy: {Value: "delete"}}
		for name, value := range configsOf(tc.inherited) {
			source[name] = Foreign{Value: value}
		}
		for name, value := range configsOf(tc.explicit) {
			source[name] = Foreign{Value: value, Explicit: true}
		}
		c := withFactor(3)
		c.WriteCaching = tc.byDefault
		set, refused, err := c.Copy(altered(t, "write.caching=true"), source, configsOf(tc.overrides))
		got := map[string]string{}
		for _, change := range set {
			got[change.Name] = change.Value
		}
		if err != nil || len(refused) > 0 || !maps.Equal(got, configsOf(tc.want)) {
			t.Errorf("%s: %v, want %s; %v, %v", tc.name, got, tc.want, refused, err)
		}
	}
}
