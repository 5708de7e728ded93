package services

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
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// idAwayFrom returns a transactional id whose coordinator is not on a node.
func idAwayFrom(k *fleet.RawKafka, node int) string {
	for i := range 100 {
		if id := fmt.Sprint("id-", i); fleet.NodeAt(k.Coordinator(fleet.TransactionKey, id)()) != node {
			return id
		}
	}
	k.T.Fatalf("n%d leads all coordinators", node)
	return ""
}

// KAFKA-17754: the client has given up on a connection and repeated its request on another. The first attempt arrives much later.
func TestDelayedKafkaRequestCannotTouchTheNextTransaction(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		_, k := fleet.StartRawKafka(f)
		p := k.Another().Producer("a")
		var want []string
		for i, delayed := range []kmsg.Request{p.EndRequest(4, true), p.EndRequest(0, false), p.AddRequest(3, 1), p.AddOffsetsRequest(4, "g")} {
			k.Want("add", p.Add(3, 0), nil)
			abandoned := p.At(p.OwnCoordinator()())
			p.RawKafka = k.Another()
			k.Want("the retry", p.Commit(4), nil)

			k.Want("the next transaction", p.Add(3, 0), nil)
			k.Want("produce", p.Produce(11, 0, int32(i), fmt.Sprint(i)), nil)
			abandoned.WantClosedBy(delayed)
			if got := p.Describe(); got.State != "Ongoing" || len(got.Topics) != 1 || !slices.Equal(got.Topics[0].Partitions, []int32{0}) {
				t.Errorf("after a delayed %s: %+v", kmsg.NameForKey(delayed.Key()), got)
			}
			k.Want("offsets of the group", p.SendOffset(3, "g", 1), kerr.InvalidTxnState)
			commit := i%2 == 1
			if k.Want("end", p.End(4, commit), nil); commit {
				want = append(want, fmt.Sprint(i))
			}
		}
		k.WantCommitted("t", 0, want...)

		// A zombie on a newer connection does not fence its successor's.
		successor := k.Another().Producer("a")
		k.Want("add", successor.Add(3, 0), nil)
		p.RawKafka = k.Another()
		k.Want("the zombie", p.Commit(4), kerr.ProducerFenced)
		k.Want("the successor", successor.Commit(4), nil)
	})
}

// Flink commits with a new client, which knows only the id, the producer id and the epoch.
func TestKafkaTransactionSurvivesItsCoordinator(t *testing.T) {
	t.Parallel()
	for _, endVersion := range []int16{4, 5} {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			n, k := fleet.StartRawKafka(f)
			p := k.Producer(idAwayFrom(k, 0))
			for partition := range int32(3) {
				k.Want("produce", p.Produce(12, partition, 0, "a"), nil)
			}
			k.Want("offset", p.SendOffset(5, "g", 7), nil)
			failed := fleet.NodeAt(p.OwnCoordinator()())
			early := []*fleet.KafkaConn{k.Connect(fleet.KafkaAddressOf(0)), k.Connect(fleet.KafkaAddressOf(1)), k.Connect(fleet.KafkaAddressOf(2))}
			n.Crash(failed)
			n.Settled(wire.Name(metadata.KafkaStream), wire.Name("t"))
			p.RawKafka = k.Another()
			p.AwaitState("Ongoing")

			// The new leader cannot know whether the client has repeated this request to its predecessor.
			early[fleet.NodeAt(p.OwnCoordinator()())].WantClosedBy(p.EndRequest(4, false))
			p.RawKafka = k.Another()
			checkpointed := p
			k.Want("commit", p.Commit(endVersion), nil)
			k.Want("the commit after a restore", checkpointed.Commit(4), nil)
			for partition := range int32(3) {
				p.WantCommitted("t", partition, "a")
			}
			p.WantOffset("g", 7)

			next := p.Another().Producer(p.Name)
			if next.ID == p.ID || next.Epoch == 0 {
				t.Errorf("the first instance of a term is producer %d.%d, after %d.%d", next.ID, next.Epoch, p.ID, p.Epoch)
			}
			k.Want("the replaced producer id", p.Add(3, 0), kerr.ProducerFenced)
			k.Want("the replaced producer id in Produce", p.Produce(12, 0, 0, "x"), kerr.InvalidProducerEpoch)
		})
	}
}

// createTopicOn creates a topic of two partitions, whose only replicas are on one node.
func createTopicOn(k *fleet.RawKafka, name string, node int32) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{
		{Partition: 0, Replicas: []int32{node}}, {Partition: 1, Replicas: []int32{node}},
	}
	created := k.At(k.Seed).Call(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}})
	k.Want("CreateTopics", created.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode, nil)
}

