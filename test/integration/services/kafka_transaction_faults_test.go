package server

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// idAwayFrom returns a transactional id whose coordinator is not on a node.
func idAwayFrom(k *rawKafka, node int) string {
	for i := range 100 {
		if id := fmt.Sprint("id-", i); nodeAt(k.coordinator(transactionKey, id)()) != node {
			return id
		}
	}
	k.t.Fatalf("n%d leads all coordinators", node)
	return ""
}

// KAFKA-17754: the client has given up on a connection and repeated its request on another. The first attempt arrives much later.
func TestDelayedKafkaRequestCannotTouchTheNextTransaction(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		_, k := startRawKafka(f)
		p := k.another().producer("a")
		var want []string
		for i, delayed := range []kmsg.Request{p.endRequest(4, true), p.endRequest(0, false), p.addRequest(3, 1), p.addOffsetsRequest(4, "g")} {
			k.want("add", p.add(3, 0), nil)
			abandoned := p.at(p.ownCoordinator()())
			p.rawKafka = k.another()
			k.want("the retry", p.commit(4), nil)

			k.want("the next transaction", p.add(3, 0), nil)
			k.want("produce", p.produce(11, 0, int32(i), fmt.Sprint(i)), nil)
			abandoned.wantClosedBy(delayed)
			if got := p.describe(); got.State != "Ongoing" || len(got.Topics) != 1 || !slices.Equal(got.Topics[0].Partitions, []int32{0}) {
				t.Errorf("after a delayed %s: %+v", kmsg.NameForKey(delayed.Key()), got)
			}
			k.want("offsets of the group", p.sendOffset(3, "g", 1), kerr.InvalidTxnState)
			commit := i%2 == 1
			if k.want("end", p.end(4, commit), nil); commit {
				want = append(want, fmt.Sprint(i))
			}
		}
		k.wantCommitted("t", 0, want...)

		// A zombie on a newer connection does not fence its successor's.
		successor := k.another().producer("a")
		k.want("add", successor.add(3, 0), nil)
		p.rawKafka = k.another()
		k.want("the zombie", p.commit(4), kerr.ProducerFenced)
		k.want("the successor", successor.commit(4), nil)
	})
}

// Flink commits with a new client, which knows only the id, the producer id and the epoch.
func TestKafkaTransactionSurvivesItsCoordinator(t *testing.T) {
	t.Parallel()
	for _, endVersion := range []int16{4, 5} {
		inVirtualTime(t, func(t *testing.T, f *fleet) {
			n, k := startRawKafka(f)
			p := k.producer(idAwayFrom(k, 0))
			for partition := range int32(3) {
				k.want("produce", p.produce(12, partition, 0, "a"), nil)
			}
			k.want("offset", p.sendOffset(5, "g", 7), nil)
			failed := nodeAt(p.ownCoordinator()())
			early := []*kafkaConn{k.connect(kafkaAddressOf(0)), k.connect(kafkaAddressOf(1)), k.connect(kafkaAddressOf(2))}
			n.crash(failed)
			n.settled(wire.Name(metadata.KafkaStream), wire.Name("t"))
			p.rawKafka = k.another()
			p.awaitState("Ongoing")

			// The new leader cannot know whether the client has repeated this request to its predecessor.
			early[nodeAt(p.ownCoordinator()())].wantClosedBy(p.endRequest(4, false))
			p.rawKafka = k.another()
			checkpointed := p
			k.want("commit", p.commit(endVersion), nil)
			k.want("the commit after a restore", checkpointed.commit(4), nil)
			for partition := range int32(3) {
				p.wantCommitted("t", partition, "a")
			}
			p.wantOffset("g", 7)

			next := p.another().producer(p.name)
			if next.id == p.id || next.epoch == 0 {
				t.Errorf("the first instance of a term is producer %d.%d, after %d.%d", next.id, next.epoch, p.id, p.epoch)
			}
			k.want("the replaced producer id", p.add(3, 0), kerr.ProducerFenced)
			k.want("the replaced producer id in Produce", p.produce(12, 0, 0, "x"), kerr.InvalidProducerEpoch)
		})
	}
}

// createTopicOn creates a topic of two partitions, whose only replicas are on one node.
func createTopicOn(k *rawKafka, name string, node int32) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{
		{Partition: 0, Replicas: []int32{node}}, {Partition: 1, Replicas: []int32{node}},
	}
	created := k.at(k.seed).call(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}})
	k.want("CreateTopics", created.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode, nil)
}

