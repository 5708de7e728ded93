package server

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func TestShareSessionHoldsLocks(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startShareNode(f)
		f.produceJobs(0, "a", "b", "c")
		f.produceJobs(0, "d", "e")
		a, b := k.shareConsumer("a"), k.shareConsumer("b")
		a.fetch("SHARE_SESSION_NOT_FOUND", shareEpoch(1))
		a.fetch("INVALID_REQUEST", shareAcks(0, shareAccept))
		a.fetch("a:1 b:1 c:1", shareLimit(1, 0))
		a.fetch("INVALID_SHARE_SESSION_EPOCH", shareEpoch(7))
		n.rawKafka("tenant").shareConsumer("a").fetch("SHARE_SESSION_NOT_FOUND", shareEpoch(-1))
		b.fetch("d:1", shareLimit(1, 1))
		a.fetch("ack:INVALID_RECORD_STATE e:1", shareAcks(2, shareAccept, shareAccept))
		a.fetch("a:2 c:2", shareAcks(0, shareRelease, shareReject, shareRelease))

		successor := k.shareConsumer("a")
		successor.fetch("")
		n.check(a.Close())
		time.Sleep(time.Second)
		successor.fetch("", shareEpoch(-1), shareAcks(0, shareAccept))
		b.fetch("c:3 e:2")

		idle := k.shareConsumer("idle")
		idle.send(idle.request(shareWaiting))
		time.Sleep(time.Second)
		began := time.Now()
		n.check(b.Close())
		idle.wantResponse("c:4 d:2 e:3")
		wantTook(t, "the release after a disconnection", began, 0)
	})
}

func TestShareLocksExpireUnlessRenewed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		_, k := startShareNode(f, wire.QueueLockDuration+"=20000")
		f.produceJobs(0, "a", "b")
		a, b, began := k.shareConsumer("a"), k.shareConsumer("b"), time.Now()
		if millis := a.fetch("a:1 b:1").AcquisitionLockTimeoutMillis; millis != 20_000 {
			t.Errorf("the locks last %d ms", millis)
		}
		b.fetch("")
		time.Sleep(10 * time.Second)
		a.fetch("", shareAcks(0, shareRenew))
		b.fetch("b:2", shareWaiting)
		wantTook(t, "the expiry", began, 20*time.Second)
		a.fetch("ack:INVALID_RECORD_STATE", shareAcks(1, shareAccept))
		b.fetch("a:2", shareWaiting, shareAcks(1, shareAccept))
		wantTook(t, "the expiry after a renewal", began, 30*time.Second)
	})
}

func TestShareFetchRotatesAndIsolatesTheLastDelivery(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		_, k := startShareNode(f, wire.QueueMaxDeliveries+"=2")
		f.produceJobs(0, "a", "b")
		f.produceJobs(1, "x", "y", "z")
		c := k.shareConsumer("a")
		c.fetch("a:1", shareLimit(1, 1), func(r *kmsg.ShareFetchRequest) {
			r.Topics[0].Partitions = []kmsg.ShareFetchRequestTopicPartition{{Partition: 0}, {Partition: 1}}
		})
		c.fetch("x:1", shareLimit(1, 1))
		c.fetch("b:1", func(r *kmsg.ShareFetchRequest) { r.MaxBytes = 1 })
		c.fetch("y:1 z:1", shareAcks(0, shareRelease))
		f.produceJobs(1, "w")
		c.fetch("a:2")
		c.fetch("", func(r *kmsg.ShareFetchRequest) {
			r.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: c.topic, Partitions: []int32{1}}}
		})
	})
}

// franz-go has its next fetch in flight before the application acknowledges a record, and sends the acknowledgement only afterwards.
func TestShareConsumerOfOrderedQueueDoesNotStall(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, _ := startShareNode(f, wire.QueueOrderByKey+"=true")
		f.produceJobs(0, "a1", "a2", "b1", "a3", "b2")
		c := f.kafkaClient(1, kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for i, want := range []string{"a1b1", "a2b2", "a3"} {
			began, got := time.Now(), ""
			fetches := c.PollFetches(ctx)
			n.check(fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { got += string(r.Value) })
			if took := time.Since(began); got != want || i > 0 && took > 20*time.Millisecond {
				t.Errorf("got %s after %v, want %s", got, took, want)
			}
			time.Sleep(20 * time.Millisecond)
		}
	})
}

func TestShareFetchIsThrottledButAcknowledges(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startShareNode(f)
		f.produceJobs(0, strings.Repeat("a", 50_000))
		n.limit(ofTenant, quota.ConsumerByteRate, 5000)
		c := n.rawKafka("tenant").shareConsumer("a")
		if millis := c.fetch("aaaaa:1").ThrottleMillis; millis < 7000 {
			t.Errorf("a throttle time of %d ms", millis)
		}
		c.fetch("", shareAcks(0, shareRelease))
		k.shareConsumer("b").fetch("aaaaa:2")
	})
}