// The decision is final although a participant is down. Until that has its marker, each request gets a code that its clients retry.
func TestKafkaTransactionAwaitsAParticipant(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		createTopicOn(k, "alone", 2)
		p := k.Producer(idAwayFrom(k, 2))
		p.Topic = "alone"
		k.Want("produce", p.Produce(12, 0, 0, "a"), nil)
		n.Halt(2)
		k.Want("commit", p.Commit(5), nil)

		p.Topic = "t"
		began := time.Now()
		k.Want("AddPartitionsToTxn", p.Add(3, 0), kerr.ConcurrentTransactions)
		if held := time.Since(began); held < time.Second || held > 2*time.Second {
			t.Errorf("the request was held for %v", held)
		}
		k.Want("AddOffsetsToTxn", p.AddOffsets(4, "g"), kerr.ConcurrentTransactions)
		k.Want("EndTxn", p.Abort(5), kerr.ConcurrentTransactions)
		k.Want("InitProducerId", p.With(-1, -1).Init(5, time.Minute), kerr.ConcurrentTransactions)
		k.Want("Produce", p.Produce(12, 0, 0, "b"), kerr.NotEnoughReplicas)
		committed := k.At(k.Coordinator(fleet.GroupKey, "g")()).Call(p.OffsetRequest(5, "g", 1)).(*kmsg.TxnOffsetCommitResponse)
		k.Want("TxnOffsetCommit", committed.Topics[0].Partitions[0].ErrorCode, kerr.CoordinatorNotAvailable)
		p.AwaitState("PrepareCommit")

		n.Restart(2)
		p.RawKafka = k.Another()
		p.AwaitState("CompleteCommit")
		p.WantCommitted("alone", 0, "a")
		k.Want("the retry", p.Produce(12, 0, 0, "b"), nil)
		k.Want("commit", p.Commit(5), nil)
		p.WantCommitted("t", 0, "b")
	})
}

// The partition has one replica, so it keeps working on a node that reaches no coordinator.
func TestKafkaProduceWithoutTheCoordinator(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		_, k := fleet.StartRawKafka(f)
		createTopicOn(k, "alone", 2)
		p := k.Producer(idAwayFrom(k, 2))
		p.Topic = "alone"
		k.Want("produce", p.Produce(12, 0, 0, "a"), nil)

		f.CutLinks(true, 2, 0, 1)
		c, began := k.At(fleet.KafkaAddressOf(2)), time.Now()
		needsGrant, hasGrant := p.ProduceRequest(12, 1, 0, "c"), p.ProduceRequest(12, 0, 1, "b")
		c.Send(needsGrant)
		c.Send(hasGrant)
		for _, want := range []*kerr.Error{kerr.NotEnoughReplicas, nil} {
			resp, err := c.Receive(hasGrant)
			if err != nil {
				t.Fatal(err)
			}
			k.Want("produce", fleet.ProduceCode(resp.(*kmsg.ProduceResponse)), want)
		}
		if waited := time.Since(began); waited > 4*time.Second {
			t.Errorf("the connection was blocked for %v", waited)
		}

		f.CutLinks(false, 2, 0, 1)
		k.Retry = append(k.Retry, kerr.NotEnoughReplicas.Code)
		k.Want("the retry", k.Submit(needsGrant), nil)
		k.Want("commit", p.Commit(5), nil)
		k.WantCommitted("alone", 0, "a", "b")
		k.WantCommitted("alone", 1, "c")
	})
}

// Clients give up a transaction, or retry for a long time, if a topic that they have just created is unknown.
func TestKafkaTransactionOnNodeThatHasMissedTheTopic(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		leader := n.Leader()
		k.Seed = fleet.KafkaAddressOf(leader)
		p := k.Producer(idAwayFrom(k, leader))
		p.Topic = "new"
		lagging := fleet.NodeAt(p.OwnCoordinator()())
		adding, committing := k.At(fleet.KafkaAddressOf(lagging)), k.Connect(fleet.KafkaAddressOf(lagging))
		f.CutLinks(true, lagging, (lagging+1)%3, (lagging+2)%3)
		f.With(leader, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateTopic(ctx, metadata.KafkaStream, "new", client.TopicConfig{Partitions: 1})
			return err
		})
		if n.S[lagging].Catalog().KafkaTopic("new") != nil {
			t.Fatal("the node does not lag")
		}
		added := adding.Call(p.AddRequest(3, 0)).(*kmsg.AddPartitionsToTxnResponse)
		k.Want("AddPartitionsToTxn", added.Topics[0].Partitions[0].ErrorCode, kerr.CoordinatorNotAvailable)
		committed := committing.Call(p.OffsetRequest(5, p.Name, 1)).(*kmsg.TxnOffsetCommitResponse)
		k.Want("TxnOffsetCommit", committed.Topics[0].Partitions[0].ErrorCode, kerr.CoordinatorNotAvailable)

		f.CutLinks(false, lagging, (lagging+1)%3, (lagging+2)%3)
		k.Retry = append(k.Retry, kerr.NotEnoughReplicas.Code, kerr.RequestTimedOut.Code)
		k.Want("add", p.Add(3, 0), nil)
		k.Want("produce", p.Produce(11, 0, 0, "a"), nil)
		p.RawKafka = k.Another()
		k.Want("commit", p.Commit(4), nil)
		k.WantCommitted("new", 0, "a")
	})
}

