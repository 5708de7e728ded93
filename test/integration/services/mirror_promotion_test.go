package services

import (
	"errors"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// rawSender returns a function that sends one batch of an idempotent producer, and expects an error code.
func rawSender(m fleet.ScriptedMirror) func(sequence int32, value string, want *kerr.Error) {
	return rawSenderAs(m.MirrorFixture, time.Now().UnixMicro())
}

func rawSenderAs(m *fleet.MirrorFixture, id int64) func(sequence int32, value string, want *kerr.Error) {
	k := &fleet.RawKafka{T: m.T, Dial: m.Dialer()}
	conn := k.Connect(fleet.KafkaAddressOf(1))
	return func(sequence int32, value string, want *kerr.Error) {
		m.T.Helper()
		k.Want(value, conn.Produce(&kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: fleet.OneRecordBatch(0, id, 0, sequence, value)}}},
		}}), want)
	}
}

func TestMirrorRemembersAProducerIDOfAWrongClock(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		setSkew := f.SkewClock(1, 2*fleet.ClockDay)
		m := fleet.StartMirrorTarget(f, 1)
		id, _, err := m.Producer(1).ProducerID(t.Context())
		m.Must(err)
		setSkew(0)
		source := sourcetest.Start(f.Listen(fleet.SourceMachine, 9092))
		t.Cleanup(source.Close)
		source.CreateTopic("t", 1)
		m.Create()
		m.AwaitSynced("t")
		send := rawSenderAs(m, id)
		send(0, "a", nil)
		m.Promote("t")
		send(0, "a", nil)
		m.WantRecords(1, "0:a")
	})
}

func TestMirrorForwarding(t *testing.T) {
	fleet.WithScriptedSource(t, "order and deduplication", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll(func(s *wire.MirrorSettings) { s.Forward = false })
		send := rawSender(m)
		send(0, "c", kerr.NotEnoughReplicas)
		m.Must(m.Admin.UpdateMirror(t.Context(), fleet.MirrorSettings()))
		m.AwaitSynced("t")
		send(1, "d", kerr.NotLeaderForPartition) // it must not overtake the refused batch
		send(0, "c", nil)
		send(2, "e", kerr.OutOfOrderSequenceNumber)
		send(1, "d", nil)
		send(1, "d", nil)
		m.Promote("t")
		send(1, "d", nil)
		send(2, "e", nil)
		m.WantRecords(1, "0:a", "1:b", "2:c", "3:d", "4:e")
	})
	fleet.WithScriptedSource(t, "the login may not write", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.SetACLs(sourcetest.TopicACL("t", "User:*", kmsg.ACLOperationWrite, kmsg.ACLPermissionTypeDeny))
		m.CopyAll()
		send := rawSender(m)
		send(0, "c", kerr.NotEnoughReplicas)
		if got := m.AwaitSynced("t").Partitions[0].Problem; !strings.Contains(got, "needs Write") {
			t.Errorf("the problem is %q", got)
		}
		m.Source.SetACLs()
		send(0, "c", nil)
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return t.Partitions[0].Problem == "" })
	})
	fleet.WithScriptedSource(t, "the source gives the offset to another record", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		open := m.Log.Begin(sourcetest.Record{Value: "c"}) // it keeps the next batch from being copied
		time.AfterFunc(time.Second, func() {
			m.Log.LoseTail(3)
			m.Append("other")
			open.Commit()
		})
		rawSender(m)(0, "lost", kerr.RequestTimedOut)
		m.WantRecords(1, "0:a", "1:b", "2:c", "3:other")
	})
}

