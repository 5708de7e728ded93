package server

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// retentionCheck is the time in which every partition has its limits enforced.
const retentionCheck = 61 * time.Second

func localTopic(m *mirrorFixture) *metadata.Topic { return m.running[1].Catalog().KafkaTopic("t") }

func firstLocalOffset(m *mirrorFixture) uint64 {
	m.t.Helper()
	polled, err := m.admin.Poll(m.t.Context(), client.PollRequest{Stream: "kafka", Topic: "t", Strategy: wire.FromOffset(0), Count: 1})
	m.must(err)
	for message := range polled.Messages() {
		return message.Offset
	}
	return wire.Unlimited
}

func wantNothingDeleted(m *mirrorFixture) {
	m.t.Helper()
	if time.Sleep(retentionCheck); firstLocalOffset(m) != 0 {
		m.t.Fatalf("the log starts at %d", firstLocalOffset(m))
	}
}

// wantRefusedBeforePause expects that a promotion of all topics fails without changing the state of "t".
func wantRefusedBeforePause(m *mirrorFixture, o client.PromoteMirrorOptions, why string) {
	m.t.Helper()
	before := localTopic(m).Mirror.Revision
	if m.wantError(errorOf(m.admin.PromoteMirror(m.t.Context(), "m", o)), why); localTopic(m).Mirror.Revision != before {
		m.t.Fatalf("%s: writes were paused", why)
	}
}

// wantInventoryBlocker expects a reason in the status of "t", and from a promotion.
func wantInventoryBlocker(m *mirrorFixture, why string) {
	m.t.Helper()
	m.awaitTopic("t", func(t wire.MirrorTopic) bool { return strings.Contains(fmt.Sprint(t.Blockers), why) })
	wantRefusedBeforePause(m, client.PromoteMirrorOptions{}, why)
}

// exceedSizeLimit copies three times the topic's retention.bytes, in several segments.
func exceedSizeLimit(m scriptedMirror, changes ...func(*wire.MirrorSettings)) {
	m.source.Configure("t", "retention.bytes=500000")
	m.copyAll(changes...)
	for range 5 {
		m.log.Append(sourcetest.Record{Value: strings.Repeat("x", 300_000)})
		m.awaitSynced("t")
	}
}

func TestMirrorDeletesOnlyWhatItsSourceDeleted(t *testing.T) {
	withScriptedSource(t, "the size limit blocks a promotion", func(t *testing.T, m scriptedMirror) {
		exceedSizeLimit(m)
		wantNothingDeleted(m.mirrorFixture)
		wantInventoryBlocker(m.mirrorFixture, "set retention.bytes=2097152 at the source")
		m.source.Configure("t", "retention.bytes=2097152")
		m.mustReply(m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{}))
		wantNothingDeleted(m.mirrorFixture)
	})
	withScriptedSource(t, "an override lifts it", func(t *testing.T, m scriptedMirror) {
		exceedSizeLimit(m, overriding("retention.ms", "-1"))
		wantInventoryBlocker(m.mirrorFixture, "whippet mirror update m --set retention.bytes=-1")
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings(overriding("retention.bytes", "-1"))))
		m.promote("t")
		wantNothingDeleted(m.mirrorFixture)
	})
	withScriptedSource(t, "a failover raises it", func(t *testing.T, m scriptedMirror) {
		exceedSizeLimit(m)
		m.source.Close()
		status, err := m.admin.FailOverMirror(t.Context(), "m")
		if m.must(err); !strings.Contains(fmt.Sprint(status.Topics[0].Notes), "raised retention.bytes") {
			t.Errorf("the notes are %q", status.Topics[0].Notes)
		}
		wantNothingDeleted(m.mirrorFixture)
	})
	withScriptedSource(t, "expiry", func(t *testing.T, m scriptedMirror) {
		m.source.Configure("t", "retention.ms=1000")
		m.copyAll(overriding("retention.bytes", "-1"))
		time.Sleep(retentionCheck) // the first check only starts the delay of the seal
		wantNothingDeleted(m.mirrorFixture)
		if notes := m.awaitSynced("t").Notes; !strings.Contains(fmt.Sprint(notes), "older than retention.ms") {
			t.Errorf("the notes are %q", notes)
		}
		m.log.Trim(2)
		m.append("c")
		m.awaitTopic("t", func(wire.MirrorTopic) bool { return firstLocalOffset(m.mirrorFixture) == 2 })
	})
	withScriptedSource(t, "its own limit applies", func(t *testing.T, m scriptedMirror) {
		exceedSizeLimit(m, overriding("retention.bytes", "400000"))
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 && firstLocalOffset(m.mirrorFixture) > 0 })

		m.source.Configure("t", "retention.bytes=-1")
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings()))
		wantInventoryBlocker(m.mirrorFixture, "and at 0 in the source")
		verified, err := m.admin.VerifyMirror(t.Context(), "m", "t", 0, 0)
		if m.must(err); !strings.Contains(verified.Difference, "and at 0 in the source") {
			t.Errorf("verified %+v", verified)
		}
		m.mustReply(m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{Force: true}))
	})
}

