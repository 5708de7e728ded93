package services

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
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// retentionCheck is the time in which every partition has its limits enforced.
const retentionCheck = 61 * time.Second

func localTopic(m *fleet.MirrorFixture) *metadata.Topic {
	return m.Running[1].Catalog().KafkaTopic("t")
}

func firstLocalOffset(m *fleet.MirrorFixture) uint64 {
	m.T.Helper()
	polled, err := m.Admin.Poll(m.T.Context(), client.PollRequest{Stream: "kafka", Topic: "t", Strategy: wire.FromOffset(0), Count: 1})
	m.Must(err)
	for message := range polled.Messages() {
		return message.Offset
	}
	return wire.Unlimited
}

func wantNothingDeleted(m *fleet.MirrorFixture) {
	m.T.Helper()
	if time.Sleep(retentionCheck); firstLocalOffset(m) != 0 {
		m.T.Fatalf("the log starts at %d", firstLocalOffset(m))
	}
}

// wantRefusedBeforePause expects that a promotion of all topics fails without changing the state of "t".
func wantRefusedBeforePause(m *fleet.MirrorFixture, o client.PromoteMirrorOptions, why string) {
	m.T.Helper()
	before := localTopic(m).Mirror.Revision
	if m.WantError(fleet.ErrorOf(m.Admin.PromoteMirror(m.T.Context(), "m", o)), why); localTopic(m).Mirror.Revision != before {
		m.T.Fatalf("%s: writes were paused", why)
	}
}

// wantInventoryBlocker expects a reason in the status of "t", and from a promotion.
func wantInventoryBlocker(m *fleet.MirrorFixture, why string) {
	m.T.Helper()
	m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return strings.Contains(fmt.Sprint(t.Blockers), why) })
	wantRefusedBeforePause(m, client.PromoteMirrorOptions{}, why)
}

// exceedSizeLimit copies three times the topic's retention.bytes, in several segments.
func exceedSizeLimit(m fleet.ScriptedMirror, changes ...func(*wire.MirrorSettings)) {
	m.Source.Configure("t", "retention.bytes=500000")
	m.CopyAll(changes...)
	for range 5 {
		m.Log.Append(sourcetest.Record{Value: strings.Repeat("x", 300_000)})
		m.AwaitSynced("t")
	}
}

func TestMirrorDeletesOnlyWhatItsSourceDeleted(t *testing.T) {
	fleet.WithScriptedSource(t, "the size limit blocks a promotion", func(t *testing.T, m fleet.ScriptedMirror) {
		exceedSizeLimit(m)
		wantNothingDeleted(m.MirrorFixture)
		wantInventoryBlocker(m.MirrorFixture, "set retention.bytes=2097152 at the source")
		m.Source.Configure("t", "retention.bytes=2097152")
		m.MustReply(m.Admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{}))
		wantNothingDeleted(m.MirrorFixture)
	})
	fleet.WithScriptedSource(t, "an override lifts it", func(t *testing.T, m fleet.ScriptedMirror) {
		exceedSizeLimit(m, overriding("retention.ms", "-1"))
		wantInventoryBlocker(m.MirrorFixture, "whippet mirror update m --set retention.bytes=-1")
		m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings(overriding("retention.bytes", "-1"))))
		m.Promote("t")
		wantNothingDeleted(m.MirrorFixture)
	})
	fleet.WithScriptedSource(t, "a failover raises it", func(t *testing.T, m fleet.ScriptedMirror) {
		exceedSizeLimit(m)
		m.Source.Close()
		status, err := m.Admin.FailOverMirror(t.Context(), "m")
		if m.Must(err); !strings.Contains(fmt.Sprint(status.Topics[0].Notes), "raised retention.bytes") {
			t.Errorf("the notes are %q", status.Topics[0].Notes)
		}
		wantNothingDeleted(m.MirrorFixture)
	})
	fleet.WithScriptedSource(t, "expiry", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.Configure("t", "retention.ms=1000")
		m.CopyAll(overriding("retention.bytes", "-1"))
		time.Sleep(retentionCheck) // the first check only starts the delay of the seal
		wantNothingDeleted(m.MirrorFixture)
		if notes := m.AwaitSynced("t").Notes; !strings.Contains(fmt.Sprint(notes), "older than retention.ms") {
			t.Errorf("the notes are %q", notes)
		}
		m.Log.Trim(2)
		m.Append("c")
		m.AwaitTopic("t", func(wire.MirrorTopic) bool { return firstLocalOffset(m.MirrorFixture) == 2 })
	})
	fleet.WithScriptedSource(t, "its own limit applies", func(t *testing.T, m fleet.ScriptedMirror) {
		exceedSizeLimit(m, overriding("retention.bytes", "400000"))
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 && firstLocalOffset(m.MirrorFixture) > 0 })

		m.Source.Configure("t", "retention.bytes=-1")
		m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings()))
		wantInventoryBlocker(m.MirrorFixture, "and at 0 in the source")
		verified, err := m.Admin.VerifyMirror(t.Context(), "m", "t", 0, 0)
		if m.Must(err); !strings.Contains(verified.Difference, "and at 0 in the source") {
			t.Errorf("verified %+v", verified)
		}
		m.MustReply(m.Admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{Force: true}))
	})
}

