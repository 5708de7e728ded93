package server

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// rawSender returns a function that sends one batch of an idempotent producer, and expects an error code.
func rawSender(m scriptedMirror) func(sequence int32, value string, want *kerr.Error) {
	return rawSenderAs(m.mirrorFixture, time.Now().UnixMicro())
}

func rawSenderAs(m *mirrorFixture, id int64) func(sequence int32, value string, want *kerr.Error) {
	k := &rawKafka{t: m.t, dial: m.dialer()}
	conn := k.connect(kafkaAddressOf(1))
	return func(sequence int32, value string, want *kerr.Error) {
		m.t.Helper()
		k.want(value, conn.produce(&kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: oneRecordBatch(0, id, 0, sequence, value)}}},
		}}), want)
	}
}

func TestMirrorRemembersAProducerIDOfAWrongClock(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		setSkew := f.skewClock(1, 2*clockDay)
		m := startMirrorTarget(f, 1)
		id, _, err := m.producer(1).ProducerID(t.Context())
		m.must(err)
		setSkew(0)
		source := sourcetest.Start(f.listen(sourceMachine, 9092))
		t.Cleanup(source.Close)
		source.CreateTopic("t", 1)
		m.create()
		m.awaitSynced("t")
		send := rawSenderAs(m, id)
		send(0, "a", nil)
		m.promote("t")
		send(0, "a", nil)
		m.wantRecords(1, "0:a")
	})
}

func TestMirrorForwarding(t *testing.T) {
	withScriptedSource(t, "order and deduplication", func(t *testing.T, m scriptedMirror) {
		m.copyAll(func(s *wire.MirrorSettings) { s.Forward = false })
		send := rawSender(m)
		send(0, "c", kerr.NotEnoughReplicas)
		m.must(m.admin.UpdateMirror(t.Context(), mirrorSettings()))
		m.awaitSynced("t")
		send(1, "d", kerr.NotLeaderForPartition) // it must not overtake the refused batch
		send(0, "c", nil)
		send(2, "e", kerr.OutOfOrderSequenceNumber)
		send(1, "d", nil)
		send(1, "d", nil)
		m.promote("t")
		send(1, "d", nil)
		send(2, "e", nil)
		m.wantRecords(1, "0:a", "1:b", "2:c", "3:d", "4:e")
	})
	withScriptedSource(t, "the login may not write", func(t *testing.T, m scriptedMirror) {
		m.source.SetACLs(sourcetest.TopicACL("t", "User:*", kmsg.ACLOperationWrite, kmsg.ACLPermissionTypeDeny))
		m.copyAll()
		send := rawSender(m)
		send(0, "c", kerr.NotEnoughReplicas)
		if got := m.awaitSynced("t").Partitions[0].Problem; !strings.Contains(got, "needs Write") {
			t.Errorf("the problem is %q", got)
		}
		m.source.SetACLs()
		send(0, "c", nil)
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return t.Partitions[0].Problem == "" })
	})
	withScriptedSource(t, "the source gives the offset to another record", func(t *testing.T, m scriptedMirror) {
		m.copyAll()
		open := m.log.Begin(sourcetest.Record{Value: "c"}) // it keeps the next batch from being copied
		time.AfterFunc(time.Second, func() {
			m.log.LoseTail(3)
			m.append("other")
			open.Commit()
		})
		rawSender(m)(0, "lost", kerr.RequestTimedOut)
		m.wantRecords(1, "0:a", "1:b", "2:c", "3:other")
	})
}

