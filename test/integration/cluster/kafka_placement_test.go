package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestKafkaClientsSeeZonesAndTheirReplicaAssignments(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		withZones := func(c *Config) {
			for i := range c.Cluster.Nodes {
				c.Cluster.Nodes[i].Rack = fmt.Sprint("zone", c.Cluster.Nodes[i].ReplicaID)
			}
		}
		for i := 1; i <= 3; i++ {
			f.start(i, founder(i, 3), withKafka, withZones)
		}
		f.settle()
		c := f.kafkaClient(1)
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
			eventually(t, func() bool {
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

		f.stop(3)
		eventually(t, func() bool {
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
func countBrokers(f *fleet, software, version string) int {
	f.t.Helper()
	c := f.kafkaClient(1, kgo.SoftwareNameAndVersion(software, version))
	defer c.Close()
	resp, err := (&kmsg.MetadataRequest{}).RequestWith(f.t.Context(), c.SeedBrokers()[0])
	if err != nil {
		f.t.Fatal(err)
	}
	return len(resp.Brokers)
}

// librdkafka finds a group's new coordinator only while Metadata still lists the old one.
func TestMetadataListsAFailedNodeForLibrdkafkaForAWhile(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i := 1; i <= 3; i++ {
			f.start(i, founder(i, 3), withKafka)
		}
		f.settle()
		f.stop(3)
		eventually(t, func() bool { return countBrokers(f, "apache-kafka-java", "4.4.0") == 2 })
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
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		for i := 1; i <= 3; i++ {
			f.start(i, founder(i, 3), withKafka)
		}
		f.settle()
		check := func(after string) {
			eventually(t, func() bool {
				return f.running[1].Broker.Standing().SeesQuorum() && countBrokers(f, "apache-kafka-java", "4.4.0") == 2
			})
			if got := countBrokers(f, "librdkafka", "2.16.0"); got != 3 {
				t.Errorf("after %s: librdkafka sees %d brokers, want 3", after, got)
			}
		}
		f.kill(1)
		f.kill(3)
		f.start(1, founder(1, 3), withKafka)
		check("a restart")

		f.cutLinks(true, 1, 2)
		time.Sleep(35 * time.Second)
		f.cutLinks(false, 1, 2)
		check("an isolation")

		time.Sleep(35 * time.Second)
		if got := countBrokers(f, "librdkafka", "2.16.0"); got != 2 {
			t.Errorf("in the end librdkafka sees %d brokers, want 2", got)
		}
	})
}