// The decision is final although a participant is down. Until that has its marker, each request gets a code that its clients retry.
func TestKafkaTransactionAwaitsAParticipant(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		createTopicOn(k, "alone", 2)
		p := k.producer(idAwayFrom(k, 2))
		p.topic = "alone"
		k.want("produce", p.produce(12, 0, 0, "a"), nil)
		n.halt(2)
		k.want("commit", p.commit(5), nil)

		p.topic = "t"
		began := time.Now()
		k.want("AddPartitionsToTxn", p.add(3, 0), kerr.ConcurrentTransactions)
		if held := time.Since(began); held < time.Second || held > 2*time.Second {
			t.Errorf("the request was held for %v", held)
		}
		k.want("AddOffsetsToTxn", p.addOffsets(4, "g"), kerr.ConcurrentTransactions)
		k.want("EndTxn", p.abort(5), kerr.ConcurrentTransactions)
		k.want("InitProducerId", p.with(-1, -1).init(5, time.Minute), kerr.ConcurrentTransactions)
		k.want("Produce", p.produce(12, 0, 0, "b"), kerr.NotEnoughReplicas)
		committed := k.at(k.coordinator(groupKey, "g")()).call(p.offsetRequest(5, "g", 1)).(*kmsg.TxnOffsetCommitResponse)
		k.want("TxnOffsetCommit", committed.Topics[0].Partitions[0].ErrorCode, kerr.CoordinatorNotAvailable)
		p.awaitState("PrepareCommit")

		n.restart(2)
		p.rawKafka = k.another()
		p.awaitState("CompleteCommit")
		p.wantCommitted("alone", 0, "a")
		k.want("the retry", p.produce(12, 0, 0, "b"), nil)
		k.want("commit", p.commit(5), nil)
		p.wantCommitted("t", 0, "b")
	})
}

// The partition has one replica, so it keeps working on a node that reaches no coordinator.
func TestKafkaProduceWithoutTheCoordinator(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		_, k := startRawKafka(f)
		createTopicOn(k, "alone", 2)
		p := k.producer(idAwayFrom(k, 2))
		p.topic = "alone"
		k.want("produce", p.produce(12, 0, 0, "a"), nil)

		f.cutLinks(true, 2, 0, 1)
		c, began := k.at(kafkaAddressOf(2)), time.Now()
		needsGrant, hasGrant := p.produceRequest(12, 1, 0, "c"), p.produceRequest(12, 0, 1, "b")
		c.send(needsGrant)
		c.send(hasGrant)
		for _, want := range []*kerr.Error{kerr.NotEnoughReplicas, nil} {
			resp, err := c.receive(hasGrant)
			if err != nil {
				t.Fatal(err)
			}
			k.want("produce", produceCode(resp.(*kmsg.ProduceResponse)), want)
		}
		if waited := time.Since(began); waited > 4*time.Second {
			t.Errorf("the connection was blocked for %v", waited)
		}

		f.cutLinks(false, 2, 0, 1)
		k.retry = append(k.retry, kerr.NotEnoughReplicas.Code)
		k.want("the retry", k.submit(needsGrant), nil)
		k.want("commit", p.commit(5), nil)
		k.wantCommitted("alone", 0, "a", "b")
		k.wantCommitted("alone", 1, "c")
	})
}

// Clients give up a transaction, or retry for a long time, if a topic that they have just created is unknown.
func TestKafkaTransactionOnNodeThatHasMissedTheTopic(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		leader := n.leader()
		k.seed = kafkaAddressOf(leader)
		p := k.producer(idAwayFrom(k, leader))
		p.topic = "new"
		lagging := nodeAt(p.ownCoordinator()())
		adding, committing := k.at(kafkaAddressOf(lagging)), k.connect(kafkaAddressOf(lagging))
		f.cutLinks(true, lagging, (lagging+1)%3, (lagging+2)%3)
		f.with(leader, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateTopic(ctx, metadata.KafkaStream, "new", client.TopicConfig{Partitions: 1})
			return err
		})
		if n.s[lagging].Catalog().KafkaTopic("new") != nil {
			t.Fatal("the node does not lag")
		}
		added := adding.call(p.addRequest(3, 0)).(*kmsg.AddPartitionsToTxnResponse)
		k.want("AddPartitionsToTxn", added.Topics[0].Partitions[0].ErrorCode, kerr.CoordinatorNotAvailable)
		committed := committing.call(p.offsetRequest(5, p.name, 1)).(*kmsg.TxnOffsetCommitResponse)
		k.want("TxnOffsetCommit", committed.Topics[0].Partitions[0].ErrorCode, kerr.CoordinatorNotAvailable)

		f.cutLinks(false, lagging, (lagging+1)%3, (lagging+2)%3)
		k.retry = append(k.retry, kerr.NotEnoughReplicas.Code, kerr.RequestTimedOut.Code)
		k.want("add", p.add(3, 0), nil)
		k.want("produce", p.produce(11, 0, 0, "a"), nil)
		p.rawKafka = k.another()
		k.want("commit", p.commit(4), nil)
		k.wantCommitted("new", 0, "a")
	})
}