func TestMirrorPromotion(t *testing.T) {
	denying := client.PromoteMirrorOptions{DenyWrites: true}
	readers := sourcetest.TopicACL("t", "User:*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow)
	unblocked := func(t wire.MirrorTopic) bool { return t.State == wire.MirrorMirroring && len(t.Blockers) == 0 }
	withScriptedSource(t, "refusals", func(t *testing.T, m scriptedMirror) {
		m.copyAll()
		m.awaitTopic("t", unblocked)
		refused := func(why string) {
			t.Helper()
			_, err := m.admin.PromoteMirror(t.Context(), "m", denying)
			m.wantError(err, why)
			if state := m.running[1].Catalog().KafkaTopic("t").Mirror.State; state != wire.MirrorMirroring || m.source.DeniesWrites("t") {
				t.Fatalf("%s: the topic is %s, or the source denies writes", why, state)
			}
		}
		refused("has no ACL at the source")
		m.source.SetACLs(readers)
		m.source.SetMembers("g", 1, "t")
		refused(`group "g" has members`)
		m.source.SetMembers("g", 0)
		open := m.log.Begin(sourcetest.Record{Value: "c"})
		refused("has an open transaction")
		open.Abort()
		m.awaitSynced("t")
		m.awaitTopic("t", unblocked)
		interceptOnce(m, func(*kmsg.CreateACLsRequest) kmsg.Response {
			return &kmsg.CreateACLsResponse{Results: []kmsg.CreateACLsResponseResult{{ErrorCode: kerr.ClusterAuthorizationFailed.Code}}}
		})
		if _, err := m.admin.PromoteMirror(t.Context(), "m", denying); !errors.Is(err, wire.ErrMirrorSource) {
			t.Errorf("a missing permission looks temporary: %v", err)
		}
		_, err := m.admin.PromoteMirror(t.Context(), "m", denying)
		if m.must(err); !m.source.DeniesWrites("t") {
			t.Error("the source still takes writes")
		}
		m.wantRecords(1, "0:a", "1:b", m.produce(m.producer(1), "d"))
	})
	withScriptedSource(t, "writes are denied afterwards", func(t *testing.T, m scriptedMirror) {
		m.source.SetACLs(readers)
		m.copyAll(func(s *wire.MirrorSettings) { s.ACLs = true })
		_, err := m.admin.FailOverMirror(t.Context(), "m")
		m.must(err)
		for range 2 { // the second call copies the ACLs
			_, err = m.admin.PromoteMirror(t.Context(), "m", denying)
			if m.must(err); !m.source.DeniesWrites("t") {
				t.Error("the source still takes writes")
			}
		}
		m.wantRecords(1, "0:a", "1:b", m.produce(m.producer(1), "c"))
	})
	withScriptedSource(t, "the leader fails", func(t *testing.T, m scriptedMirror) {
		m.source.SetACLs(readers)
		m.copyAll()
		m.awaitTopic("t", unblocked)
		m.source.Intercept(func(req kmsg.Request) kmsg.Response {
			if req.Key() == kmsg.ListOffsets.Int16() && m.source.DeniesWrites("t") {
				time.Sleep(5 * time.Second) // the latency of the last check
			}
			return nil
		})
		operator := m.connect(1)
		go operator.PromoteMirror(t.Context(), "m", denying)
		m.await("the deny ACL", func() bool { return m.source.DeniesWrites("t") })
		m.kill(1)
		_ = operator.Close()
		m.restart(1)
		m.await("the removal of the ACL", func() bool { return !m.source.DeniesWrites("t") })
		m.awaitTopic("t", unblocked)
	})
	withScriptedSource(t, "a write at the last moment", func(t *testing.T, m scriptedMirror) {
		m.copyAll()
		m.awaitTopic("t", unblocked)
		var written atomic.Bool
		node := m.running[1]
		m.source.Intercept(func(req kmsg.Request) kmsg.Response {
			promoting := node.Catalog().KafkaTopic("t").Mirror.State == wire.MirrorPromoting
			if promoting && req.Key() == kmsg.ListOffsets.Int16() && !written.Swap(true) {
				m.append("c")
			}
			return nil
		})
		_, err := m.admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{})
		m.wantError(err, "written directly")
		m.wantRecords(1, "0:a", "1:b", "2:c")
	})
}

func TestRecordsOfARecreatedTopicAreStranded(t *testing.T) {
	withScriptedSource(t, "a forgotten producer", func(t *testing.T, m scriptedMirror) {
		m.copyAll()
		m.mustReply(m.admin.FailOverMirror(t.Context(), "m"))
		m.source.DeleteTopic("t")
		m.source.CreateTopic("t", 1)
		m.append("c")
		m.awaitTopic("t", func(t wire.MirrorTopic) bool { return t.Stranded == 1 })
	})
}
