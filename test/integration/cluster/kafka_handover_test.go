package cluster

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// duringShutdown runs a test in which the leader of partition 0 of "t" shuts down gracefully. stop begins that, and returns at once. The
// links between the nodes are slower than the client's, so that it sees each step of the handover.
func duringShutdown(t *testing.T, run func(k *fleet.RawKafka, old int, stop func())) {
	t.Parallel()
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		old := fleet.NodeAt(k.Leader("t", 0)())
		for from := range n.S {
			for to := range n.S {
				f.Net.SlowDown(fleet.HostOf(from), fleet.HostOf(to), 15*time.Millisecond)
			}
		}
		var stopping sync.WaitGroup
		defer stopping.Wait()
		run(k, old, func() { stopping.Go(func() { n.Halt(old) }) })
	})
}

func fetchFirstPartition(c *fleet.KafkaConn, wait time.Duration) kmsg.FetchResponseTopicPartition {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MinBytes, req.MaxWaitMillis = 12, 1, int32(wait.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	return c.Call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

func TestHandoverRedirectsAConsumer(t *testing.T) {
	duringShutdown(t, func(k *fleet.RawKafka, old int, stop func()) {
		stop()
		var p kmsg.FetchResponseTopicPartition
		for p.ErrorCode == 0 {
			p = fetchFirstPartition(k.At(fleet.KafkaAddressOf(old)), 0)
		}
		if p.CurrentLeader.LeaderID < 0 {
			k.T.Fatalf("%v, without the new leader", kerr.ErrorForCode(p.ErrorCode))
		}
		k.Want("the new leader", fetchFirstPartition(k.At(fleet.KafkaAddressOf(int(p.CurrentLeader.LeaderID))), 0).ErrorCode, nil)
	})
}

func TestHandoverRedirectsAWaitingConsumer(t *testing.T) {
	duringShutdown(t, func(k *fleet.RawKafka, old int, stop func()) {
		time.AfterFunc(time.Second, stop)
		if p := fetchFirstPartition(k.At(fleet.KafkaAddressOf(old)), 10*time.Second); p.CurrentLeader.LeaderID < 0 {
			k.T.Errorf("%v, without the new leader", kerr.ErrorForCode(p.ErrorCode))
		}
	})
}

func TestHandoverKeepsALeaderInMetadata(t *testing.T) {
	duringShutdown(t, func(k *fleet.RawKafka, old int, stop func()) {
		k.Seed = fleet.KafkaAddressOf((old + 1) % 3)
		stop()
		for leader := int32(old); leader == int32(old); {
			p := k.Metadata("t").Topics[0].Partitions[0]
			k.Want("Metadata", p.ErrorCode, nil)
			leader = p.Leader
		}
	})
}

func TestHandoverRedirectsProducersBeforeItDisconnectsThem(t *testing.T) {
	duringShutdown(t, func(k *fleet.RawKafka, old int, stop func()) {
		req := &kmsg.ProduceRequest{Version: 10, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: fleet.OneRecordBatch(0, -1, -1, -1, "v")}}},
		}}
		c, redirected := k.At(fleet.KafkaAddressOf(old)), 0
		stop()
		k.Eventually("the node to stop although its client stays", func() bool {
			_, _ = c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)) // the read reports a closed connection
			resp, err := c.Receive(req)
			if err == nil && resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].CurrentLeader.LeaderID >= 0 {
				redirected++
			}
			return err != nil
		})
		if redirected < 15 {
			k.T.Errorf("the connection was closed after %d redirections", redirected)
		}
	})
}

// A librdkafka consumer that loses its last connection while it logs in at the new leader can deadlock.
func TestHandoverKeepsTheConnectionOfASilentLibrdkafka(t *testing.T) {
	duringShutdown(t, func(k *fleet.RawKafka, old int, stop func()) {
		c := k.At(fleet.KafkaAddressOf(old))
		c.Call(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "librdkafka", ClientSoftwareVersion: "2.16.0"})
		stop()
		var p kmsg.FetchResponseTopicPartition
		for p.ErrorCode == 0 {
			p = fetchFirstPartition(c, 0)
		}
		redirected := time.Now()
		time.Sleep(1900 * time.Millisecond)
		k.Seed = fleet.KafkaAddressOf(old)
		if got := k.Metadata("t").Topics[0].Partitions[0].Leader; got != p.CurrentLeader.LeaderID {
			k.T.Errorf("the stopping node names leader %d, want %d", got, p.CurrentLeader.LeaderID)
		}
		_, _ = c.Receive(new(kmsg.FetchRequest)) // returns when the connection is closed
		if took := time.Since(redirected); took > 3*time.Second {
			k.T.Errorf("the connection was closed after %v", took)
		}
	})
}

func TestHandoverDoesNotWaitForOtherSilentClients(t *testing.T) {
	duringShutdown(t, func(k *fleet.RawKafka, old int, stop func()) {
		c, began := k.At(fleet.KafkaAddressOf(old)), time.Now()
		c.Call(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "kgo", ClientSoftwareVersion: "1"})
		stop()
		_, _ = c.Receive(new(kmsg.FetchRequest)) // returns when the connection is closed
		if took := time.Since(began); took > time.Second {
			k.T.Errorf("the connection was closed after %v", took)
		}
	})
}