func TestStandbyKeepsWhatItsSourceHolds(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m, ctx := startMirrorTarget(f, 1), t.Context()
		m.startWhippetSource()
		east := f.connect(sourceMachine)
		m.must(east.UpdateTopic(ctx, "kafka", "t", "t", wire.Options{{Key: wire.OptMaxTopicSize, Value: wire.Uint64Value(1 << 20)}}))
		m.must(east.CreateQueue(ctx, "kafka", "t", "workers", client.QueueConfig{}))
		m.create(func(s *wire.MirrorSettings) { s.Groups = "" })
		for range 4 {
			m.mustReply(east.Send(ctx, "kafka", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, 500_000)}))
			m.awaitSynced("t")
		}
		wantInventoryBlocker(m, "max_topic_size=1048576 would delete")
		f.kill(sourceMachine)
		m.mustReply(m.admin.FailOverMirror(ctx, "m"))
		if wantNothingDeleted(m); localTopic(m).Config.MaxTopicSize != 3<<20 {
			t.Errorf("the limit is %d", localTopic(m).Config.MaxTopicSize)
		}
	})
}

func TestPromotionLeavesNothingOut(t *testing.T) {
	withScriptedSource(t, "topics", func(t *testing.T, m scriptedMirror) {
		m.must(m.running[1].CreateTopic(t.Context(), "taken", 1))
		for _, name := range []string{"taken", "__debezium-heartbeat.db", "__consumer_offsets"} {
			m.source.CreateTopic(name, 1)
		}
		m.source.CreateTopic("refused", 1, "cleanup.policy=other")
		m.copyAll()
		m.awaitSynced("__debezium-heartbeat.db")
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		wantRefusedBeforePause(m.mirrorFixture, client.PromoteMirrorOptions{}, "topic taken: not copied, because a local topic has its name")
		status, err := m.admin.Mirror(t.Context(), "m")
		explains := func(t wire.MirrorMissingTopic, why string) bool { return strings.Contains(t.Reason, why) }
		if m.must(err); len(status.Topics) != 2 || !slices.EqualFunc(status.Missing, []string{"cleanup.policy", "has its name"}, explains) {
			t.Fatalf("the status is %+v", status)
		}
		m.promote("t")
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings(func(s *wire.MirrorSettings) { s.ExcludeTopics = "taken|refused" })))
		m.mustReply(m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{}))
	})
	withScriptedSource(t, "ACLs", func(_ *testing.T, m scriptedMirror) {
		m.source.SetACLs(sourcetest.TopicACL("t", "no type", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow))
		m.copyAll(copyingACLs)
		wantInventoryBlocker(m.mirrorFixture, "is not copied")
	})
}

func TestMirrorReportsAStreamWithoutTopics(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startMirrorTarget(f, 1)
		m.startWhippetSource()
		for _, name := range []string{"empty", "excluded"} {
			m.mustReply(f.connect(sourceMachine).CreateStream(t.Context(), name))
		}
		m.create(func(s *wire.MirrorSettings) { s.ExcludeTopics = `excluded\..*` })
		awaitProblems(m, `stream "empty" is not copied`)
		m.mustReply(m.admin.CreateStream(t.Context(), "empty"))
		awaitProblems(m)
	})
}

