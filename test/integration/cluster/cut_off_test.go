package cluster

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func TestCutOffNodeSendsIggyClientsAway(t *testing.T) {
	t.Parallel()
	t.Run("cut links", func(t *testing.T) {
		testClientsAreSentAway(t, false, func(f *fleet.Fleet, on bool) { f.CutLinks(on, 1, 2, 3) })
	})
	t.Run("inbound firewall", func(t *testing.T) { testClientsAreSentAway(t, true, (*fleet.Fleet).BlockInbound) })
}

// callsWork says that the node still gets the answers to the requests that it forwards.
func testClientsAreSentAway(t *testing.T, callsWork bool, cut func(f *fleet.Fleet, on bool)) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		led := f.StartWithTopic(client.TopicConfig{Partitions: 3})
		idle, extended, late := f.LoginFrames011(1), f.LoginFrames011(1), f.LoginFrames011(1)
		extended.Do(&wire.Capabilities{})
		local, forwarded, consumer := f.LoginFrames011(1), f.LoginFrames011(1), f.LoginFrames011(1)
		leased := f.LoginFrames012(1)
		cut(f, true)
		defer cut(f, false)
		began := time.Now()

		// After an eviction the client would repeat these sends in a new session, which could store them twice.
		ended := make(chan fleet.FrameReply)
		writers := map[*fleet.FrameClient]uint32{local: led[1][0], forwarded: led[2][0], leased: led[1][0]}
		if callsWork {
			delete(writers, forwarded)
		}
		for c, partition := range writers {
			go func() {
				last, _ := c.Persist(c.SendRequest(partition))
				ended <- last
			}()
		}
		last := fleet.FrameReply{}
		for last.Ok() && time.Since(began) < time.Minute {
			time.Sleep(10 * time.Millisecond)
			last, _ = consumer.Persist(fleet.FramePoll(led[2][0], false))
		}
		if !last.Evicted {
			t.Errorf("the consumer got %v", last)
		}
		for range writers {
			if last := <-ended; !last.Closed {
				t.Errorf("a send of unknown outcome ended with %v", last)
			}
		}
		if last, inDoubt := late.Persist(late.SendRequest(led[2][0])); !last.Evicted || inDoubt {
			t.Errorf("a send after the cut ended with %v; in doubt: %v", last, inDoubt)
		}
		if last := persistLogin(f.DialFrames(1)); !last.Closed {
			t.Errorf("a login ended with %v", last)
		}
		for _, q := range []wire.Request{extended.SendRequest(led[2][0]), fleet.FramePoll(led[2][0], false), fleet.FramePoll(led[2][0], true)} {
			if reply := extended.Do(q); reply.Status != wire.ErrTransientNotAccepted {
				t.Errorf("%v of the Go client: %v", q.Code(), reply)
			}
		}
		if took := time.Since(began); took > fleet.StallBound {
			t.Errorf("that took %v", took)
		}
		for _, c := range []*fleet.FrameClient{idle, extended} {
			if reply := c.Do(&wire.Ping{}); !reply.Ok() {
				t.Errorf("ping on a connection that should stay: %v", reply)
			}
		}
	})
}

// persistLogin repeats a login on one connection until that closes, or for 30 s.
func persistLogin(c *fleet.FrameClient) (last fleet.FrameReply) {
	for end := time.Now().Add(30 * time.Second); !last.Closed && time.Now().Before(end); {
		c.Write(wire.AppendCommand(nil, wire.RequestHeader{Client: c.ID}, fleet.RootLogin011()))
		last = c.Read()
		time.Sleep(50 * time.Millisecond)
	}
	return last
}

