package metadata

import (
	"reflect"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// update changes the resource with id 0, or the user with the given id.
func (c *client) update(scope wire.OptionScope, user uint32, set wire.Options, reset ...string) Result {
	c.r.t.Helper()
	q := command.UpdateResource{Scope: scope, Stream: wire.ID(0), Topic: wire.ID(0), User: wire.ID(user), Set: set, Reset: reset}
	u, err := NewUpdate(&q)
	if err != nil {
		return Result{Err: err}
	}
	return c.do(u)
}

// The cases follow the golden data of Iggy's SDK.
func TestUpdateRefusals(t *testing.T) {
	const topic, stream, user = wire.ScopeTopic, wire.ScopeStream, wire.ScopeUser
	r, root := groupRig(t, v9ResourceOptions.Version())
	before := r.m.Catalog()
	for _, tt := range []struct {
		scope wire.OptionScope
		set   wire.Options
		reset []string
		want  string
	}{
		{topic, nil, nil, "status 3"},
		{topic, opt("message_expiry", "1 day", "retention", "x"), []string{"message_expiry"}, "status 3"},
		{topic, opt("critical_keys", "x", "retention", "1 day"), nil, "status 4041"},
		{stream, opt("status", "active"), nil, "status 4041"},
		{stream, opt("encryption_key", "x"), []string{"encryption_key_source"}, "status 4105"},
		{user, nil, []string{"critical_keys"}, "status 4105"},
		{topic, opt("compression_algorithm", "gzip"), []string{"name"}, "status 4103"},
		{topic, opt("name", 5), []string{"segment_size"}, "status 4103"},
		{user, opt("username", "a"), []string{"status"}, "status 4104"},
		{topic, opt("message_expiry", "soon"), nil, "status 4042"},
		{topic, opt("name", 5), nil, "status 2014"},
		{stream, opt("name", strings.Repeat("x", 256)), nil, "status 1013"},
		{user, opt("username", "a"), nil, "status 43"},
		{user, opt("status", "gone"), nil, "status 45"},
		{topic, opt("message_expiry", 0), nil, "status 3"},
		{user, opt("username", "admin"), nil, "committed 4108"},
		{user, opt("status", "inactive"), nil, "committed 4108"},
	} {
		if got := outcome(root.update(tt.scope, RootUser, tt.set, tt.reset...)); got != tt.want {
			t.Errorf("scope %d, set %v, reset %v: %q, want %q", tt.scope, tt.set, tt.reset, got, tt.want)
		}
	}
	bob := r.login(2, 1)
	check(t, bob.update(topic, 0, opt("name", "x")), "committed 41")
	check(t, bob.update(stream, 0, opt("name", "x")), "committed 41")
	check(t, bob.update(user, RootUser, opt("username", "xxx")), "committed 41")
	check(t, bob.update(user, 7, opt("username", "xxx")), "committed 41")
	if r.m.Catalog() != before {
		t.Error("a refused update changed the catalog")
	}
}

func TestUpdateSetsAndResets(t *testing.T) {
	r, root := groupRig(t, v9ResourceOptions.Version())
	check(t, root.update(wire.ScopeStream, 0, opt("name", "renamed")), "")
	check(t, root.update(wire.ScopeUser, 1, opt("status", "inactive")), "")
	check(t, root.update(wire.ScopeTopic, 0, opt("max_topic_size", "2 GiB", "message_expiry", "1 day")), "")
	first := root.update(wire.ScopeTopic, 0, opt("message_expiry", 0), "max_topic_size")
	root.request--
	if again := root.update(wire.ScopeTopic, 0, opt("message_expiry", 0), "max_topic_size"); !reflect.DeepEqual(again, first) ||
		first.ReplyOperation != 150 {
		t.Errorf("first %+v, repeated %+v", first, again)
	}

	cat := r.checkRestorable().Catalog()
	_, topic := cat.Topic(wire.Name("renamed"), wire.Name("t"))
	if want := opt("message_expiry", 86_400_000_000); !reflect.DeepEqual(topic.Explicit, want) {
		t.Errorf("explicit options %v, want %v", topic.Explicit, want)
	}
	if _, derived := topic.Derived.Get("max_topic_size"); !derived || topic.Config.MaxTopicSize != wire.Unlimited {
		t.Errorf("derived options %v", topic.Derived)
	}
	if u := cat.UserByName("bob"); u.Active {
		t.Error("the user is active")
	}
}

func TestCreateOptions(t *testing.T) {
	const key = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
	for _, tt := range []struct {
		scope   wire.OptionScope
		options wire.Options
		want    string
	}{
		{wire.ScopeTopic, opt("max_topic_size", "1 MiB", "partition_resize_policy", "fixed", "replication_factor", "3"), ""},
		{wire.ScopeTopic, opt("durability", "x", "encryption_key", key), "status 4041"},
		{wire.ScopeTopic, opt("name", "x"), "status 4042"},
		{wire.ScopeTopic, opt("partition_resize_policy", "rigid"), "status 4042"},
		{wire.ScopeTopic, opt("replication_factor", "many"), "status 4042"},
		{wire.ScopeTopic, opt("replication_factor", "33"), "status 2018"},
		{wire.ScopeStream, opt("encryption_key", key), "status 4106"},
		{wire.ScopeStream, opt("encryption_key", key+"\n"), "status 70"},
		{wire.ScopeStream, opt("encryption_key", key, "encryption_key_wrapped", "x"), "status 4105"},
		{wire.ScopeUser, opt("status", "active"), "status 4042"},
	} {
		if got := outcome(Result{Err: CheckCreateOptions(tt.scope, tt.options)}); got != tt.want {
			t.Errorf("scope %d, %v: %q, want %q", tt.scope, tt.options, got, tt.want)
		}
	}
}

func TestResizePolicyAndReplicationFactor(t *testing.T) {
	r, root := newRig(t, Config{Nodes: []uint8{0, 1, 2}})
	root.must(&wire.CreateStream{Name: "s"})
	create := func(options ...any) Result {
		return root.do(&wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 2, Options: opt(options...)})
	}
	r.raise(v9ResourceOptions.Version())
	check(t, create("replication_factor", "2"), "status 2018")
	check(t, create("partition_resize_policy", "FIXED", "replication_factor", "3"), "")
	check(t, root.do(&wire.CreatePartitions{Stream: wire.ID(0), Topic: wire.ID(0), PartitionsCount: 1}), "committed 2023")
	check(t, root.do(&wire.DeletePartitions{Stream: wire.ID(0), Topic: wire.ID(0), PartitionsCount: 1}), "committed 2023")

	// A restore on one node keeps the policy and reports the true factor.
	stream, topic := r.checkRestorable().Catalog().Topic(wire.ID(0), wire.ID(0))
	single, admin := newRig(t, Config{})
	single.raise(v9ResourceOptions.Version())
	check(t, single.do(&Command{Operation: OpRestoreTopic, Body: (&RestoreTopic{Stream: *stream, Topic: topic}).Append(nil)}), "")
	check(t, admin.do(&wire.CreatePartitions{Stream: wire.ID(0), Topic: wire.ID(0), PartitionsCount: 1}), "committed 2023")
	_, topic = single.m.Catalog().Topic(wire.ID(0), wire.ID(0))
	if factor, _ := topic.Explicit.Get(OptReplicationFactor); factor.String() != "1" {
		t.Errorf("replication factor %v", factor)
	}
}

func TestPartitionLimitHasItsOwnCode(t *testing.T) {
	r, root := newRig(t, Config{PartitionsMax: 1})
	r.raise(v9ResourceOptions.Version())
	root.must(&wire.CreateStream{Name: "s"})
	check(t, root.do(&wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 2}), "status 2022")
}

func TestCanonicalOptions(t *testing.T) {
	stored := opt("future", "x", "max_topic_size", "2 KiB", "message_expiry", "1 s")
	want := opt("future", "x", "max_topic_size", 2048, "message_expiry", 1_000_000)
	if got := CanonicalOptions(stored); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