func TestMirrorBehindAnOpenTransaction(t *testing.T) {
	withScriptedSource(t, "it blocks a promotion", func(_ *testing.T, m scriptedMirror) {
		m.source.SetACLs(sourcetest.TopicACL("t", "User:*", kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow))
		m.copyAll()
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		open := m.log.Begin(sourcetest.Record{Value: "c"})
		wantRefusedBeforePause(m.mirrorFixture, client.PromoteMirrorOptions{DenyWrites: true, Force: true}, "open transaction")
		wantInventoryBlocker(m.mirrorFixture, "open transaction")
		open.Abort()
		wantInventoryBlocker(m.mirrorFixture, "written directly") // the producer may begin its next one
	})
	withScriptedSource(t, "the lag time grows", func(t *testing.T, m scriptedMirror) {
		m.copyAll()
		open, began := m.log.Begin(sourcetest.Record{Value: "c"}), time.Now()
		m.append("d")
		got := m.awaitTopic("t", func(t wire.MirrorTopic) bool { return t.LagMillis > 20_000 })
		if got.Synced > uint64(began.UnixMicro()) || !strings.Contains(got.Partitions[0].Problem, "transaction is open") {
			t.Errorf("the status is %+v", got)
		}
		open.Commit()
		m.awaitSynced("t")
	})
	withScriptedSource(t, "a write does not reach the source", func(t *testing.T, m scriptedMirror) {
		m.copyAll()
		k := &rawKafka{t: t, dial: m.dialer()}
		conn := k.connect(kafkaAddressOf(1))
		write := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: oneRecordBatch(0, -1, -1, -1, "once")}}},
		}}
		open := m.log.Begin(sourcetest.Record{Value: "c"})
		k.want("before a fetch has shown the transaction", conn.produce(write), kerr.NotEnoughReplicas)
		rawSender(m)(0, "idempotent", kerr.NotEnoughReplicas)
		open.Commit()
		m.awaitSynced("t")
		k.want("after the transaction", conn.produce(write), nil)
		m.wantRecords(1, "0:a", "1:b", "2:c", "4:once")
	})
}

func TestCancelledPromotionHarmsNoProducer(t *testing.T) {
	withScriptedSource(t, "a step fails during the pause", func(t *testing.T, m scriptedMirror) {
		m.source.SetACLs(sourcetest.TopicACL("t", "User:*", kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow))
		m.copyAll()
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		node := m.running[1]
		m.source.Intercept(func(req kmsg.Request) kmsg.Response {
			if req.Key() == kmsg.CreateACLs.Int16() {
				t.Error("writes were denied")
			} else if req.Key() == kmsg.ListOffsets.Int16() && node.Catalog().KafkaTopic("t").Mirror.State == wire.MirrorPromoting {
				return req.ResponseKind()
			}
			return nil
		})
		m.wantError(errorOf(m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{DenyWrites: true})), "omits")
		m.source.Intercept(nil)
		wantInventoryBlocker(m.mirrorFixture, "the last attempt was cancelled")
		m.produce(m.producer(1), "c")
		m.promote("t")
	})
}

func TestMirrorReportsThrottledWrites(t *testing.T) {
	withScriptedSource(t, "a default quota", func(_ *testing.T, m scriptedMirror) {
		m.copyAll()
		interceptOnce(m, func(req *kmsg.ProduceRequest) kmsg.Response {
			answers := []kmsg.ProduceResponseTopicPartition{{BaseOffset: m.log.AppendRaw(req.Topics[0].Partitions[0].Records)}}
			topic := kmsg.ProduceResponseTopic{Topic: "t", TopicID: req.Topics[0].TopicID, Partitions: answers}
			return &kmsg.ProduceResponse{ThrottleMillis: 100, Topics: []kmsg.ProduceResponseTopic{topic}}
		})
		rawSender(m)(0, "c", nil)
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return strings.Contains(t.Partitions[0].Problem, "raise the quota") })
	})
}

// Each read prolongs the pause, and with a slow source two of them exceed its limit.
func TestPausedPromotionReadsTheOffsetsOnce(t *testing.T) {
	withScriptedSource(t, "one group", func(t *testing.T, m scriptedMirror) {
		m.source.Commit("g", "t", 0, 1)
		m.copyAll()
		var reads atomic.Int32
		m.source.Intercept(func(req kmsg.Request) kmsg.Response {
			if fetch, ok := req.(*kmsg.OffsetFetchRequest); ok && fetch.RequireStable && localTopic(m.mirrorFixture).Mirror.State == wire.MirrorPromoting {
				reads.Add(1)
			}
			return nil
		})
		if m.promote("t"); reads.Load() != 1 {
			t.Errorf("%d reads", reads.Load())
		}
	})
}

func TestLocalTrimBlocksNoPromotion(t *testing.T) {
	for name, trim := range map[string]func(m scriptedMirror){
		"Kafka's protocol": func(m scriptedMirror) {
			m.mustReply(kadm.NewClient(m.producer(1)).DeleteRecords(m.t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 1}}}))
		},
		"Iggy's protocol": func(m scriptedMirror) { m.mustReply(m.admin.DeleteRecords(m.t.Context(), "t", 0, 1)) },
	} {
		withScriptedSource(t, name, func(_ *testing.T, m scriptedMirror) {
			m.copyAll()
			trim(m)
			m.unobserved(func() {})
			m.awaitSynced("t")
			m.wantVerification("t", wire.MirrorVerification{From: 1, Next: 2, End: 2, Records: 1})
			m.promote("t")
		})
	}
}