func TestCutOffNodeNeverClaimsToBeTheOnlyBroker(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3}, fleet.WithKafka)
		f.CutLinks(true, 1, 2, 3)
		defer f.CutLinks(false, 1, 2, 3)
		brokers := 0
		for began := time.Now(); brokers >= 0 && time.Since(began) < fleet.StallBound; time.Sleep(50 * time.Millisecond) {
			if brokers = f.AskForBrokers(1); brokers == 1 {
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
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3}, fleet.WithKafka)
		c, stored := f.LoginFrames011(1), fleet.FramePoll(0, false)
		stored.Strategy, stored.Count = wire.FromOffset(0), 1
		c.Do(c.SendRequest(0))
		f.Stop(2)
		f.Stop(3)
		time.Sleep(5 * time.Second) // virtual
		if reply := c.Do(c.SendRequest(0)); reply.Status != wire.ErrTransientNotAccepted {
			t.Errorf("send: %v", reply)
		}
		if reply := c.Do(stored); !reply.Ok() {
			t.Errorf("poll: %v", reply)
		}
		if brokers := f.AskForBrokers(1); brokers != -1 {
			t.Errorf("a node that leads nothing lists %d brokers, want a closed connection", brokers)
		}
	})
}

// The node cannot tell rejected connections from stopped peers, so it is not cut off.
func TestNodeWithRejectedLinksSendsKafkaClientsAway(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartWithTopic(client.TopicConfig{Partitions: 3}, fleet.WithKafka)
		reject := func(on bool) {
			f.Net.Reject(fleet.HostOf(1), fleet.HostOf(2), on)
			f.Net.Reject(fleet.HostOf(1), fleet.HostOf(3), on)
		}
		time.Sleep(time.Minute) // virtual; the idle partitions fall asleep
		reject(true)
		time.Sleep(fleet.StallBound)
		if alone, others := f.AskForBrokers(1), f.AskForBrokers(2); alone != -1 || others != 2 {
			t.Errorf("n1 lists %d brokers and n2 %d, want a closed connection and 2", alone, others)
		}
		reject(false)
		f.Await("the node to answer again", func() bool { return f.AskForBrokers(1) == 3 })
	})
}

func TestNodeWithoutQuorumAnswersKafkaClientsWhileItLeads(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		single := wire.Options{}.Set("replication_factor", wire.Uint32Value(1))
		f.StartWithTopic(client.TopicConfig{Partitions: 3, Options: single}, fleet.WithKafka)
		f.Stop(2)
		f.Stop(3)
		time.Sleep(5 * time.Second) // virtual
		if brokers := f.AskForBrokers(1); brokers != 3 {
			t.Errorf("%d brokers", brokers)
		}
		// It may have missed the creation of a topic, so it must not deny that one exists.
		k := f.KafkaClient(1)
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

// After a section with status 58, Iggy's SDKs would fetch from this node for as long as it is cut off.
func TestFetchOnACutOffNodeIsRedirected(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const cutOff = 1
		n := fleet.StartNodes(f, nil)
		stream, topic := n.TopicOn(n.Login(0), 2)
		n.Move(stream, topic, 0, cutOff)
		n.Move(stream, topic, 1, 2) // the session has no link to that node, so this one is its proxy
		reader := fleet.NewFetcher(t, n.S[cutOff])
		link := reader.Login(n.S[cutOff], fleet.RootCredentials)
		n.Isolate(cutOff, true)
		defer n.Isolate(cutOff, false)
		time.Sleep(fleet.StallBound) // virtual
		link.Write(reader.FetchFrame(1, 0, 1))
		a, err := link.TryRead(fleet.StallBound)
		if err != nil {
			t.Fatalf("the fetch is not answered: %v", err)
		}
		if got := fleet.SectionsOf(a); got != "0!89 1!89" {
			t.Errorf("the fetch gets %s", got)
		}
	})
}

// Iggy's Node.js SDK repeats a send of unknown outcome on the same link until that closes.
func TestNodeWithRejectedLinksSendsIggyProducersAway(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		led := f.StartWithTopic(client.TopicConfig{Partitions: 3})
		c := f.LoginFrames012(1)
		reject := func(on bool) {
			f.Net.Reject(fleet.HostOf(1), fleet.HostOf(2), on)
			f.Net.Reject(fleet.HostOf(1), fleet.HostOf(3), on)
		}
		reject(true)
		defer reject(false)
		if last, _ := c.Persist(c.SendRequest(led[1][0])); !last.Closed {
			t.Errorf("a send of unknown outcome ended with %v", last)
		}
	})
}
