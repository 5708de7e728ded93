package server

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// wantJobs receives from the queue "q" of "t". A job has the form "offset:deliveries".
func wantJobs(m *groupMirror, c *client.Client, limit int, want string) []client.Delivery {
	m.t.Helper()
	jobs, err := c.Queue(metadata.KafkaStream, "t", "q").Receive(m.t.Context(), limit, 5*time.Second)
	var got []string
	for _, j := range jobs {
		got = append(got, fmt.Sprint(j.Offset, ":", j.Deliveries))
	}
	if m.must(err); fmt.Sprint(got) != want {
		m.t.Fatalf("got the jobs %v, want %s", got, want)
	}
	return jobs
}

func acknowledge(m *groupMirror, c *client.Client, acks ...wire.Acknowledgement) {
	m.t.Helper()
	m.must(c.Queue(metadata.KafkaStream, "t", "q").Acknowledge(m.t.Context(), acks...))
}

func TestQueueSurvivesAFailover(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m, ctx := startGroupMirror(f, 3), t.Context()
		m.source.createTopic("dead")
		old, config := f.connect(sourceMachine), client.QueueConfig{DeadLetterTopic: "dead", OrderByKey: true, LockDuration: time.Hour}
		m.must(old.CreateQueue(ctx, metadata.KafkaStream, "t", "q", config))
		jobs := wantJobs(m, old, 3, "[0:1 1:1 2:1]")
		acknowledge(m, old, jobs[0].Release(time.Second, nil), jobs[1].Accept())
		original, err := old.QueueStatus(ctx, metadata.KafkaStream, "t", "q")
		m.must(err)
		m.create()
		m.awaitSynced("t")
		m.awaitRound()
		wantBlocker(m, `queue "q" has workers or locked messages at the source`)
		m.must(m.admin.EnsureQueue(ctx, metadata.KafkaStream, "t", "q", config))
		m.wantError(m.admin.UpdateQueue(ctx, metadata.KafkaStream, "t", "q", client.QueueConfig{MaxDeliveries: 9}), "change them at the source")

		f.kill(sourceMachine)
		m.mustReply(m.admin.FailOverMirror(ctx, "m"))
		copied, err := m.admin.QueueStatus(ctx, metadata.KafkaStream, "t", "q")
		if m.must(err); !maps.Equal(copied.Configs, original.Configs) {
			t.Errorf("the copy has the configs %v, want %v", copied.Configs, original.Configs)
		}
		jobs = wantJobs(m, m.admin, 3, "[0:2 2:1]")
		acknowledge(m, m.admin, jobs[0].Reject(nil), jobs[1].Accept())
		f.await("the dead letter", func() bool {
			q, err := m.admin.QueueStatus(ctx, metadata.KafkaStream, "t", "q")
			return err == nil && q.Partitions[0].DeadLettered == 1
		})
	})
}

func TestQueueGoesBackAndMovesAgain(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m := startGroupMirror(f, 1)
		old := f.connect(sourceMachine)
		m.must(old.CreateQueue(t.Context(), metadata.KafkaStream, "t", "q", client.QueueConfig{}))
		m.create()
		m.awaitSynced("t")
		m.awaitRound()
		acknowledge(m, m.admin, wantJobs(m, m.admin, 1, "[0:1]")[0].Accept())
		jobs := wantJobs(m, old, 3, "[0:1 1:1 2:1]")
		acknowledge(m, old, jobs[0].Return(), jobs[1].Return(), jobs[2].Accept())
		wantBlocker(m, `queue "q" has committed at the source`)
		m.promote("t")
		wantJobs(m, m.admin, 3, "[1:1]")
	})
}

func TestMirrorHandsOverAShareGroup(t *testing.T) {
	withScriptedSource(t, "from Kafka", func(t *testing.T, s scriptedMirror) {
		s.source.SetGroupType("q", sourcetest.ShareProtocol, nil)
		s.source.SetMembers("q", 1, "t")
		s.source.Commit("q", "t", 0, 0)
		s.copyAll()
		worker := s.producer(1, kgo.ShareGroup("q"), kgo.ConsumeTopics("t"))
		poll := func() []*kgo.Record {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			return worker.PollFetches(ctx).Records()
		}
		if wantBlocker(newGroupMirror(s.mirrorFixture), `queue "q" has members at the source`); len(poll()) > 0 {
			t.Fatal("both clusters serve the group")
		}
		s.source.Commit("q", "t", 0, 1)
		s.source.SetMembers("q", 0)
		if got := poll(); len(got) != 1 || got[0].Offset != 1 {
			t.Fatalf("the moved worker got %v, want offset 1", got)
		}
	})
}