func TestStandbyKeepsWhatItsSourceHolds(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		m, ctx := fleet.StartMirrorTarget(f, 1), t.Context()
		m.StartWhippetSource()
		east := f.Connect(fleet.SourceMachine)
		m.Must(east.UpdateTopic(ctx, "kafka", "t", "t", wire.Options{{Key: wire.OptMaxTopicSize, Value: wire.Uint64Value(1 << 20)}}))
		m.Must(east.CreateQueue(ctx, "kafka", "t", "workers", client.QueueConfig{}))
		m.Create(func(s *wire.MirrorSettings) { s.Groups = "" })
		for range 4 {
			m.MustReply(east.Send(ctx, "kafka", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, 500_000)}))
			m.AwaitSynced("t")
		}
		wantInventoryBlocker(m, "max_topic_size=1048576 would delete")
		f.Kill(fleet.SourceMachine)
		m.MustReply(m.Admin.FailOverMirror(ctx, "m"))
		if wantNothingDeleted(m); localTopic(m).Config.MaxTopicSize != 3<<20 {
			t.Errorf("the limit is %d", localTopic(m).Config.MaxTopicSize)
		}
	})
}

func TestPromotionLeavesNothingOut(t *testing.T) {
	fleet.WithScriptedSource(t, "topics", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Must(m.Running[1].CreateTopic(t.Context(), "taken", 1))
		for _, name := range []string{"taken", "__debezium-heartbeat.db", "__consumer_offsets"} {
			m.Source.CreateTopic(name, 1)
		}
		m.Source.CreateTopic("refused", 1, "cleanup.policy=other")
		m.CopyAll()
		m.AwaitSynced("__debezium-heartbeat.db")
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		wantRefusedBeforePause(m.MirrorFixture, client.PromoteMirrorOptions{}, "topic taken: not copied, because a local topic has its name")
		status, err := m.Admin.Mirror(t.Context(), "m")
		explains := func(t wire.MirrorMissingTopic, why string) bool { return strings.Contains(t.Reason, why) }
		if m.Must(err); len(status.Topics) != 2 || !slices.EqualFunc(status.Missing, []string{"cleanup.policy", "has its name"}, explains) {
			t.Fatalf("the status is %+v", status)
		}
		m.Promote("t")
		m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings(func(s *wire.MirrorSettings) { s.ExcludeTopics = "taken|refused" })))
		m.MustReply(m.Admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{}))
	})
	fleet.WithScriptedSource(t, "ACLs", func(_ *testing.T, m fleet.ScriptedMirror) {
		m.Source.SetACLs(sourcetest.TopicACL("t", "no type", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow))
		m.CopyAll(copyingACLs)
		wantInventoryBlocker(m.MirrorFixture, "is not copied")
	})
}

func TestMirrorReportsAStreamWithoutTopics(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		m := fleet.StartMirrorTarget(f, 1)
		m.StartWhippetSource()
		for _, name := range []string{"empty", "excluded"} {
			m.MustReply(f.Connect(fleet.SourceMachine).CreateStream(t.Context(), name))
		}
		m.Create(func(s *wire.MirrorSettings) { s.ExcludeTopics = `excluded\..*` })
		awaitProblems(m, `stream "empty" is not copied`)
		m.MustReply(m.Admin.CreateStream(t.Context(), "empty"))
		awaitProblems(m)
	})
}

