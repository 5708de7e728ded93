package kafka_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func (n node) admin(opts ...kgo.Opt) *kadm.Client { return kadm.NewClient(n.franz(opts...)) }

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if auth, ok := errors.AsType[*kadm.AuthError](got); ok {
		got = auth.Err
	} else if shards, ok := errors.AsType[*kadm.ShardErrors](got); ok {
		got = shards.Errs[0].Err
	}
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (n node) deleteRecords(admin *kadm.Client, topic string, before int64) (int64, error) {
	deleted, err := admin.DeleteRecords(n.ctx, kadm.OffsetsList{{Topic: topic, At: before}}.Offsets())
	if err != nil {
		return 0, err
	}
	return deleted[topic][0].LowWatermark, deleted[topic][0].Err
}

func TestDeleteRecords(t *testing.T) {
	n := start(t)
	c, admin, iggy := n.dial(), n.admin(), n.iggy()
	c.mustCreate("t", 1)
	c.mustCreate("table", 1, "cleanup.policy", "compact")
	c.produce("t", batch(nil, "0", "1", "2"))
	c.produce("t", batch(nil, "3", "4"))
	must(0, iggy.StoreConsumerOffset(n.ctx, wire.SingleConsumer(wire.ID(1)), "kafka", "t", 0, 0)) // it does not prevent the deletion
	for _, step := range []struct {
		before, start int64
		err           error
	}{{2, 2, nil}, {1, 2, nil}, {6, -1, kerr.OffsetOutOfRange}, {-2, -1, kerr.OffsetOutOfRange}} {
		if start, err := n.deleteRecords(admin, "t", step.before); start != step.start || !errors.Is(err, step.err) {
			t.Errorf("before %d: the log starts at %d, error %v", step.before, start, err)
		}
	}
	_, err := n.deleteRecords(admin, "table", -1)
	wantError(t, "compacted topic", err, kerr.PolicyViolation)

	n.Restart()
	if first := n.consume("t", 3)[0]; first.Offset != 2 || string(first.Value) != "2" {
		t.Errorf("a Kafka consumer starts with %q at %d", first.Value, first.Offset)
	}
	polled := must(n.iggy().Poll(n.ctx, client.PollRequest{Stream: "kafka", Topic: "t", Strategy: wire.FromOffset(0), Count: 10}))
	var offsets []uint64
	for m := range polled.Messages() {
		offsets = append(offsets, m.Offset)
	}
	if polled.Release(); !slices.Equal(offsets, []uint64{2, 3, 4}) {
		t.Errorf("an Iggy consumer reads the offsets %v", offsets)
	}
	c = n.dial()
	wantCode(t, "fetch of a deleted record", c.fetch(fetchRequest("t", 1000, 1))[0].ErrorCode, kerr.OffsetOutOfRange)
	if start, err := n.deleteRecords(n.admin(), "t", -1); start != 5 || err != nil || c.produce("t", batch(nil, "5")).BaseOffset != 5 {
		t.Errorf("after deleting everything the log starts at %d, error %v", start, err)
	}
}

func (n node) configs(admin *kadm.Client, topic string) map[string]string {
	set := map[string]string{}
	for _, config := range must(admin.DescribeTopicConfigs(n.ctx, topic))[0].Configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			set[config.Key] = *config.Value
		}
	}
	return set
}