func TestKafkaTransactionPermissions(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		_, root := fleet.StartRawKafka(f)
		root.CreateTopic("hidden")
		user := func(name string, poll bool) *fleet.RawKafka {
			permissions := &wire.Permissions{Streams: []wire.StreamPermissions{ // stream 0, topic 0
				{Topics: []wire.TopicPermissions{{SendMessages: true, PollMessages: poll}}},
			}}
			f.With(0, func(ctx context.Context, c *client.Client) error {
				_, err := c.CreateUser(ctx, wire.CreateUser{Username: name, Password: "password", Status: wire.UserActive, Permissions: permissions})
				return err
			})
			k := root.Another()
			k.Login = "\x00" + name + "\x00password"
			return k
		}
		alice, bob := user("alice", true), user("bob", false)
		p := alice.Producer("alice's")
		req := p.AddRequest(3, 0)
		req.Topics = append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: "hidden", Partitions: []int32{0}})
		added := alice.At(p.OwnCoordinator()()).Call(req).(*kmsg.AddPartitionsToTxnResponse)
		root.Want("the permitted topic", added.Topics[0].Partitions[0].ErrorCode, kerr.OperationNotAttempted)
		root.Want("the forbidden topic", added.Topics[1].Partitions[0].ErrorCode, kerr.TopicAuthorizationFailed)
		root.Want("produce", p.Produce(12, 0, 0, "a"), nil)
		forbidden := fleet.RawProducer{RawKafka: alice, Name: p.Name, ID: p.ID, Epoch: p.Epoch, Topic: "hidden"}
		root.Want("produce to a forbidden topic", alice.At(root.Leader("hidden", 0)()).Produce(forbidden.ProduceRequest(12, 0, 0, "x")),
			kerr.TopicAuthorizationFailed)
		root.Want("offsets of a forbidden topic", forbidden.SendOffset(5, "g", 1), kerr.TopicAuthorizationFailed)

		foreign := root.Producer("root's")
		foreign.Topic = "hidden"
		root.Want("offset", foreign.SendOffset(5, "private", 1), nil)
		root.Want("commit", foreign.Commit(5), nil)
		foreign.WantOffset("private", 1)
		root.Want("a forbidden group", p.SendOffset(5, "private", 2), kerr.GroupAuthorizationFailed)

		thief := fleet.RawProducer{RawKafka: bob, Name: p.Name, ID: p.ID, Epoch: p.Epoch, Topic: "t"}
		foreign.RawKafka, foreign.Topic = alice, "t"
		for api, code := range map[string]int16{
			"InitProducerId": thief.With(-1, -1).Init(5, time.Minute), "AddPartitionsToTxn": thief.Add(3, 0), "EndTxn": thief.Abort(5),
			"AddOffsetsToTxn": thief.AddOffsets(4, "g"), "Produce": thief.Produce(12, 0, 1, "x"), "DescribeTransactions": thief.Describe().ErrorCode,
			"TxnOffsetCommit": foreign.SendOffset(5, "g", 1),
		} {
			root.Want(api+" with another user's id", code, kerr.TransactionalIDAuthorizationFailed)
		}
		root.Want("DescribeProducers", describeProducers(bob, "t", 0).ErrorCode, kerr.TopicAuthorizationFailed)
		for k, want := range map[*fleet.RawKafka][]string{alice: {"alice's"}, bob: nil, root: {"alice's", "root's"}} {
			if got, _ := listTransactions(k, func(*kmsg.ListTransactionsRequest) {}); !slices.Equal(got, want) {
				t.Errorf("%q lists %q, want %q", k.Login, got, want)
			}
		}

		manager := fleet.RawProducer{RawKafka: root, Name: p.Name, ID: p.ID, Epoch: p.Epoch, Topic: "hidden"}
		root.Want("a manager", manager.Produce(12, 0, 0, "b"), nil)
		if got := p.Describe().Topics; len(got) != 1 || got[0].Topic != "t" {
			t.Errorf("alice sees the topics %+v", got)
		}
		root.Want("commit", p.Commit(5), nil)
		root.WantCommitted("t", 0, "a")

		f.With(0, func(ctx context.Context, c *client.Client) error { return c.DeleteUser(ctx, "alice") })
		root.Want("the id of a deleted user", thief.With(-1, -1).Init(5, time.Minute), nil)
	})
}

