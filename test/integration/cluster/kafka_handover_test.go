package server

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// duringShutdown runs a test in which the leader of partition 0 of "t" shuts down gracefully. stop begins that, and returns at once. The
// links between the nodes are slower than the client's, so that it sees each step of the handover.
func duringShutdown(t *testing.T, run func(k *rawKafka, old int, stop func())) {
	t.Parallel()
	inVirtualTime(t, func(_ *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		old := nodeAt(k.leader("t", 0)())
		for from := range n.s {
			for to := range n.s {
				f.net.SlowDown(hostOf(from), hostOf(to), 15*time.Millisecond)
			}
		}
		var stopping sync.WaitGroup
		defer stopping.Wait()
		run(k, old, func() { stopping.Go(func() { n.halt(old) }) })
	})
}

func fetchFirstPartition(c *kafkaConn, wait time.Duration) kmsg.FetchResponseTopicPartition {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MinBytes, req.MaxWaitMillis = 12, 1, int32(wait.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	return c.call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

func TestHandoverRedirectsAConsumer(t *testing.T) {
	duringShutdown(t, func(k *rawKafka, old int, stop func()) {
		stop()
		var p kmsg.FetchResponseTopicPartition
		for p.ErrorCode == 0 {
			p = fetchFirstPartition(k.at(kafkaAddressOf(old)), 0)
		}
		if p.CurrentLeader.LeaderID < 0 {
			k.t.Fatalf("%v, without the new leader", kerr.ErrorForCode(p.ErrorCode))
		}
		k.want("the new leader", fetchFirstPartition(k.at(kafkaAddressOf(int(p.CurrentLeader.LeaderID))), 0).ErrorCode, nil)
	})
}

func TestHandoverRedirectsAWaitingConsumer(t *testing.T) {
	duringShutdown(t, func(k *rawKafka, old int, stop func()) {
		time.AfterFunc(time.Second, stop)
		if p := fetchFirstPartition(k.at(kafkaAddressOf(old)), 10*time.Second); p.CurrentLeader.LeaderID < 0 {
			k.t.Errorf("%v, without the new leader", kerr.ErrorForCode(p.ErrorCode))
		}
	})
}

func TestHandoverKeepsALeaderInMetadata(t *testing.T) {
	duringShutdown(t, func(k *rawKafka, old int, stop func()) {
		k.seed = kafkaAddressOf((old + 1) % 3)
		stop()
		for leader := int32(old); leader == int32(old); {
			p := k.metadata("t").Topics[0].Partitions[0]
			k.want("Metadata", p.ErrorCode, nil)
			leader = p.Leader
		}
	})
}

func TestHandoverRedirectsProducersBeforeItDisconnectsThem(t *testing.T) {
	duringShutdown(t, func(k *rawKafka, old int, stop func()) {
		req := &kmsg.ProduceRequest{Version: 10, Acks: -1, TimeoutMillis: 30000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: oneRecordBatch(0, -1, -1, -1, "v")}}},
		}}
		c, redirected := k.at(kafkaAddressOf(old)), 0
		stop()
		k.eventually("the node to stop although its client stays", func() bool {
			_, _ = c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)) // the read reports a closed connection
			resp, err := c.receive(req)
			if err == nil && resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].CurrentLeader.LeaderID >= 0 {
				redirected++
			}
			return err != nil
		})
		if redirected < 15 {
			k.t.Errorf("the connection was closed after %d redirections", redirected)
		}
	})
}

// A librdkafka consumer that loses its last connection while it logs in at the new leader can deadlock.
func TestHandoverKeepsTheConnectionOfASilentLibrdkafka(t *testing.T) {
	duringShutdown(t, func(k *rawKafka, old int, stop func()) {
		c := k.at(kafkaAddressOf(old))
		c.call(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "librdkafka", ClientSoftwareVersion: "2.16.0"})
		stop()
		var p kmsg.FetchResponseTopicPartition
		for p.ErrorCode == 0 {
			p = fetchFirstPartition(c, 0)
		}
		redirected := time.Now()
		time.Sleep(1900 * time.Millisecond)
		k.seed = kafkaAddressOf(old)
		if got := k.metadata("t").Topics[0].Partitions[0].Leader; got != p.CurrentLeader.LeaderID {
			k.t.Errorf("the stopping node names leader %d, want %d", got, p.CurrentLeader.LeaderID)
		}
		_, _ = c.receive(new(kmsg.FetchRequest)) // returns when the connection is closed
		if took := time.Since(redirected); took > 3*time.Second {
			k.t.Errorf("the connection was closed after %v", took)
		}
	})
}

func TestHandoverDoesNotWaitForOtherSilentClients(t *testing.T) {
	duringShutdown(t, func(k *rawKafka, old int, stop func()) {
		c, began := k.at(kafkaAddressOf(old)), time.Now()
		c.call(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "kgo", ClientSoftwareVersion: "1"})
		stop()
		_, _ = c.receive(new(kmsg.FetchRequest)) // returns when the connection is closed
		if took := time.Since(began); took > time.Second {
			k.t.Errorf("the connection was closed after %v", took)
		}
	})
}