func TestQueueThatIsNotCopiedBlocksAPromotion(t *testing.T) {
	withScriptedSource(t, "each cause and its remedy", func(t *testing.T, s scriptedMirror) {
		m, ctx := copyGroup(s), t.Context()
		configure := func(name, value string) {
			s.source.SetGroupType("q", sourcetest.ShareProtocol, map[string]string{name: value})
		}
		m.must(m.admin.CreateQueue(ctx, metadata.KafkaStream, "t", "q", client.QueueConfig{}))
		configure(wire.QueueLockDuration, "1")
		s.source.Commit("q", "t", 0, 1)
		wantBlocker(m, "a queue that was created in this cluster has its name")
		m.must(m.admin.DeleteQueue(ctx, metadata.KafkaStream, "t", "q"))
		wantBlocker(m, `share.record.lock.duration.ms="1" is refused`)

		m.must(m.running[1].CreateTopic(ctx, "own", 1))
		configure(wire.QueueDeadLetterTopic, "own")
		wantBlocker(m, `its dead-letter topic "own" is not mirrored`)
		m.must(m.admin.UpdateQueue(ctx, metadata.KafkaStream, "t", "q", client.QueueConfig{DeadLetterTopic: "own"}))

		s.source.Intercept(func(req kmsg.Request) kmsg.Response {
			asked, ok := req.(*kmsg.DescribeConfigsRequest)
			if !ok || asked.Resources[0].ResourceName != "q" {
				return nil
			}
			denied := kmsg.DescribeConfigsResponseResource{ResourceName: "q", ErrorCode: kerr.GroupAuthorizationFailed.Code}
			return &kmsg.DescribeConfigsResponse{Version: asked.Version, Resources: []kmsg.DescribeConfigsResponseResource{denied}}
		})
		wantBlocker(m, "grant the profile's user DescribeConfigs")
		s.source.Intercept(nil)

		s.source.Commit("q", "t", 0, -1)
		wantBlocker(m, "Kafka has stored no start offset for t/0")
		s.source.Commit("q", "t", 0, 1)

		s.source.SetGroupType("g", sourcetest.ShareProtocol, nil)
		wantBlocker(m, "a consumer group in this cluster has its name")
		s.source.DeleteGroup("g")
		m.promote("t")
		wantJobs(m, m.admin, 2, "[1:1]")
	})
}

func TestCopiedQueueRefusesLocalChangesUntilItsPromotion(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m, ctx := startGroupMirror(f, 1), t.Context()
		m.must(f.connect(sourceMachine).CreateQueue(ctx, metadata.KafkaStream, "t", "q", client.QueueConfig{}))
		m.create()
		m.awaitSynced("t")
		m.awaitRound()
		m.must(m.running[1].CreateTopic(ctx, "own", 1))
		latest := wire.QueuePosition{To: wire.QueueToLatest}
		m.wantError(m.admin.ResetQueue(ctx, metadata.KafkaStream, "t", "q", latest), "reset it at the source")
		m.wantError(m.admin.EnsureQueue(ctx, metadata.KafkaStream, "own", "q", client.QueueConfig{}), `but not topic "own"`)
		m.promote("t")
		m.must(m.admin.ResetQueue(ctx, metadata.KafkaStream, "t", "q", latest))
		m.must(m.admin.EnsureQueue(ctx, metadata.KafkaStream, "own", "q", client.QueueConfig{}))
	})
}

func TestRevokedDeadLetterSenderBlocksAPromotion(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m, ctx := startGroupMirror(f, 1), t.Context()
		m.source.createTopic("dead")
		old, config := f.connect(sourceMachine), client.QueueConfig{DeadLetterTopic: "dead"}
		allowed := &wire.Permissions{Global: wire.GlobalPermissions{PollMessages: true, SendMessages: true}}
		_, err := old.CreateUser(ctx, wire.CreateUser{Username: "alice", Password: "password", Status: wire.UserActive, Permissions: allowed})
		m.must(err)
		alice, err := client.Connect(ctx, "iggy://alice:password@"+hostOf(sourceMachine)+":8090", client.WithDialer(f.dialer()))
		m.must(err)
		t.Cleanup(func() { _ = alice.Close() })
		m.must(alice.CreateQueue(ctx, metadata.KafkaStream, "t", "q", config))
		m.create()
		m.awaitSynced("t")
		m.awaitRound()
		allowed.Global.PollMessages = false
		m.must(old.UpdatePermissions(ctx, "alice", allowed))
		wantBlocker(m, "does not confirm that the queue may send to it")
		m.promote("dead")
		m.must(m.admin.UpdateQueue(ctx, metadata.KafkaStream, "t", "q", config))
		m.promote("t")
	})
}

func TestRunningShareConsumerGetsANewCopyAfterItsHandover(t *testing.T) {
	withScriptedSource(t, "from Kafka", func(t *testing.T, s scriptedMirror) {
		s.source.CreateTopic("u", 1)
		s.source.Partition("u", 0).Append(sourcetest.Record{Value: "a"}, sourcetest.Record{Value: "b"})
		s.source.SetGroupType("q", sourcetest.ShareProtocol, nil)
		s.source.Commit("q", "t", 0, 1)
		s.source.Commit("q", "u", 0, 0)
		s.create(func(s *wire.MirrorSettings) { s.Topics = "t" })
		s.awaitSynced("t")
		worker := s.producer(1, kgo.ShareGroup("q"), kgo.ConsumeTopics("t", "u"), kgo.MetadataMaxAge(5*time.Second))
		wantJobs := func(want string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
			defer cancel()
			var got []string
			for ctx.Err() == nil {
				worker.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, fmt.Sprint(r.Topic, r.Offset)) })
			}
			if fmt.Sprint(got) != want {
				t.Fatalf("got the jobs %v, want %s", got, want)
			}
		}
		wantJobs("[t1]")
		s.source.SetMembers("q", 1, "u")
		beginSecondStage(newGroupMirror(s.mirrorFixture))
		s.awaitSynced("u")
		s.source.Partition("t", 0).Append(sourcetest.Record{Value: "c"})
		wantJobs("[t2]")
		s.source.Commit("q", "u", 0, 1)
		s.source.SetMembers("q", 0)
		wantJobs("[u1]")
	})
}