func TestKafkaTransactionPermissions(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		_, root := startRawKafka(f)
		root.createTopic("hidden")
		user := func(name string, poll bool) *rawKafka {
			permissions := &wire.Permissions{Streams: []wire.StreamPermissions{ // stream 0, topic 0
				{Topics: []wire.TopicPermissions{{SendMessages: true, PollMessages: poll}}},
			}}
			f.with(0, func(ctx context.Context, c *client.Client) error {
				_, err := c.CreateUser(ctx, wire.CreateUser{Username: name, Password: "password", Status: wire.UserActive, Permissions: permissions})
				return err
			})
			k := root.another()
			k.login = "\x00" + name + "\x00password"
			return k
		}
		alice, bob := user("alice", true), user("bob", false)
		p := alice.producer("alice's")
		req := p.addRequest(3, 0)
		req.Topics = append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: "hidden", Partitions: []int32{0}})
		added := alice.at(p.ownCoordinator()()).call(req).(*kmsg.AddPartitionsToTxnResponse)
		root.want("the permitted topic", added.Topics[0].Partitions[0].ErrorCode, kerr.OperationNotAttempted)
		root.want("the forbidden topic", added.Topics[1].Partitions[0].ErrorCode, kerr.TopicAuthorizationFailed)
		root.want("produce", p.produce(12, 0, 0, "a"), nil)
		forbidden := rawProducer{alice, p.name, p.id, p.epoch, "hidden"}
		root.want("produce to a forbidden topic", alice.at(root.leader("hidden", 0)()).produce(forbidden.produceRequest(12, 0, 0, "x")),
			kerr.TopicAuthorizationFailed)
		root.want("offsets of a forbidden topic", forbidden.sendOffset(5, "g", 1), kerr.TopicAuthorizationFailed)

		foreign := root.producer("root's")
		foreign.topic = "hidden"
		root.want("offset", foreign.sendOffset(5, "private", 1), nil)
		root.want("commit", foreign.commit(5), nil)
		foreign.wantOffset("private", 1)
		root.want("a forbidden group", p.sendOffset(5, "private", 2), kerr.GroupAuthorizationFailed)

		thief := rawProducer{bob, p.name, p.id, p.epoch, "t"}
		foreign.rawKafka, foreign.topic = alice, "t"
		for api, code := range map[string]int16{
			"InitProducerId": thief.with(-1, -1).init(5, time.Minute), "AddPartitionsToTxn": thief.add(3, 0), "EndTxn": thief.abort(5),
			"AddOffsetsToTxn": thief.addOffsets(4, "g"), "Produce": thief.produce(12, 0, 1, "x"), "DescribeTransactions": thief.describe().ErrorCode,
			"TxnOffsetCommit": foreign.sendOffset(5, "g", 1),
		} {
			root.want(api+" with another user's id", code, kerr.TransactionalIDAuthorizationFailed)
		}
		root.want("DescribeProducers", describeProducers(bob, "t", 0).ErrorCode, kerr.TopicAuthorizationFailed)
		for k, want := range map[*rawKafka][]string{alice: {"alice's"}, bob: nil, root: {"alice's", "root's"}} {
			if got, _ := listTransactions(k, func(*kmsg.ListTransactionsRequest) {}); !slices.Equal(got, want) {
				t.Errorf("%q lists %q, want %q", k.login, got, want)
			}
		}

		manager := rawProducer{root, p.name, p.id, p.epoch, "hidden"}
		root.want("a manager", manager.produce(12, 0, 0, "b"), nil)
		if got := p.describe().Topics; len(got) != 1 || got[0].Topic != "t" {
			t.Errorf("alice sees the topics %+v", got)
		}
		root.want("commit", p.commit(5), nil)
		root.wantCommitted("t", 0, "a")

		f.with(0, func(ctx context.Context, c *client.Client) error { return c.DeleteUser(ctx, "alice") })
		root.want("the id of a deleted user", thief.with(-1, -1).init(5, time.Minute), nil)
	})
}

func TestKafkaProducerUsesUpItsEpochs(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.startStandalone(withKafka, func(c *Config) { c.Kafka.Address = kafkaAddressOf(1) })
		k := newRawKafka(f, 1)
		p := k.producer("a")
		for c := k.at(k.seed); p.epoch < math.MaxInt16-1; {
			resp := c.call(p.endRequest(5, false)).(*kmsg.EndTxnResponse)
			if p.epoch++; resp.ErrorCode != 0 || resp.ProducerID != p.id || resp.ProducerEpoch != p.epoch {
				t.Fatalf("got %+v, want the epoch %d", resp, p.epoch)
			}
		}
		last := p
		k.want("produce", p.produce(12, 0, 0, "a"), nil)
		if k.want("commit", p.commit(5), nil); p.id == last.id || p.epoch != 1 {
			t.Errorf("producer %d.%d follows %d.%d", p.id, p.epoch, last.id, last.epoch)
		}
		if k.want("the retry", last.commit(5), nil); last != p {
			t.Errorf("the retry gets %d.%d, and the first attempt got %d.%d", last.id, last.epoch, p.id, p.epoch)
		}
		k.want("produce", p.produce(12, 0, 0, "b"), nil)
		k.want("commit", p.commit(5), nil)
		k.wantCommitted("t", 0, "a", "b")
	})
}