func shareHeartbeatOf(epoch int32) kmsg.Request {
	return &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "g", MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}}
}

func alterShareOffset(partition int32, offset int64) kmsg.Request {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: offset}}},
	}}
}

var (
	deleteShareGroup   = &kmsg.DeleteGroupsRequest{Groups: []string{"g"}}
	deleteShareOffsets = &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}}}
)

// wantShareGroup compares the listed type and state of "g", and the start offset and lag of each partition.
func wantShareGroup(k *rawKafka, want string) {
	k.t.Helper()
	got := ""
	for _, g := range wantErrors(k, "list", &kmsg.ListGroupsRequest{Version: 5}).(*kmsg.ListGroupsResponse).Groups {
		got += g.GroupType + " " + g.GroupState
	}
	req := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}
	for _, t := range wantErrors(k, "offsets", req).(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics {
		for _, p := range t.Partitions {
			got += fmt.Sprintf(" %d+%d", p.StartOffset, p.Lag)
		}
	}
	if got != want {
		k.t.Errorf("the group is %q, want %q", got, want)
	}
}

func TestShareGroupAcrossNodes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		for partition := range int32(3) {
			f.produceJobs(partition, "a", "b", "c")
			wantErrors(k, "reset", alterShareOffset(partition, int64(partition)))
		}
		wantErrors(k, "an unknown partition", alterShareOffset(3, 0), kerr.UnknownTopicOrPartition)
		wantErrors(k, "a negative offset", alterShareOffset(0, -1), kerr.OffsetOutOfRange)
		wantErrors(k, "join", shareHeartbeatOf(0))
		for _, req := range []kmsg.Request{alterShareOffset(0, 0), deleteShareOffsets, deleteShareGroup} {
			wantErrors(k, "with a member", req, kerr.NonEmptyGroup)
		}
		c := k.shareConsumer("m")
		c.fetch("a:1 b:1 c:1")
		c.fetch("", shareAcks(1, shareAccept))
		wantShareGroup(k, "share Stable 0+2 1+2 2+1")

		next := (k.metadata("t").Topics[0].Partitions[0].Leader + 1) % 3
		n.move(wire.Name(metadata.KafkaStream), wire.Name("t"), 0, int(next))
		resp := c.fetch("ack:NOT_LEADER_FOR_PARTITION NOT_LEADER_FOR_PARTITION", shareAcks(0, shareAccept))
		if resp.Topics[0].Partitions[0].CurrentLeader.LeaderID != next || len(resp.NodeEndpoints) != 1 {
			t.Errorf("the response does not name node %d: %+v", next, resp)
		}
		k.shareConsumer("m").fetch("a:1 c:1")

		wantErrors(k, "leave", shareHeartbeatOf(-1))
		wantErrors(k, "deleting the offsets", deleteShareOffsets)
		wantShareGroup(k, "share Empty")
		wantErrors(k, "deleting the group", deleteShareGroup)
		wantShareGroup(k, "")
		wantErrors(k, "deleting it again", deleteShareGroup, kerr.GroupIDNotFound)
	})
}

func TestShareGroupIsAQueue(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startTenants(f, withKafka)
		k := newRawKafka(f, 1)
		f.produceJobs(0, "a", "b")
		q := n.root.Queue(metadata.KafkaStream, "t", "g")
		received, err := q.Receive(t.Context(), 1, time.Second)
		n.check(err)
		if listed := k.at(k.seed).call(&kmsg.ListGroupsRequest{Version: 5}).(*kmsg.ListGroupsResponse); len(listed.Groups) != 1 {
			t.Errorf("before the first FindCoordinator: %+v", listed)
		}
		k.want("a consumer's join", heartbeatAt(k, "g", "t", 0), kerr.GroupIDNotFound)
		c := k.shareConsumer("m")
		c.fetch("b:1")
		n.check(q.Acknowledge(t.Context(), received[0].Release(time.Second, nil)))
		c.fetch("a:2", shareWaiting, shareAcks(1, shareAccept))
		wantShareGroup(k, "share Empty 0+1 0+0 0+0")

		n.check(n.root.PurgeTopic(t.Context(), metadata.KafkaStream, "t"))
		c.fetch("ack:UNKNOWN_TOPIC_ID UNKNOWN_TOPIC_ID", shareAcks(0, shareAccept))
		wantErrors(k, "DeleteGroups", deleteShareGroup)
		if queues, err := n.root.AllQueues(t.Context()); err != nil || len(queues) > 0 {
			t.Errorf("queues %v, error %v", queues, err)
		}
	})
}

