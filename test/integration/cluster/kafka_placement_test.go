package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

func TestKafkaClientsSeeZonesAndTheirReplicaAssignments(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		withZones := func(c *server.Config) {
			for i := range c.Cluster.Nodes {
				c.Cluster.Nodes[i].Rack = fmt.Sprint("zone", c.Cluster.Nodes[i].ReplicaID)
			}
		}
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3), fleet.WithKafka, withZones)
		}
		f.Settle()
		c := f.KafkaClient(1)
		defer c.Close()
		create := kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 1, 0}}},
		}}}
		if resp, err := create.RequestWith(t.Context(), c); err != nil || resp.Topics[0].ErrorCode != 0 {
			t.Fatalf("CreateTopics: %+v, %v", resp, err)
		}
		awaitPlacement := func(want string) {
			t.Helper()
			fleet.Eventually(t, func() bool {
				resp, err := (&kmsg.MetadataRequest{}).RequestWith(t.Context(), c.SeedBrokers()[0])
				if err != nil || len(resp.Topics) == 0 || len(resp.Brokers) < 3 || resp.Brokers[2].Rack == nil {
					return false
				}
				p := resp.Topics[0].Partitions[0]
				return fmt.Sprintf("%d %d %s", p.Leader, p.Replicas, *resp.Brokers[2].Rack) == want
			})
		}
		awaitPlacement("2 [2 1 0] zone2")
		moved, err := kadm.NewClient(c).AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {2, 0, 1}}})
		if err != nil || moved.Error() != nil {
			t.Fatalf("AlterPartitionReassignments: %v, %v", err, moved.Error())
		}
		awaitPlacement("2 [2 0 1] zone2")

		f.Stop(3)
		fleet.Eventually(t, func() bool {
			resp, err := (&kmsg.DescribeClusterRequest{EndpointType: 1, IncludeFencedBrokers: true}).RequestWith(t.Context(), c.SeedBrokers()[0])
			return err == nil && len(resp.Brokers) == 3 && !resp.Brokers[0].IsFenced && resp.Brokers[2].IsFenced && *resp.Brokers[2].Rack == "zone2"
		})

		// As in Kafka, a new partition needs a replica on a node that is up.
		for want, replicas := range map[int16][]int32{kerr.InvalidReplicaAssignment.Code: {2}, 0: {2, 1, 0}} {
			create.Topics[0].Topic, create.Topics[0].ReplicaAssignment[0].Replicas = fmt.Sprint("u", want), replicas
			if resp, err := create.RequestWith(t.Context(), c.SeedBrokers()[0]); err != nil || resp.Topics[0].ErrorCode != want {
				t.Errorf("replicas %d while node 2 is down: %+v, %v", replicas, resp, err)
			}
		}
	})
}

// countBrokers returns how many brokers the first node lists to a client.
func countBrokers(f *fleet.Fleet, software, version string) int {
	f.T.Helper()
	c := f.KafkaClient(1, kgo.SoftwareNameAndVersion(software, version))
	defer c.Close()
	resp, err := (&kmsg.MetadataRequest{}).RequestWith(f.T.Context(), c.SeedBrokers()[0])
	if err != nil {
		f.T.Fatal(err)
	}
	return len(resp.Brokers)
}

// librdkafka finds a group's new coordinator only while Metadata still lists the old one.
func TestMetadataListsAFailedNodeForLibrdkafkaForAWhile(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3), fleet.WithKafka)
		}
		f.Settle()
		f.Stop(3)
		fleet.Eventually(t, func() bool { return countBrokers(f, "apache-kafka-java", "4.4.0") == 2 })
		for _, want := range []int{3, 3, 2} {
			for software, version := range map[string]string{"librdkafka": "2.16.0", "confluent-kafka-go": "2.16.0", "binding": "1-rdkafka-2"} {
				if got := countBrokers(f, software, version); got != want {
					t.Errorf("%s sees %d brokers, want %d", software, got, want)
				}
			}
			time.Sleep(20 * time.Second)
		}
	})
}

// A node that returns has a quorum before it has heard from all peers, and cannot know for how long the others have been down.
func TestReturningNodeListsUnheardPeersForLibrdkafka(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		for i := 1; i <= 3; i++ {
			f.Start(i, fleet.Founder(i, 3), fleet.WithKafka)
		}
		f.Settle()
		check := func(after string) {
			fleet.Eventually(t, func() bool {
				return f.Running[1].Broker.Standing().SeesQuorum() && countBrokers(f, "apache-kafka-java", "4.4.0") == 2
			})
			if got := countBrokers(f, "librdkafka", "2.16.0"); got != 3 {
				t.Errorf("after %s: librdkafka sees %d brokers, want 3", after, got)
			}
		}
		f.Kill(1)
		f.Kill(3)
		f.Start(1, fleet.Founder(1, 3), fleet.WithKafka)
		check("a restart")

		f.CutLinks(true, 1, 2)
		time.Sleep(35 * time.Second)
		f.CutLinks(false, 1, 2)
		check("an isolation")

		time.Sleep(35 * time.Second)
		if got := countBrokers(f, "librdkafka", "2.16.0"); got != 2 {
			t.Errorf("in the end librdkafka sees %d brokers, want 2", got)
		}
	})
}
