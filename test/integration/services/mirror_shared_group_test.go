package services

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// subscribe sends a heartbeat with topics for a member of the group "g".
func subscribe(m *fleet.GroupMirror, member string, epoch int32, topics ...string) *kmsg.ConsumerGroupHeartbeatResponse {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: 1000, SubscribedTopicNames: topics,
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	code := func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode }
	return fleet.Routed(m.Target, m.Target.Coordinator(fleet.GroupKey, "g"), req, code)
}

// runSecondService lets the group "g" read a new topic "u" at the source, up to offset 1.
func runSecondService(m fleet.ScriptedMirror) {
	m.Source.CreateTopic("u", 1)
	m.Source.Partition("u", 0).Append(sourcetest.Record{Value: "a"}, sourcetest.Record{Value: "b"})
	m.Source.Commit("g", "u", 0, 1)
	m.Source.SetMembers("g", 1, "u")
}

func TestServicesThatShareAGroupMoveSeparately(t *testing.T) {
	for name, promote := range map[string]bool{"after its topic's promotion": true, "before it": false} {
		fleet.WithScriptedSource(t, "the first moves "+name, func(_ *testing.T, s fleet.ScriptedMirror) {
			runSecondService(s)
			m := copyGroup(s)
			if promote {
				m.Promote("t")
			}
			first := subscribe(m, "first", 0, "t")
			m.Target.Want("the first service", first.ErrorCode, nil)
			m.Target.Want("the second service", subscribe(m, "second", 0, "u").ErrorCode, kerr.CoordinatorLoadInProgress)
			further := subscribe(m, "first", first.MemberEpoch, "t", "u")
			if m.Target.Want("a further topic", further.ErrorCode, nil); len(further.Assignment.Topics) != 1 {
				m.T.Errorf("assigned %v before the handover", further.Assignment.Topics)
			}
			s.Source.Commit("g", "u", 0, 2)
			s.Source.SetMembers("g", 0)
			m.Target.Eventually("the handover", func() bool { return subscribe(m, "second", 0, "u").ErrorCode == 0 })
			(&fleet.RawProducer{RawKafka: m.Target, Topic: "u"}).WantOffset("g", 2)
		})
	}
	fleet.WithScriptedSource(t, "the second topic is not copied yet", func(t *testing.T, s fleet.ScriptedMirror) {
		m := copyGroup(s)
		m.Target.Want("the first service", subscribe(m, "first", 0, "t").ErrorCode, nil)
		m.Must(m.Admin.PauseMirror(t.Context(), "m"))
		runSecondService(s)
		s.Source.SetMembers("g", 0)
		m.Target.Want("the second service", subscribe(m, "second", 0, "u").ErrorCode, kerr.CoordinatorLoadInProgress)
	})
	fleet.WithScriptedSource(t, "the second topic fails over", func(t *testing.T, s fleet.ScriptedMirror) {
		m := copyGroup(s)
		m.Target.Want("the first service", subscribe(m, "first", 0, "t").ErrorCode, nil)
		runSecondService(s)
		m.AwaitSynced("u")
		m.AwaitRound()
		s.Source.Partition("t", 0).Begin(sourcetest.Record{Value: "delays all offsets"})
		s.Source.Partition("u", 0).Trim(2)
		admin := kadm.NewClient(m.Producer(1))
		m.Await("the log start", func() bool {
			starts, err := admin.ListStartOffsets(t.Context(), "u")
			return err == nil && starts["u"][0].Offset == 2
		})
		m.MustReply(m.Admin.FailOverMirror(t.Context(), "m"))
		(&fleet.RawProducer{RawKafka: m.Target, Topic: "u"}).WantOffset("g", 2)
	})
}

func TestGroupWaitsForTheFirstCopyOfASecondStage(t *testing.T) {
	fleet.WithScriptedSource(t, "the first stage is promoted", func(t *testing.T, s fleet.ScriptedMirror) {
		m := promoteFirstStage(s)
		s.Source.Hang(true)
		beginSecondStage(m)
		m.WantHeld("g", "u")
		s.Source.Hang(false)
		m.Target.Eventually("the handover", func() bool { return fleet.HeartbeatAt(m.Target, "g", "u", 0) == 0 })
		(&fleet.RawProducer{RawKafka: m.Target, Topic: "u"}).WantOffset("g", 1)
	})
}

func TestRunningGroupGetsANewCopyAfterItsHandover(t *testing.T) {
	for name, options := range map[string][]kgo.Opt{
		"classic, by name":              {kgo.ConsumeTopics("t", "u")},
		"classic and eager, by pattern": {kgo.ConsumeTopics("^[tu]$"), kgo.ConsumeRegex(), kgo.Balancers(kgo.RangeBalancer())},
		"consumer, by name":             {kgo.ConsumeTopics("t", "u"), kgo.ServerSideBalancer()},
		"consumer, by pattern":          {kgo.ConsumeTopics("^[tu]$"), kgo.ConsumeRegex(), kgo.ServerSideBalancer()},
	} {
		fleet.WithScriptedSource(t, name, func(t *testing.T, s fleet.ScriptedMirror) {
			m := promoteFirstStage(s)
			service := m.KafkaClient(1, append(options, kgo.ConsumerGroup("g"), kgo.MetadataMinAge(time.Second), kgo.MetadataMaxAge(time.Second))...)
			defer service.Close()
			wantNext := func(value string) {
				t.Helper()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				for ctx.Err() == nil {
					for _, r := range service.PollFetches(ctx).Records() {
						if string(r.Value) == value {
							return
						} else if r.Topic == "u" {
							t.Fatalf("read %q of u, want %q", r.Value, value)
						}
					}
				}
				t.Fatalf("did not read %q", value)
			}
			producer := m.Producer(1)
			readsFirstTopic := func(value string) {
				m.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
				wantNext(value)
			}
			readsFirstTopic("before")
			s.Source.SetMembers("g", 1, "u")
			beginSecondStage(m)
			m.AwaitSynced("u")
			m.AwaitRound()
			m.AwaitRound()
			readsFirstTopic("during")
			s.Source.Hang(true)
			time.Sleep(20 * time.Second) // several heartbeats, none of which may release "u"
			readsFirstTopic("without the source")
			s.Source.Hang(false)
			s.Source.Partition("u", 0).Append(sourcetest.Record{Value: "c"})
			s.Source.Commit("g", "u", 0, 2)
			s.Source.SetMembers("g", 0)
			wantNext("c")
		})
	}
}

// promoteFirstStage moves only "t". The group "g" has the offset 1 in "u" at the source, and no members.
func promoteFirstStage(m fleet.ScriptedMirror) *fleet.GroupMirror {
	runSecondService(m)
	m.Source.SetMembers("g", 0)
	m.Create(func(s *wire.MirrorSettings) { s.Topics = "t" })
	m.AwaitSynced("t")
	m.MustReply(m.Admin.FailOverMirror(m.T.Context(), "m"))
	target := fleet.NewGroupMirror(m.MirrorFixture)
	target.Target.Coordinator(fleet.GroupKey, "g")()
	return target
}

func beginSecondStage(m *fleet.GroupMirror) {
	m.Must(m.Admin.UpdateMirror(m.T.Context(), fleet.MirrorSettings(func(s *wire.MirrorSettings) { s.Topics = "t|u" })))
}