func TestKafkaProducerUsesUpItsEpochs(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartStandalone(fleet.WithKafka, func(c *server.Config) { c.Kafka.Address = fleet.KafkaAddressOf(1) })
		k := fleet.NewRawKafka(f, 1)
		p := k.Producer("a")
		for c := k.At(k.Seed); p.Epoch < math.MaxInt16-1; {
			resp := c.Call(p.EndRequest(5, false)).(*kmsg.EndTxnResponse)
			if p.Epoch++; resp.ErrorCode != 0 || resp.ProducerID != p.ID || resp.ProducerEpoch != p.Epoch {
				t.Fatalf("got %+v, want the epoch %d", resp, p.Epoch)
			}
		}
		last := p
		k.Want("produce", p.Produce(12, 0, 0, "a"), nil)
		if k.Want("commit", p.Commit(5), nil); p.ID == last.ID || p.Epoch != 1 {
			t.Errorf("producer %d.%d follows %d.%d", p.ID, p.Epoch, last.ID, last.Epoch)
		}
		if k.Want("the retry", last.Commit(5), nil); last != p {
			t.Errorf("the retry gets %d.%d, and the first attempt got %d.%d", last.ID, last.Epoch, p.ID, p.Epoch)
		}
		k.Want("produce", p.Produce(12, 0, 0, "b"), nil)
		k.Want("commit", p.Commit(5), nil)
		k.WantCommitted("t", 0, "a", "b")
	})
}

func TestFencedProducerStaysFencedAfterAPowerFailure(t *testing.T) {
	t.Parallel()
	fleet.RunPowerRig(t, func(_ *testing.T, r *fleet.PowerRig) {
		k := r.Kafka
		replaced := k.Producer("a")
		time.Sleep(time.Minute) // its epoch reaches the disks in any case
		successor := k.Producer("a")
		r.FailPower()
		k.Want("the replaced instance adds", replaced.Add(3, 0), kerr.ProducerFenced)
		k.Want("the replaced instance produces", replaced.Produce(12, 0, 0, "replaced"), kerr.InvalidProducerEpoch)
		k.Want("the replaced instance commits", replaced.Commit(5), kerr.ProducerFenced)
		k.Want("the successor produces", successor.Produce(12, 0, 0, "successor"), nil)
		k.Want("the successor commits", successor.Commit(5), nil)
		k.WantCommitted("t", 0, "successor")
	})
}

// One transaction has just been committed, one is open and continues, and one has lost its producer.
func TestTransactionsContinueAfterAPowerFailure(t *testing.T) {
	t.Parallel()
	fleet.RunPowerRig(t, func(_ *testing.T, r *fleet.PowerRig) {
		k := r.Kafka
		abandoned := k.Producer("abandoned")
		k.Want("produce", abandoned.Produce(12, 2, 0, "abandoned"), nil)
		open := k.Producer("open")
		k.Want("produce", open.Produce(12, 1, 0, "before"), nil)
		k.Want("offset", open.SendOffset(5, "pending", 7), nil)
		committed := k.Producer("committed")
		k.Want("produce", committed.Produce(12, 0, 0, "committed"), nil)
		k.Want("offset", committed.SendOffset(5, "stored", 5), nil)
		k.Want("commit", committed.Commit(5), nil)
		r.FailPower()

		k.WantCommitted("t", 0, "committed")
		committed.WantOffset("stored", 5)

		k.Want("the repeated batch", open.Produce(12, 1, 0, "before"), nil)
		k.Want("the next batch", open.Produce(12, 1, 1, "after"), nil)
		k.Want("commit", open.Commit(5), nil)
		k.WantCommitted("t", 1, "before", "after")
		open.WantOffset("pending", 7)

		k.Want("the next transaction", committed.Produce(12, 2, 0, "next"), nil)
		k.Want("commit", committed.Commit(5), nil)
		time.Sleep(time.Minute) // the timeout of the abandoned transaction
		k.WantCommitted("t", 2, "next")
	})
}
