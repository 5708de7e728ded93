package metadata

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestWriteCachingOption(t *testing.T) {
	r, root := newRig(t, Config{})
	shop := wire.ID(0)
	create := func(o wire.Options) Result {
		return root.do(&wire.CreateTopic{Stream: shop, Name: "t", PartitionsCount: 1, Options: o})
	}
	want := func(durability wire.Durability) {
		t.Helper()
		cat := r.m.Catalog()
		_, topic := cat.Topic(shop, wire.ID(0))
		entry := cat.TopicEntry(topic)
		shown, _ := entry.Options.Get(wire.OptDurability)
		if cat.DurabilityOf(topic) != durability || entry.Durability() != durability || shown.String() != durability.String() {
			t.Errorf("%v is in effect, and the options are %v; want %v", cat.DurabilityOf(topic), entry.Options, durability)
		}
	}
	root.must(&wire.CreateStream{Name: "shop"})
	r.raise(DurableTopics.Version() - 1)
	checkCode(t, create(opt(WriteCaching, "true")), wire.ErrFeatureUnavailable)

	r.raise(DurableTopics.Version())
	persisted := opt(wire.OptDurability, "persisted")
	checkCode(t, create(opt(WriteCaching, "yes")), wire.ErrInvalidOptionValue)
	checkCode(t, create(slices.Concat(persisted, opt(WriteCaching, "true"))), wire.ErrInvalidOptionValue)
	checkCode(t, create(persisted), 0)
	want(wire.DurabilityPersisted)
	root.must(&wire.UpdateTopic{Stream: shop, Topic: wire.ID(0), Name: "t", Options: opt(WriteCaching, "TRUE")})
	want(wire.DurabilityReplicated)
	checkCode(t, root.update(wire.ScopeTopic, 0, nil, WriteCaching), 0)
	want(wire.DurabilityPersisted)
}

func TestReplicatedIsOnlyAMinimum(t *testing.T) {
	r, root := newRig(t, Config{})
	root.must(&wire.CreateStream{Name: "shop"})
	r.raise(DurableTopics.Version() - 1)
	root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "sent", PartitionsCount: 1, Options: opt(wire.OptDurability, "replicated")})
	root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "unsent", PartitionsCount: 1})
	for _, want := range []wire.Durability{wire.DurabilityReplicated, wire.DurabilityPersisted} { // before and after the upgrade
		for name, option := range map[string]string{"sent": "replicated", "unsent": want.String()} {
			_, topic := r.m.Catalog().Topic(wire.ID(0), wire.Name(name))
			entry := r.m.Catalog().TopicEntry(topic)
			shown, _ := slices.Concat(entry.Options, entry.Derived).Get(wire.OptDurability)
			if entry.Durability() != want || entry.ConsumerOffsetDurability() != want || shown.String() != option {
				t.Errorf("%s has %v and %v; want %v, and the option %s", name, entry.Options, entry.Derived, want, option)
			}
		}
		if want == wire.DurabilityReplicated {
			r.raise(DurableTopics.Version())
		}
	}
}

func TestDefaultWriteCaching(t *testing.T) {
	r, root := newRig(t, Config{WriteCaching: true})
	root.must(&wire.CreateStream{Name: KafkaStream})
	create := func(name string, options wire.Options, caches bool) {
		t.Helper()
		root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: name, PartitionsCount: 1, Options: options})
		if got := r.m.Catalog().KafkaTopic(name).CachesWrites(); got != caches {
			t.Errorf("%s caches writes: %t", name, got)
		}
	}
	r.raise(DurableTopics.Version() - 1)
	create("early", nil, false)
	r.raise(DurableTopics.Version())
	create("plain", nil, true)
	create("minimum", opt(wire.OptDurability, "replicated"), true)
	create("persisted", opt(wire.OptDurability, "persisted"), false)
	create("chosen", opt(WriteCaching, "false"), false)
	create(SchemasTopic, nil, false)

	// A restore repeats the options of the backup, for the topic that it has created or for one that exists.
	stream := *r.m.Catalog().StreamByID(0)
	early := r.m.Catalog().KafkaTopic("early")
	restored := *early
	restored.ID = 100
	restored.Name = "restored"
	restored.Kafka.Name = ""
	for range 2 {
		for topic, caches := range map[*Topic]bool{early: false, &restored: true} {
			check(t, r.do(&Command{Operation: OpRestoreTopic, Body: (&RestoreTopic{Stream: stream, Topic: topic}).Append(nil)}), "")
			if got := r.m.Catalog().KafkaTopic(topic.Name).CachesWrites(); got != caches {
				t.Errorf("after a restore, %s caches writes: %t", topic.Name, got)
			}
		}
	}
}