func TestShareGroupPermissions(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, root := startShareNode(f)
		f.produceJobs(0, "a")
		user := func(name string, global wire.GlobalPermissions) *rawKafka {
			_, err := n.root.CreateUser(t.Context(), wire.CreateUser{
				Username: name, Password: name, Status: wire.UserActive, Permissions: &wire.Permissions{Global: global},
			})
			n.check(err)
			return n.rawKafka(name)
		}
		worker, outsider := user("worker", wire.GlobalPermissions{PollMessages: true}), user("outsider", wire.GlobalPermissions{})
		wantErrors(worker, "a join of a group that another user has configured", shareHeartbeatOf(0))
		worker.shareConsumer("m").fetch("a:1")
		wantErrors(outsider, "removing a member", shareHeartbeatOf(-1), kerr.GroupAuthorizationFailed)
		wantErrors(outsider, "describing", &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{"g"}}, kerr.GroupAuthorizationFailed)
		c := root.shareConsumer("x")
		c.kafkaConn = outsider.at(outsider.seed)
		c.fetch("TOPIC_AUTHORIZATION_FAILED")
		wantErrors(worker, "leave", shareHeartbeatOf(-1))
		for _, req := range []kmsg.Request{alterShareOffset(0, 1), deleteShareOffsets, deleteShareGroup, alterGroupConfigs(wire.QueueStart)} {
			wantErrors(worker, kmsg.NameForKey(req.Key()), req, kerr.GroupAuthorizationFailed)
		}
		wantShareGroup(worker, "share Empty 0+1 0+0 0+0")
	})
}

func TestShareGroupConfigs(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		_, k := startShareNode(f, wire.QueueMaxDeliveries+"=3")
		const group = kmsg.ConfigResourceTypeGroupConfig
		wantSet := func(want string) {
			t.Helper()
			req := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
				{ResourceType: group, ResourceName: "g"},
			}}
			got := ""
			for _, c := range wantErrors(k, "describing", req).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
				if c.Source == kmsg.ConfigSourceGroupConfig {
					got += c.Name + "=" + *c.Value
				}
			}
			if got != want {
				t.Errorf("the group sets %q, want %q", got, want)
			}
		}
		wantErrors(k, "deleting a config", alterGroupConfigs(wire.QueueStart))
		for _, validateOnly := range []bool{false, true} {
			for _, config := range []string{"share.isolation.level=read_uncommitted", "nope=1", wire.QueueLockDuration + "=soon"} {
				req := alterGroupConfigs(wire.QueueMaxDeliveries, config)
				req.ValidateOnly = validateOnly
				wantErrors(k, config, req, kerr.InvalidConfig)
			}
		}
		valid := alterGroupConfigs(wire.QueueMaxDeliveries + "=9")
		valid.ValidateOnly = true
		wantErrors(k, "validating", valid)
		wantSet("share.delivery.count.limit=3")
		wantErrors(k, "replacing all", &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: group, ResourceName: "g", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: wire.QueueBackoff, Value: new("5")}},
		}}})
		wantSet("whippet.backoff.ms=5")
		list := &kmsg.ListConfigResourcesRequest{Version: 1, ResourceTypes: []int8{int8(group)}}
		if got := wantErrors(k, "listing", list).(*kmsg.ListConfigResourcesResponse).ConfigResources; len(got) != 1 || got[0].Name != "g" {
			t.Errorf("listed %v", got)
		}
	})
}

func TestShareFetchReadsEveryKindOfBatch(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startShareNode(f)
		_, err := n.root.Send(t.Context(), metadata.KafkaStream, "t", wire.PartitionID(0),
			client.Message{Payload: []byte("a")}, client.Message{Payload: []byte("b")}, client.Message{Payload: []byte("c")})
		n.check(err)
		p := k.producer("p")
		k.want("transactions", cmp.Or(p.produce(12, 0, 0, "lost"), p.abort(5), p.produce(12, 0, 0, "kept")), nil)
		c := k.shareConsumer("m")
		c.fetch("a:1 b:1 c:1")
		c.fetch("a:2 c:2", shareAcks(0, shareRelease, shareAccept, shareRelease))
		k.want("commit", p.commit(5), nil)
		k.shareConsumer("other").fetch("kept:1", shareWaiting)
	})
}

func TestWaitingShareFetchSeesChanges(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startShareNode(f)
		closed, denied, gone := k.shareConsumer("closed"), n.rawKafka("tenant").shareConsumer("denied"), k.shareConsumer("gone")
		for _, c := range []*shareConsumer{closed, denied, gone} {
			c.send(c.request(shareWaiting))
		}
		time.Sleep(time.Second)
		wantErrors(k, "a close over another connection",
			&kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: new("g"), MemberID: &closed.member, ShareSessionEpoch: -1})
		n.check(cmp.Or(gone.Close(), n.root.UpdatePermissions(t.Context(), "tenant", new(wire.Permissions))))
		f.produceJobs(0, "a")
		closed.wantResponse("")
		denied.wantResponse("TOPIC_AUTHORIZATION_FAILED")
		k.shareConsumer("m").fetch("a:1")
	})
}
