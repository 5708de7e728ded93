package server

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// awaitProblems waits until the mirror has exactly one problem for each text, in that order.
func awaitProblems(m *mirrorFixture, texts ...string) {
	m.t.Helper()
	m.await(fmt.Sprintf("the problems %q", texts), func() bool {
		status, err := m.admin.Mirror(m.t.Context(), "m")
		return err == nil && slices.EqualFunc(status.Problems, texts, strings.Contains)
	})
}

func TestMirrorKeepsIggyNamesOptionsAndGroups(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		const stream, topic = "my shop", "注文"
		m, ctx := startMirrorTarget(f, 1), t.Context()
		f.start(sourceMachine, withKafka)
		source := f.connect(sourceMachine)
		m.mustReply(source.CreateStream(ctx, stream))
		m.mustReply(source.CreateTopic(ctx, stream, topic, client.TopicConfig{
			Expiry: time.Hour, MaxSize: 64 << 20, Persisted: true, Options: wire.Options{{Key: "kafka_name", Value: wire.StringValue("t")}},
		}))
		m.mustReply(source.Send(ctx, stream, topic, wire.PartitionID(0), client.Message{Payload: []byte("a")}))
		m.create(func(s *wire.MirrorSettings) { s.ExcludeGroups = "private" })
		m.awaitSynced("t")
		equal := func() bool {
			original, copied := f.running[sourceMachine].Catalog().KafkaTopic("t"), f.running[1].Catalog().KafkaTopic("t")
			return original.Config == copied.Config && len(original.Partitions) == len(copied.Partitions)
		}
		if !equal() {
			t.Errorf("created with %+v", f.running[1].Catalog().KafkaTopic("t").Config)
		}

		m.mustReply(source.CreateConsumerGroup(ctx, stream, topic, "private"))
		m.mustReply(source.CreateConsumerGroup(ctx, stream, topic, "workers"))
		m.must(source.CreatePartitions(ctx, stream, topic, 1))
		m.must(source.UpdateTopic(ctx, stream, topic, topic, wire.Options{
			{Key: wire.OptMaxTopicSize, Value: wire.Uint64Value(1 << 30)}, {Key: wire.OptMessageExpiry, Value: wire.Uint64Value(wire.Never)},
		}))
		f.await("the source's changes", equal)
		awaitProblems(m)
		if groups, err := m.admin.ConsumerGroups(ctx, stream, topic); len(groups) != 1 || groups[0].Name != "workers" {
			t.Errorf("groups %+v, %v", groups, err)
		}

		m.must(source.PurgeTopic(ctx, stream, topic))
		m.awaitStopped("t", "source")
		m.wantRecords(1, "0:a")
		m.must(m.admin.UpdateMirror(ctx, mirrorSettings(func(s *wire.MirrorSettings) { s.Configs = map[string]string{"retention.bytes": "-1"} })))
		f.await("the end of the size limit", func() bool { return f.running[1].Catalog().KafkaTopic("t").Config.MaxTopicSize > 1<<30 })
		m.must(m.admin.DeleteTopic(ctx, stream, topic))
		m.awaitSynced("t")
		m.must(source.DeleteStream(ctx, stream))
		m.awaitStopped("t", "deleted")
	})
}

func TestMirrorTopicIsReadOnly(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m, ctx := startMirrorTarget(f, 1), t.Context()
		f.start(sourceMachine, withKafka)
		f.createTopic(sourceMachine)
		f.send(sourceMachine, "a")
		m.create()
		m.awaitSynced("s.t")
		for _, c := range []*frameClient{f.loginFrames011(1), f.loginFrames012(1)} {
			const committedRefusal = "\x01\x00\x00\x00" + "\x00\x00\x00\x00" + "\x05\x00\x00\x00" // count, index, code
			if got := c.do(&wire.CreatePartitions{Stream: wire.ID(0), Topic: wire.ID(0), PartitionsCount: 1}); string(got.body) != committedRefusal {
				t.Errorf("growth: %v, %x", got, got.body)
			}
			if got := c.do(c.sendRequest(0)); got.status != wire.ErrFeatureUnavailable {
				t.Errorf("send: %v", got)
			}
		}
		kafka := m.producer(1)
		grown, err := kadm.NewClient(kafka).CreatePartitions(ctx, 1, "s.t")
		m.must(err)
		altered, err := kadm.NewClient(kafka).AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("1")}}, "s.t")
		m.must(err)
		if !errors.Is(grown["s.t"].Err, kerr.PolicyViolation) || !errors.Is(altered[0].Err, kerr.PolicyViolation) ||
			!strings.Contains(altered[0].ErrMessage, "mirror m") {
			t.Errorf("got %+v and %+v", grown, altered)
		}
		f.expect(1, "a")
		m.mustReply(m.admin.DeleteRecords(ctx, "s.t", 0, 1))

		autoCreates := func() bool {
			m.mustReply(kafka.Request(ctx, &kmsg.MetadataRequest{
				AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("new")}},
			}))
			return f.running[1].Catalog().KafkaTopic("new") != nil
		}
		before := autoCreates()
		m.mustReply(m.admin.FailOverMirror(ctx, "m"))
		if after := autoCreates(); before || !after {
			t.Errorf("automatic creation: %v before the failover, %v after it", before, after)
		}
	})
}