func TestMirrorPromotion(t *testing.T) {
	denying := client.PromoteMirrorOptions{DenyWrites: true}
	readers := sourcetest.TopicACL("t", "User:*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow)
	unblocked := func(t wire.MirrorTopic) bool { return t.State == wire.MirrorMirroring && len(t.Blockers) == 0 }
	fleet.WithScriptedSource(t, "refusals", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		m.AwaitTopic("t", unblocked)
		refused := func(why string) {
			t.Helper()
			_, err := m.Admin.PromoteMirror(t.Context(), "m", denying)
			m.WantError(err, why)
			if state := m.Running[1].Catalog().KafkaTopic("t").Mirror.State; state != wire.MirrorMirroring || m.Source.DeniesWrites("t") {
				t.Fatalf("%s: the topic is %s, or the source denies writes", why, state)
			}
		}
		refused("has no ACL at the source")
		m.Source.SetACLs(readers)
		m.Source.SetMembers("g", 1, "t")
		refused(`group "g" has members`)
		m.Source.SetMembers("g", 0)
		open := m.Log.Begin(sourcetest.Record{Value: "c"})
		refused("has an open transaction")
		open.Abort()
		m.AwaitSynced("t")
		m.AwaitTopic("t", unblocked)
		interceptOnce(m, func(*kmsg.CreateACLsRequest) kmsg.Response {
			return &kmsg.CreateACLsResponse{Results: []kmsg.CreateACLsResponseResult{{ErrorCode: kerr.ClusterAuthorizationFailed.Code}}}
		})
		if _, err := m.Admin.PromoteMirror(t.Context(), "m", denying); !errors.Is(err, wire.ErrMirrorSource) {
			t.Errorf("a missing permission looks temporary: %v", err)
		}
		_, err := m.Admin.PromoteMirror(t.Context(), "m", denying)
		if m.Must(err); !m.Source.DeniesWrites("t") {
			t.Error("the source still takes writes")
		}
		m.WantRecords(1, "0:a", "1:b", m.Produce(m.Producer(1), "d"))
	})
	fleet.WithScriptedSource(t, "writes are denied afterwards", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.SetACLs(readers)
		m.CopyAll(func(s *wire.MirrorSettings) { s.ACLs = true })
		_, err := m.Admin.FailOverMirror(t.Context(), "m")
		m.Must(err)
		for range 2 { // the second call copies the ACLs
			_, err = m.Admin.PromoteMirror(t.Context(), "m", denying)
			if m.Must(err); !m.Source.DeniesWrites("t") {
				t.Error("the source still takes writes")
			}
		}
		m.WantRecords(1, "0:a", "1:b", m.Produce(m.Producer(1), "c"))
	})
	fleet.WithScriptedSource(t, "the leader fails", func(t *testing.T, m fleet.ScriptedMirror) {
		m.Source.SetACLs(readers)
		m.CopyAll()
		m.AwaitTopic("t", unblocked)
		m.Source.Intercept(func(req kmsg.Request) kmsg.Response {
			if req.Key() == kmsg.ListOffsets.Int16() && m.Source.DeniesWrites("t") {
				time.Sleep(5 * time.Second) // the latency of the last check
			}
			return nil
		})
		operator := m.Connect(1)
		go operator.PromoteMirror(t.Context(), "m", denying)
		m.Await("the deny ACL", func() bool { return m.Source.DeniesWrites("t") })
		m.Kill(1)
		_ = operator.Close()
		m.Restart(1)
		m.Await("the removal of the ACL", func() bool { return !m.Source.DeniesWrites("t") })
		m.AwaitTopic("t", unblocked)
	})
	fleet.WithScriptedSource(t, "a write at the last moment", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		m.AwaitTopic("t", unblocked)
		var written atomic.Bool
		node := m.Running[1]
		m.Source.Intercept(func(req kmsg.Request) kmsg.Response {
			promoting := node.Catalog().KafkaTopic("t").Mirror.State == wire.MirrorPromoting
			if promoting && req.Key() == kmsg.ListOffsets.Int16() && !written.Swap(true) {
				m.Append("c")
			}
			return nil
		})
		_, err := m.Admin.PromoteMirror(t.Context(), "m", client.PromoteMirrorOptions{})
		m.WantError(err, "written directly")
		m.WantRecords(1, "0:a", "1:b", "2:c")
	})
}

// The offsets that the recovery skips were never copied.
func TestRecordsThatARecoveryLacksAreStranded(t *testing.T) {
	fleet.WithScriptedSource(t, "a lost log", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		m.MustReply(m.Admin.FailOverMirror(t.Context(), "m"))
		m.Unobserved(func() { m.Must(m.Disks[1].RemoveAll(path.Join(fleet.DataDir, store.StreamsDir))) })
		m.MustReply(m.Connect(1).RecoverPartition(t.Context(), metadata.KafkaStream, "t", 0, client.RecoverOptions{Force: true}))
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return t.Stranded == 2 })
	})
}

func TestRecordsOfARecreatedTopicAreStranded(t *testing.T) {
	fleet.WithScriptedSource(t, "a forgotten producer", func(t *testing.T, m fleet.ScriptedMirror) {
		m.CopyAll()
		m.MustReply(m.Admin.FailOverMirror(t.Context(), "m"))
		m.Source.DeleteTopic("t")
		m.Source.CreateTopic("t", 1)
		m.Append("c")
		m.AwaitTopic("t", func(t wire.MirrorTopic) bool { return t.Stranded == 1 })
	})
}