func TestAlterConfigs(t *testing.T) {
	n := start(t)
	c, admin, iggy := n.dial(), n.admin(), n.iggy()
	c.mustCreate("t", 1, "segment.bytes", "2097152")
	set := func(name, value string) kadm.AlterConfig { return kadm.AlterConfig{Name: name, Value: &value} }
	with := func(op kadm.IncrementalOp, c kadm.AlterConfig) kadm.AlterConfig { c.Op = op; return c }
	alter := func(changes ...kadm.AlterConfig) error {
		return must(admin.AlterTopicConfigs(n.ctx, changes, "t"))[0].Err
	}
	replace := func(changes ...kadm.AlterConfig) error {
		return must(admin.AlterTopicConfigsState(n.ctx, changes, "t"))[0].Err
	}
	wantExpiry := func(what string, err error, want uint64) {
		t.Helper()
		if got := must(iggy.Topic(n.ctx, "kafka", "t")).MessageExpiry; err != nil || got != want {
			t.Errorf("%s: message_expiry is %d, want %d; error %v", what, got, want, err)
		}
	}
	const day = 86_400_000_000
	wantExpiry("set", alter(set("retention.ms", "86400000"), set("max.message.bytes", "100")), day)
	wantCode(t, "large batch", c.produce("t", batch(nil, string(make([]byte, 50)))).ErrorCode, kerr.MessageTooLarge)
	wantExpiry("compact only", alter(set("cleanup.policy", "compact")), day)
	wantExpiry("append", alter(with(kadm.AppendConfig, set("cleanup.policy", "delete"))), day)
	wantExpiry("subtract", alter(with(kadm.SubtractConfig, set("cleanup.policy", "compact"))), day)
	wantExpiry("validate only", must(admin.ValidateAlterTopicConfigs(n.ctx, []kadm.AlterConfig{set("retention.ms", "1")}, "t"))[0].Err, day)
	for what, err := range map[string]error{
		"unknown":           alter(set("retention.ms", "1"), set("nope", "1")),
		"invalid":           alter(set("retention.ms", "soon")),
		"flush":             alter(set("flush.messages", "1"), set("write.caching", "true")),
		"replicas":          alter(set("min.insync.replicas", "0")),
		"append to no list": alter(with(kadm.AppendConfig, set("retention.ms", "1"))),
		"empty policy":      alter(with(kadm.SubtractConfig, set("cleanup.policy", "delete"))),
	} {
		wantError(t, what, err, kerr.InvalidConfig)
	}
	wantError(t, "twice", alter(set("segment.ms", "1"), set("segment.ms", "2")), kerr.InvalidRequest)
	wantError(t, "broker", must(admin.AlterBrokerConfigs(n.ctx, []kadm.AlterConfig{set("num.partitions", "2")}))[0].Err, kerr.InvalidRequest)
	wantExpiry("after the refusals", nil, day)
	wantExpiry("delete", alter(with(kadm.DeleteConfig, set("retention.ms", ""))), wire.Never)

	wantExpiry("replace", replace(set("segment.bytes", "2097152"), set("retention.ms", "172800000")), 2*day)
	if got := n.configs(admin, "t"); len(got) != 2 || got["retention.ms"] != "172800000" || got["segment.bytes"] != "2097152" {
		t.Errorf("the configs are %v", got)
	}
}

func TestLogDirsAndElections(t *testing.T) {
	n := start(t)
	c, admin := n.dial(), n.admin()
	c.mustCreate("t", 2)
	stored := batch(nil, "value")
	c.produce("t", stored)
	for _, dir := range must(admin.DescribeAllLogDirs(n.ctx, nil))[0] {
		if p := dir.Topics["t"]; len(p) != 2 || p[0].Size < int64(len(stored)) || p[1].Size != 0 {
			t.Errorf("got %+v", dir)
		}
	}
	named := kadm.TopicsSet{"t": {1: {}, 7: {}}}
	if dirs := must(admin.DescribeBrokerLogDirs(n.ctx, 0, named)).SortedPartitions(); len(dirs) != 1 || dirs[0].Partition != 1 {
		t.Errorf("got %+v", dirs)
	}
	elected := must(admin.ElectLeaders(n.ctx, kadm.ElectPreferredReplica, named))["t"]
	wantError(t, "election", elected[1].Err, kerr.ElectionNotNeeded)
	wantError(t, "election in a missing partition", elected[7].Err, kerr.UnknownTopicOrPartition)
	if moving := must(admin.ListPartitionReassignments(n.ctx, named)); len(moving) != 0 {
		t.Errorf("reassignments: %v", moving)
	}
}

func TestAdministrationNeedsPermissions(t *testing.T) {
	n := start(t)
	n.dial().mustCreate("t", 1)
	user := &wire.Permissions{Streams: []wire.StreamPermissions{{Topics: []wire.TopicPermissions{{PollMessages: true, SendMessages: true}}}}}
	must(n.iggy().CreateUser(n.ctx, wire.CreateUser{Username: "alice", Password: "password", Status: wire.UserActive, Permissions: user}))
	admin, partition := n.admin(kgo.SASL(plain.Auth{User: "alice", Pass: "password"}.AsMechanism())), kadm.TopicsSet{"t": {0: {}}}
	_, err := n.deleteRecords(admin, "t", -1)
	wantError(t, "DeleteRecords", err, kerr.TopicAuthorizationFailed)
	wantError(t, "AlterConfigs", must(admin.AlterTopicConfigsState(n.ctx, nil, "t"))[0].Err, kerr.TopicAuthorizationFailed)
	wantError(t, "IncrementalAlterConfigs", must(admin.AlterTopicConfigs(n.ctx, nil, "t"))[0].Err, kerr.TopicAuthorizationFailed)
	_, err = admin.DescribeBrokerLogDirs(n.ctx, 0, nil)
	wantError(t, "DescribeLogDirs", err, kerr.ClusterAuthorizationFailed)
	_, err = admin.ElectLeaders(n.ctx, kadm.ElectPreferredReplica, partition)
	wantError(t, "ElectLeaders", err, kerr.ClusterAuthorizationFailed)
	_, err = admin.ListPartitionReassignments(n.ctx, partition)
	wantError(t, "ListPartitionReassignments", err, kerr.ClusterAuthorizationFailed)
	_, err = admin.AlterPartitionAssignments(n.ctx, kadm.AlterPartitionAssignmentsReq{"t": {0: {0}}})
	wantError(t, "AlterPartitionReassignments", err, kerr.ClusterAuthorizationFailed)
}
