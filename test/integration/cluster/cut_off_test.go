package server

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func TestCutOffNodeSendsIggyClientsAway(t *testing.T) {
	t.Parallel()
	t.Run("cut links", func(t *testing.T) {
		testClientsAreSentAway(t, false, func(f *fleet, on bool) { f.cutLinks(on, 1, 2, 3) })
	})
	t.Run("inbound firewall", func(t *testing.T) { testClientsAreSentAway(t, true, (*fleet).blockInbound) })
}

// callsWork says that the node still gets the answers to the requests that it forwards.
func testClientsAreSentAway(t *testing.T, callsWork bool, cut func(f *fleet, on bool)) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		led := f.startWithTopic(client.TopicConfig{Partitions: 3})
		idle, extended, late := f.loginFrames011(1), f.loginFrames011(1), f.loginFrames011(1)
		extended.do(&wire.Capabilities{})
		local, forwarded, consumer := f.loginFrames011(1), f.loginFrames011(1), f.loginFrames011(1)
		leased := f.loginFrames012(1)
		cut(f, true)
		defer cut(f, false)
		began := time.Now()

		// After an eviction the client would repeat these sends in a new session, which could store them twice.
		ended := make(chan frameReply)
		writers := map[*frameClient]uint32{local: led[1][0], forwarded: led[2][0], leased: led[1][0]}
		if callsWork {
			delete(writers, forwarded)
		}
		for c, partition := range writers {
			go func() {
				last, _ := c.persist(c.sendRequest(partition))
				ended <- last
			}()
		}
		last := frameReply{}
		for last.ok() && time.Since(began) < time.Minute {
			time.Sleep(10 * time.Millisecond)
			last, _ = consumer.persist(framePoll(led[2][0], false))
		}
		if !last.evicted {
			t.Errorf("the consumer got %v", last)
		}
		for range writers {
			if last := <-ended; !last.closed {
				t.Errorf("a send of unknown outcome ended with %v", last)
			}
		}
		if last, inDoubt := late.persist(late.sendRequest(led[2][0])); !last.evicted || inDoubt {
			t.Errorf("a send after the cut ended with %v; in doubt: %v", last, inDoubt)
		}
		if last := persistLogin(f.dialFrames(1)); !last.closed {
			t.Errorf("a login ended with %v", last)
		}
		for _, q := range []wire.Request{extended.sendRequest(led[2][0]), framePoll(led[2][0], false), framePoll(led[2][0], true)} {
			if reply := extended.do(q); reply.status != wire.ErrTransientNotAccepted {
				t.Errorf("%v of the Go client: %v", q.Code(), reply)
			}
		}
		if took := time.Since(began); took > stallBound {
			t.Errorf("that took %v", took)
		}
		for _, c := range []*frameClient{idle, extended} {
			if reply := c.do(&wire.Ping{}); !reply.ok() {
				t.Errorf("ping on a connection that should stay: %v", reply)
			}
		}
	})
}

// persistLogin repeats a login on one connection until that closes, or for 30 s.
func persistLogin(c *frameClient) (last frameReply) {
	for end := time.Now().Add(30 * time.Second); !last.closed && time.Now().Before(end); {
		c.write(wire.AppendCommand(nil, wire.RequestHeader{Client: c.id}, rootLogin011()))
		last = c.read()
		time.Sleep(50 * time.Millisecond)
	}
	return last
}

func TestCutOffNodeNeverClaimsToBeTheOnlyBroker(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.startWithTopic(client.TopicConfig{Partitions: 3}, withKafka)
		f.cutLinks(true, 1, 2, 3)
		defer f.cutLinks(false, 1, 2, 3)
		brokers := 0
		for began := time.Now(); brokers >= 0 && time.Since(began) < stallBound; time.Sleep(50 * time.Millisecond) {
			if brokers = f.askForBrokers(1); brokers == 1 {
				t.Fatalf("one broker, %v after the cut", time.Since(began))
			}
		}
		if brokers >= 0 {
			t.Error("the node still answers Metadata requests")
		}
	})
}

// Only Kafka's discovery requests close their connections.
func TestConnectionsStayWithoutAnyQuorum(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.startWithTopic(client.TopicConfig{Partitions: 3}, withKafka)
		c, stored := f.loginFrames011(1), framePoll(0, false)
		stored.Strategy, stored.Count = wire.FromOffset(0), 1
		c.do(c.sendRequest(0))
		f.stop(2)
		f.stop(3)
		time.Sleep(5 * time.Second) // virtual
		if reply := c.do(c.sendRequest(0)); reply.status != wire.ErrTransientNotAccepted {
			t.Errorf("send: %v", reply)
		}
		if reply := c.do(stored); !reply.ok() {
			t.Errorf("poll: %v", reply)
		}
		if brokers := f.askForBrokers(1); brokers != -1 {
			t.Errorf("a node that leads nothing lists %d brokers, want a closed connection", brokers)
		}
	})
}

// The node cannot tell rejected connections from stopped peers, so it is not cut off.
func TestNodeWithRejectedLinksSendsKafkaClientsAway(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.startWithTopic(client.TopicConfig{Partitions: 3}, withKafka)
		reject := func(on bool) {
			f.net.Reject(hostOf(1), hostOf(2), on)
			f.net.Reject(hostOf(1), hostOf(3), on)
		}
		time.Sleep(time.Minute) // virtual; the idle partitions fall asleep
		reject(true)
		time.Sleep(stallBound)
		if alone, others := f.askForBrokers(1), f.askForBrokers(2); alone != -1 || others != 2 {
			t.Errorf("n1 lists %d brokers and n2 %d, want a closed connection and 2", alone, others)
		}
		reject(false)
		f.await("the node to answer again", func() bool { return f.askForBrokers(1) == 3 })
	})
}

func TestNodeWithoutQuorumAnswersKafkaClientsWhileItLeads(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		single := wire.Options{}.Set("replication_factor", wire.Uint32Value(1))
		f.startWithTopic(client.TopicConfig{Partitions: 3, Options: single}, withKafka)
		f.stop(2)
		f.stop(3)
		time.Sleep(5 * time.Second) // virtual
		if brokers := f.askForBrokers(1); brokers != 3 {
			t.Errorf("%d brokers", brokers)
		}
		// It may have missed the creation of a topic, so it must not deny that one exists.
		k := f.kafkaClient(1)
		defer k.Close()
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("missed")}, {TopicID: [16]byte{1}}}}
		resp, err := req.RequestWith(t.Context(), k.SeedBrokers()[0])
		if err != nil || len(resp.Topics) != 2 {
			t.Fatalf("got %+v, %v", resp, err)
		}
		for _, got := range resp.Topics {
			if got.ErrorCode != kerr.LeaderNotAvailable.Code {
				t.Errorf("Metadata: %v", kerr.ErrorForCode(got.ErrorCode))
			}
		}
	})
}
