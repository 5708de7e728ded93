package access

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func topicDeletion(version int16, timeoutMillis int32) *kmsg.DeleteTopicsRequest {
	return &kmsg.DeleteTopicsRequest{Version: version, TimeoutMillis: timeoutMillis, TopicNames: []string{"s.t"}}
}

func TestMutationQuotaFollowsKIP599(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		n.Limit(fleet.OfTenant, quota.ControllerMutationRate, 1) // a burst of 10
		k := n.RawKafka("tenant")
		c, began, exceeded := k.Connect(k.Seed), time.Now(), kerr.ThrottlingQuotaExceeded
		created := c.Call(fleet.TopicCreation(6, 7, "a", "b", "c")).(*kmsg.CreateTopicsResponse)
		for i, want := range []*kerr.Error{nil, nil, exceeded} {
			k.Want(created.Topics[i].Topic, created.Topics[i].ErrorCode, want)
		}
		if millis := created.ThrottleMillis; millis < 3800 || millis > 4000 || f.Running[1].Catalog().KafkaTopic("c") != nil {
			t.Errorf("the refused topic exists, or the throttle time of %d ms is not the debt of 4 s", millis)
		}
		k.Want("DeleteTopics", c.Call(topicDeletion(5, 0)).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode, exceeded)
		grow := &kmsg.CreatePartitionsRequest{Version: 3, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 8}}}
		k.Want("CreatePartitions", c.Call(grow).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode, exceeded)
		grow.ValidateOnly = true
		if r := c.Call(grow).(*kmsg.CreatePartitionsResponse); r.Topics[0].ErrorCode != 0 || r.ThrottleMillis != 0 {
			t.Errorf("a validation is throttled: %+v", r)
		}
		if r := c.Call(fleet.TopicCreation(5, 1, "c")).(*kmsg.CreateTopicsResponse); r.Topics[0].ErrorCode != 0 || r.ThrottleMillis < 4800 {
			t.Errorf("an older version should pass, and be told the debt of 5 s: %+v", r)
		}
		fleet.WantTook(t, "requests in debt", began, 0)
		k.Want("after the wait", c.Call(topicDeletion(4, 30_000)).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode, nil)
		fleet.WantTook(t, "the next request of an older version", began, 5*time.Second)
	})
}

// leavingClients returns, for each protocol, a function that logs in at node 1. The function that it returns asks to delete the topic s/t,
// and gives up after half a second.
func leavingClients() map[string]func(n *fleet.Tenants) (attempt func()) {
	const patience = 500 * time.Millisecond
	clients := map[string]func(n *fleet.Tenants) func(){
		"Iggy": func(n *fleet.Tenants) func() {
			c := frames(n, "tenant")
			return func() {
				c.Start(&wire.DeleteTopic{Stream: wire.Name("s"), Topic: wire.Name("t")})
				time.Sleep(patience)
				n.Check(c.Conn.Close())
			}
		},
		"Kafka": func(n *fleet.Tenants) func() {
			k := n.RawKafka("tenant")
			c := k.Connect(k.Seed)
			c.Call(fleet.TopicCreation(4, 1)) // only a connection's later requests are throttled
			return func() {
				c.Send(topicDeletion(1, 30_000))
				time.Sleep(patience)
				n.Check(c.Close())
			}
		},
	}
	for _, major := range []int{1, 2} {
		clients[fmt.Sprint("HTTP ", major)] = func(n *fleet.Tenants) func() {
			token, err := n.Iggy("tenant").CreateToken(n.T.Context(), "token", 0)
			n.Check(err)
			transport := &http.Transport{
				DialContext: func(ctx context.Context, _, to string) (net.Conn, error) { return n.Dialer()(ctx, to) }, Protocols: new(http.Protocols),
			}
			transport.Protocols.SetHTTP1(major == 1)
			transport.Protocols.SetUnencryptedHTTP2(major == 2)
			n.T.Cleanup(transport.CloseIdleConnections)
			remove := func(path string) error {
				req, _ := http.NewRequest(http.MethodDelete, "http://"+fleet.HostOf(1)+":3000"+path, nil)
				req.Header.Set("Authorization", "Bearer "+token)
				resp, err := (&http.Client{Transport: transport, Timeout: patience}).Do(req)
				if err != nil {
					return err
				}
				return resp.Body.Close()
			}
			n.Check(remove("/streams/s/topics/t/purge")) // the connection gets its session
			return func() {
				if remove("/streams/s/topics/t") == nil {
					n.T.Error("the request did not wait")
				}
			}
		}
	}
	return clients
}