func TestMirrorBehindAnOpenTransaction(t *testing.T) {
	fleet.WithScriptedSource(t, "it blocks a promotion", func(_ *testing.T, m fleet.ScriptedMirror) {
		m.Source.SetACLs(sourcetest.TopicACL("t", "User:*", kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow))
		m.CopyAll()
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		open := m.Log.Begin(sourcetest.Record{Value: "c"})
		wantRefusedBeforePause(m.MirrorFixture, client.PromoteMirrorOptions{DenyWrites: true, Force: true}, "open transaction")
		wantInventoryBlocker(m.MirrorFixture, "open transaction")
		open.Abort()
		wantInventoryBlocker(m.MirrorFixture, "written directly") // the producer may begin its next one
	})
	fleet.WithScriptedSource(t, "the lag time grows", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		open, began := m.Log.Begin(sourcetest.Record{Value: "c"}), time.Now()
		m.Append("d")
		got := m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return t.LagMillis > 20_000 })
		if got.Synced > uint64(began.UnixMicro()) || !strings.Contains(got.Partitions[0].Problem, "transaction is open") {
			t.Errorf("the status is %+v", got)
		}
		open.Commit()
		m.AwaitSynced("t")
	})
	fleet.WithScriptedSource(t, "a write does not reach the source", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		k := &fleet.RawKafka{T: t, Dial: m.Dialer()}
		conn := k.Connect(fleet.KafkaAddressOf(1))
		write := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: fleet.OneRecordBatch(0, -1, -1, -1, "once")}}},
		}}
		open := m.Log.Begin(sourcetest.Record{Value: "c"})
		k.Want("before a fetch has shown the transaction", conn.Produce(write), kerr.NotEnoughReplicas)
		rawSender(m)(0, "idempotent", kerr.NotEnoughReplicas)
		open.Commit()
		m.AwaitSynced("t")
		k.Want("after the transaction", conn.Produce(write), nil)
		m.WantRecords(1, "0:a", "1:b", "2:c", "4:once")
	})
}

func TestCancelledPromotionHarmsNoProducer(t *testing.T) {
	fleet.WithScriptedSource(t, "a step fails during the pause", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.SetACLs(sourcetest.TopicACL("t", "User:*", kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow))
		m.CopyAll()
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		node := m.Running[1]
		m.Source.Intercept(func(req kmsg.Request) kmsg.Response {
			if req.Key() == kmsg.CreateACLs.Int16() {
				t.Error("writes were denied")
			} else if req.Key() == kmsg.ListOffsets.Int16() && node.Catalog().KafkaTopic("t").Mirror.State == wire.MirrorPromoting {
				return req.ResponseKind()
			}
			return nil
		})
		m.WantError(fleet.ErrorOf(m.Admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{DenyWrites: true})), "omits")
		m.Source.Intercept(nil)
		wantInventoryBlocker(m.MirrorFixture, "the last attempt was cancelled")
		m.Produce(m.Producer(1), "c")
		m.Promote("t")
	})
}

func TestMirrorReportsThrottledWrites(t *testing.T) {
	fleet.WithScriptedSource(t, "a default quota", func(_ *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		interceptOnce(m, func(req *kmsg.ProduceRequest) kmsg.Response {
			answers := []kmsg.ProduceResponseTopicPartition{{BaseOffset: m.Log.AppendRaw(req.Topics[0].Partitions[0].Records)}}
			topic := kmsg.ProduceResponseTopic{Topic: "t", TopicID: req.Topics[0].TopicID, Partitions: answers}
			return &kmsg.ProduceResponse{ThrottleMillis: 100, Topics: []kmsg.ProduceResponseTopic{topic}}
		})
		rawSender(m)(0, "c", nil)
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return strings.Contains(t.Partitions[0].Problem, "raise the quota") })
	})
}

// Each read prolongs the pause, and with a slow source two of them exceed its limit.
func TestPausedPromotionReadsTheOffsetsOnce(t *testing.T) {
	fleet.WithScriptedSource(t, "one group", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.Commit("g", "t", 0, 1)
		m.CopyAll()
		var reads atomic.Int32
		m.Source.Intercept(func(req kmsg.Request) kmsg.Response {
			if fetch, ok := req.(*kmsg.OffsetFetchRequest); ok && fetch.RequireStable &&
				localTopic(m.MirrorFixture).Mirror.State == wire.MirrorPromoting {
				reads.Add(1)
			}
			return nil
		})
		if m.Promote("t"); reads.Load() != 1 {
			t.Errorf("%d reads", reads.Load())
		}
	})
}

func TestLocalTrimBlocksNoPromotion(t *testing.T) {
	for name, trim := range map[string]func(m fleet.ScriptedMirror){
		"Kafka's protocol": func(m fleet.ScriptedMirror) {
			m.MustReply(kadm.NewClient(m.Producer(1)).DeleteRecords(m.T.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 1}}}))
		},
		"Iggy's protocol": func(m fleet.ScriptedMirror) { m.MustReply(m.Admin.DeleteRecords(m.T.Context(), "t", 0, 1)) },
	} {
		fleet.WithScriptedSource(t, name, func(_ *testing.T, m fleet.ScriptedMirror) {
			m.CopyAll()
			trim(m)
			m.Unobserved(func() {})
			m.AwaitSynced("t")
			m.WantVerification("t", wire.MirrorVerification{From: 1, Next: 2, End: 2, Records: 1})
			m.Promote("t")
		})
	}
}
