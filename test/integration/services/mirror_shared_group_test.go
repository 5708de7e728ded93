package server

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// subscribe sends a heartbeat with topics for a member of the group "g".
func subscribe(m *groupMirror, member string, epoch int32, topics ...string) *kmsg.ConsumerGroupHeartbeatResponse {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: 1000, SubscribedTopicNames: topics,
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	code := func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode }
	return routed(m.target, m.target.coordinator(groupKey, "g"), req, code)
}

// runSecondService lets the group "g" read a new topic "u" at the source, up to offset 1.
func runSecondService(m scriptedMirror) {
	m.source.CreateTopic("u", 1)
	m.source.Partition("u", 0).Append(sourcetest.Record{Value: "a"}, sourcetest.Record{Value: "b"})
	m.source.Commit("g", "u", 0, 1)
	m.source.SetMembers("g", 1, "u")
}

func TestServicesThatShareAGroupMoveSeparately(t *testing.T) {
	for name, promote := range map[string]bool{"after its topic's promotion": true, "before it": false} {
		withScriptedSource(t, "the first moves "+name, func(_ *testing.T, s scriptedMirror) {
			runSecondService(s)
			m := copyGroup(s)
			if promote {
				m.promote("t")
			}
			first := subscribe(m, "first", 0, "t")
			m.target.want("the first service", first.ErrorCode, nil)
			m.target.want("the second service", subscribe(m, "second", 0, "u").ErrorCode, kerr.CoordinatorLoadInProgress)
			further := subscribe(m, "first", first.MemberEpoch, "t", "u")
			if m.target.want("a further topic", further.ErrorCode, nil); len(further.Assignment.Topics) != 1 {
				m.t.Errorf("assigned %v before the handover", further.Assignment.Topics)
			}
			s.source.Commit("g", "u", 0, 2)
			s.source.SetMembers("g", 0)
			m.target.eventually("the handover", func() bool { return subscribe(m, "second", 0, "u").ErrorCode == 0 })
			(&rawProducer{rawKafka: m.target, topic: "u"}).wantOffset("g", 2)
		})
	}
	withScriptedSource(t, "the second topic is not copied yet", func(t *testing.T, s scriptedMirror) {
		m := copyGroup(s)
		m.target.want("the first service", subscribe(m, "first", 0, "t").ErrorCode, nil)
		m.must(m.admin.PauseMirror(t.Context(), "m"))
		runSecondService(s)
		s.source.SetMembers("g", 0)
		m.target.want("the second service", subscribe(m, "second", 0, "u").ErrorCode, kerr.CoordinatorLoadInProgress)
	})
	withScriptedSource(t, "the second topic fails over", func(t *testing.T, s scriptedMirror) {
		m := copyGroup(s)
		m.target.want("the first service", subscribe(m, "first", 0, "t").ErrorCode, nil)
		runSecondService(s)
		m.awaitSynced("u")
		m.awaitRound()
		s.source.Partition("t", 0).Begin(sourcetest.Record{Value: "delays all offsets"})
		s.source.Partition("u", 0).Trim(2)
		admin := kadm.NewClient(m.producer(1))
		m.await("the log start", func() bool {
			starts, err := admin.ListStartOffsets(t.Context(), "u")
			return err == nil && starts["u"][0].Offset == 2
		})
		m.mustReply(m.admin.FailOverMirror(t.Context(), "m"))
		(&rawProducer{rawKafka: m.target, topic: "u"}).wantOffset("g", 2)
	})
}

func TestGroupWaitsForTheFirstCopyOfASecondStage(t *testing.T) {
	withScriptedSource(t, "the first stage is promoted", func(t *testing.T, s scriptedMirror) {
		m := promoteFirstStage(s)
		s.source.Hang(true)
		beginSecondStage(m)
		m.wantHeld("g", "u")
		s.source.Hang(false)
		m.target.eventually("the handover", func() bool { return heartbeatAt(m.target, "g", "u", 0) == 0 })
		(&rawProducer{rawKafka: m.target, topic: "u"}).wantOffset("g", 1)
	})
}

func TestRunningGroupGetsANewCopyAfterItsHandover(t *testing.T) {
	for name, options := range map[string][]kgo.Opt{
		"classic, by name":              {kgo.ConsumeTopics("t", "u")},
		"classic and eager, by pattern": {kgo.ConsumeTopics("^[tu]$"), kgo.ConsumeRegex(), kgo.Balancers(kgo.RangeBalancer())},
		"consumer, by name":             {kgo.ConsumeTopics("t", "u"), kgo.ServerSideBalancer()},
		"consumer, by pattern":          {kgo.ConsumeTopics("^[tu]$"), kgo.ConsumeRegex(), kgo.ServerSideBalancer()},
	} {
		withScriptedSource(t, name, func(t *testing.T, s scriptedMirror) {
			m := promoteFirstStage(s)
			service := m.kafkaClient(1, append(options, kgo.ConsumerGroup("g"), kgo.MetadataMinAge(time.Second), kgo.MetadataMaxAge(time.Second))...)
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
			producer := m.producer(1)
			readsFirstTopic := func(value string) {
				m.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
				wantNext(value)
			}
			readsFirstTopic("before")
			s.source.SetMembers("g", 1, "u")
			beginSecondStage(m)
			m.awaitSynced("u")
			m.awaitRound()
			m.awaitRound()
			readsFirstTopic("during")
			s.source.Hang(true)
			time.Sleep(20 * time.Second) // several heartbeats, none of which may release "u"
			readsFirstTopic("without the source")
			s.source.Hang(false)
			s.source.Partition("u", 0).Append(sourcetest.Record{Value: "c"})
			s.source.Commit("g", "u", 0, 2)
			s.source.SetMembers("g", 0)
			wantNext("c")
		})
	}
}

// promoteFirstStage moves only "t". The group "g" has the offset 1 in "u" at the source, and no members.
func promoteFirstStage(m scriptedMirror) *groupMirror {
	runSecondService(m)
	m.source.SetMembers("g", 0)
	m.create(func(s *wire.MirrorSettings) { s.Topics = "t" })
	m.awaitSynced("t")
	m.mustReply(m.admin.FailOverMirror(m.t.Context(), "m"))
	target := newGroupMirror(m.mirrorFixture)
	target.target.coordinator(groupKey, "g")()
	return target
}

func beginSecondStage(m *groupMirror) {
	m.must(m.admin.UpdateMirror(m.t.Context(), mirrorSettings(func(s *wire.MirrorSettings) { s.Topics = "t|u" })))
}
