package cluster

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

const testAddressCache = 2 * time.Minute

// foundLongAgo starts three nodes, whose addresses all clients know by the time that it returns.
func foundLongAgo(f *fleet.Fleet) {
	f.Configure = func(_ int, c *server.Config) { fleet.WithKafka(c) }
	foundPatiently(f, 3, testAddressCache)
	time.Sleep(testAddressCache)
}

func restartPatiently(f *fleet.Fleet, i int) { f.Start(i, patientFounder(i, 3, testAddressCache)) }

func TestRestartedNodeLeadsNothingWhileItsAddressMayBeCached(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		foundLongAgo(f)
		f.Stop(3)
		restartPatiently(f, 3)
		restarted := time.Now()
		f.Settle()
		if brokers := f.AskForBrokers(1); brokers != 2 {
			t.Errorf("Kafka's clients are told of %d brokers", brokers)
		}
		kafka := fleet.NewRawKafka(f, 1)
		f.Await("n3 to be in sync for Kafka's clients", func() bool {
			return len(kafka.Metadata("s.t").Topics[0].Partitions[0].ISR) == 3
		})
		if time.Since(restarted) > promptStop {
			t.Error("Kafka's tools take n3 for offline")
		}
		if !beginStop(f, 2).endsWithin(promptStop) {
			t.Fatal("n2 waits, although n1 can take its leaderships")
		}
		restartPatiently(f, 2)
		f.Await("n3 to lead", func() bool { return ledBy(f, 3, 1) > 0 })
		if waited := time.Since(restarted); waited < testAddressCache || waited > testAddressCache+time.Minute {
			t.Errorf("n3 leads %v after its start", waited)
		}
	})
}

func TestLastLongRunningNodeKeepsItsLeadershipsUntilAnotherCanBeReached(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		foundLongAgo(f)
		for i := 2; i <= 3; i++ {
			f.Stop(i)
			restartPatiently(f, i)
			f.Settle()
			time.Sleep(10 * time.Second) // virtual: n2 is that much older
		}
		stop := beginStop(f, 1)
		if stop.endsWithin(testAddressCache-time.Minute) || ledBy(f, 2, 2)+ledBy(f, 3, 2) > 0 {
			t.Fatal("n1 has given its leaderships to nodes that clients may not reach")
		}
		if !stop.endsWithin(time.Minute) {
			t.Fatal("n1 still waits")
		}
		if led := ledBy(f, 3, 2); led > 0 {
			t.Errorf("n3 has got %d groups, although n2 is older", led)
		}
	})
}

func TestTwoStoppingNodesDoNotCountOnEachOther(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		foundLongAgo(f)
		f.Stop(3)
		restartPatiently(f, 3)
		f.Settle()
		time.Sleep(10 * time.Second) // virtual: n3 counts as in sync
		first, second := beginStop(f, 1), beginStop(f, 2)
		if first.endsWithin(30*time.Second) || second.endsWithin(time.Second) || ledBy(f, 3, 3) > 0 {
			t.Error("a node has left its groups to n3, which clients may not reach")
		}
	})
}

// Two nodes that return together win elections, whose results must not reach Kafka's clients.
func TestReturnedNodesPassTheirLeadershipsOn(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		foundLongAgo(f)
		f.Kill(2)
		f.Kill(3)
		time.Sleep(10 * time.Second) // virtual: n1 steps down
		restartPatiently(f, 2)
		restartPatiently(f, 3)
		observer := f.Running[1]
		topic := observer.Catalog().KafkaTopic("s.t")
		for end := time.Now().Add(6 * time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
			if !observer.Broker.Node(1).HasNewAddress() || !observer.Broker.Node(2).HasNewAddress() {
				t.Fatal("n1 takes a returning node for one that clients can reach")
			}
			for _, p := range topic.Partitions {
				if leader := observer.Broker.KafkaLeader(topic, p).Replica; leader > 0 {
					t.Fatalf("Kafka's clients are sent to n%d", leader+1)
				}
			}
		}
		if led := ledBy(f, 1, 1); led != fleet.JoinPartitions+1 {
			t.Errorf("n1 leads %d groups", led)
		}
	})
}

func TestNodesThatStartTogetherShareTheLeaderships(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 3; i++ {
			restartPatiently(f, i)
			time.Sleep(20 * time.Second) // virtual: pods never start at the same moment
		}
		f.Settle()
		f.CreateTopic(1)
		f.Send(1, "a")
		for end := time.Now().Add(2 * testAddressCache); time.Now().Before(end); time.Sleep(time.Second) {
			if ledBy(f, 3, 1) == 0 {
				t.Fatal("n3 has lost its leaderships")
			}
		}
	})
}

// On Kubernetes, the first pods wait for half a minute until the DNS has their names.
func TestAddressAgesWhileANodeWaitsToJoin(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const cache = 10 * time.Second
		withCache := func(c *server.Config) { c.Cluster.AddressCacheTime = cache }
		joined := make(chan error)
		go func() { joined <- f.Try(2, fleet.Joining(1), withCache) }()
		time.Sleep(cache) // virtual
		f.Start(1, fleet.First, withCache)
		err := <-joined
		if err != nil {
			t.Fatal(err)
		}
		f.Start(3, fleet.Joining(1), withCache)
		f.Await("n3 to have a new address", func() bool { return f.Running[2].Broker.Node(2).HasNewAddress() })
	})
}