// incurDebt makes the tenant's next change wait 3 s for a quota.
func incurDebt(n *fleet.Tenants, key quota.Key) {
	c := frames(n, "tenant")
	create := &wire.CreateTopic{Stream: wire.Name("s"), Name: "debt", PartitionsCount: 1}
	n.Limit(fleet.OfTenant, key, map[quota.Key]float64{quota.ControllerMutationRate: 1.0 / 13, quota.RequestPercentage: 0.002}[key])
	if reply := c.Do(create); !reply.Ok() {
		n.T.Fatal(reply)
	}
}

// wantMessagesLater checks the topic s/t once every wait has ended.
func wantMessagesLater(n *fleet.Tenants, want uint64) {
	n.T.Helper()
	time.Sleep(15 * time.Second)
	if topic, err := n.Root.Topic(n.T.Context(), "s", "t"); err != nil || topic.MessagesCount != want {
		n.T.Errorf("want the topic with %d messages, got %+v, %v", want, topic, err)
	}
}

func TestThrottledChangeEndsWithItsClient(t *testing.T) {
	for name, login := range leavingClients() {
		for _, key := range []quota.Key{quota.ControllerMutationRate, quota.RequestPercentage} {
			t.Run(fmt.Sprint(name, "/", key), func(t *testing.T) {
				fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
					n := fleet.StartTenants(f)
					n.Limit(fleet.OfTenant, quota.ConsumerByteRate, tenantRate)
					attempt := login(n)
					incurDebt(n, key)
					attempt()
					wantMessagesLater(n, 0)
				})
			})
		}
	}
}

func TestChangeWithoutLeaderEndsWithItsClient(t *testing.T) {
	for name, login := range leavingClients() {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				for i := 1; i <= 3; i++ {
					f.Start(i, fleet.Founder(i, 3), fleet.WithAllProtocols)
				}
				f.AwaitReady()
				n := fleet.AddTenants(f)
				n.Check(fleet.ErrorOf(n.Root.EnsureTopic(t.Context(), "s", "t", client.TopicConfig{})))
				handOver := wire.TransferLeader{Kind: wire.TransferMetadata, Stream: wire.ID(0), Topic: wire.ID(0), Target: "n2"}
				n.Check(fleet.ErrorOf(n.Root.TransferLeader(t.Context(), handOver)))
				attempt := login(n)
				f.Block(1, 2, true)
				attempt()
				time.Sleep(50 * time.Millisecond) // the close arrives
				f.Block(1, 2, false)
				wantMessagesLater(n, 0)
			})
		})
	}
}

func TestThrottledChangeEndsWithItsTimeout(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		fill(n, 1)
		k, goClient := n.RawKafka("tenant"), n.Iggy("tenant")
		c := k.Connect(k.Seed)
		incurDebt(n, quota.ControllerMutationRate)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := goClient.DeleteTopic(ctx, "s", "t"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the Go client got %v", err)
		}
		c.Call(fleet.TopicCreation(4, 1))
		k.Want("DeleteTopics", c.Call(topicDeletion(1, 1000)).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode, kerr.RequestTimedOut)

		n.Limit(fleet.OfTenant, quota.RequestPercentage, 0.002)
		c.Call(&kmsg.MetadataRequest{Version: 12})
		trim := &kmsg.DeleteRecordsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "s.t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}},
		}}
		k.Want("DeleteRecords", c.Call(trim).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode, kerr.RequestTimedOut)
		wantMessagesLater(n, 1)
	})
}

func TestThrottledSendEndsWithItsClient(t *testing.T) {
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		n := fleet.StartTenants(f)
		n.Limit(fleet.OfTenant, quota.ProducerByteRate, 10_000)
		k, iggy := n.RawKafka("tenant"), frames(n, "tenant")
		produce := func(acks int16, size int) *kmsg.ProduceRequest {
			records := fleet.OneRecordBatch(0, -1, -1, -1, strings.Repeat("x", size))
			return &kmsg.ProduceRequest{Version: 11, Acks: acks, Topics: []kmsg.ProduceRequestTopic{
				{Topic: "s.t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
			}}
		}
		waiting, silent := k.Connect(k.Seed), k.Connect(k.Seed)
		waiting.Call(produce(-1, 50_000))
		waiting.Send(produce(-1, 1))
		iggy.Start(iggy.SendRequest(0))
		for range 3 { // such a producer never waits
			silent.Send(produce(0, 1))
		}
		time.Sleep(time.Second)
		n.Check(errors.Join(waiting.Close(), silent.Close(), iggy.Conn.Close()))
		wantMessagesLater(n, 1+3)
	})
}