func TestMirrorFollowsTheSourcesACLs(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m, ctx := startMirrorTarget(f, 1), t.Context()
		m.startWhippetSource(func(c *Config) { c.Kafka.AnonymousUser = "reader" })
		source := f.connect(sourceMachine)
		m.mustReply(source.CreateUser(ctx, wire.CreateUser{Username: "reader", Password: "password", Status: wire.UserActive}))
		add := func(permission, operation, kind, name string) wire.ACL {
			a := wire.ACL{
				ResourceType: kind, PatternType: "LITERAL", Name: name,
				Principal: "User:reader", Host: "*", Operation: operation, Permission: permission,
			}
			m.mustReply(source.CreateACLs(ctx, wire.CreateACLs{ACLs: []wire.ACL{a}}))
			return a
		}
		for _, group := range []string{"visible", "hidden"} {
			m.mustReply(source.CreateConsumerGroup(ctx, metadata.KafkaStream, "t", group))
		}
		describe, group := add("ALLOW", "DESCRIBE", "TOPIC", "t"), add("ALLOW", "READ", "GROUP", "visible")
		m.create(func(s *wire.MirrorSettings) { s.ACLs = true })
		awaitProblems(m, "list the source's ACLs: CLUSTER_AUTHORIZATION_FAILED")
		add("ALLOW", "DESCRIBE", "CLUSTER", "kafka-cluster")
		awaitProblems(m, "may not read")
		read := add("ALLOW", "READ", "TOPIC", "t")
		awaitProblems(m, "DescribeConfigs")

		m.must(f.running[1].CreateTopic(ctx, "t", 1))
		configs := add("ALLOW", "DESCRIBE_CONFIGS", "TOPIC", "t")
		m.mustReply(source.DeleteACLs(ctx, describe))
		awaitProblems(m, "a local topic has its name")
		m.must(m.admin.DeleteTopic(ctx, metadata.KafkaStream, "t"))
		m.awaitSynced("t")
		if got, err := m.admin.ACLs(ctx, wire.ACL{}); !reflect.DeepEqual(got, []wire.ACL{read, configs, group}) {
			t.Errorf("ACLs %+v, %v", got, err)
		}
		if groups := f.running[1].Catalog().KafkaTopic("t").Groups(); len(groups) != 1 || groups[0].Name != "visible" {
			t.Errorf("groups %+v", groups)
		}

		deny := add("DENY", "ALL", "TOPIC", "t") // a hidden topic is not a deleted one
		f.await("a report", func() bool {
			status, err := m.admin.Mirror(ctx, "m")
			return err == nil && strings.Contains(fmt.Sprint(status.Problems), "cannot confirm its deletion")
		})
		m.mustReply(source.DeleteACLs(ctx, deny))
		m.awaitSynced("t")
	})
}

func TestMirrorTopicThatLacksPartitionsIsNotPromoted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startMirrorTarget(f, 1)
		f.stop(1)
		f.start(1, withKafka, func(c *Config) { c.Mirror.ProfilesDir, c.Metadata.MaxPartitions = profilesDir, 3 })
		m.startWhippetSource()
		m.create()
		m.awaitSynced("t")
		m.must(f.connect(sourceMachine).CreatePartitions(t.Context(), metadata.KafkaStream, "t", 1))
		_, err := m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{})
		m.wantError(err, "metadata.partitions_max")
	})
}

func TestTopicAtTheSourceDoesNotReopenACompletedMirror(t *testing.T) {
	for name, topics := range map[string][]string{"whole": nil, "by name": {"t"}} {
		withScriptedSource(t, name, func(t *testing.T, s scriptedMirror) {
			m := copyGroup(s)
			autoCreates := func(name string) bool {
				m.mustReply(m.producer(1).Request(t.Context(), &kmsg.MetadataRequest{
					AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}},
				}))
				return m.running[1].Catalog().KafkaTopic(name) != nil
			}
			m.mustReply(m.admin.FailOverMirror(t.Context(), "m", topics...))
			s.unobserved(func() { s.source.CreateTopic("stray", 1) })
			awaitProblems(m.mirrorFixture, "topic stray was copied after the last promotion")
			if !autoCreates("new") {
				t.Error("automatic topic creation has stopped")
			}
			s.source.Hang(true)
			m.wantAdmitted("archive", ".*")
			m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings(func(s *wire.MirrorSettings) { s.Topics = ".+" })))
			if m.wantHeld("next", "stray"); autoCreates("later") {
				t.Error("a new pattern has not begun another move")
			}
		})
	}
}
