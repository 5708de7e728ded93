package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

func TestKafkaReassignmentChangesTheFactor(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		_, k := startRawKafka(f)
		f.produceJobs(0, "kept")
		reassign := func(version int16, replicas []int32) int16 {
			topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: "t"}
			for _, p := range k.metadata("t").Topics[0].Partitions {
				topic.Partitions = append(topic.Partitions,
					kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p.Partition, Replicas: replicas})
			}
			req := &kmsg.AlterPartitionAssignmentsRequest{Version: version, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{topic}}
			return k.at(k.seed).call(req).(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions[0].ErrorCode
		}
		for _, replicas := range [][]int32{{2}, {1, 0}} {
			k.want("version 1 that keeps the factor", reassign(1, replicas), kerr.InvalidReplicationFactor)
			k.want("version 0", reassign(0, replicas), nil)
			time.Sleep(20 * time.Second) // the controller must not undo it
			for _, p := range k.metadata("t").Topics[0].Partitions {
				if !slices.Equal(p.Replicas, replicas) {
					t.Fatalf("partition %d is on %d, want %d", p.Partition, p.Replicas, replicas)
				}
			}
			k.wantCommitted("t", 0, "kept")
		}
	})
}

func TestDescribeQuorum(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		describe := func(node int) *kmsg.DescribeQuorumResponse {
			return k.at(kafkaAddressOf(node)).call(&kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{
				{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
			}}).(*kmsg.DescribeQuorumResponse)
		}
		leader := n.leader()
		follower, stopped := (leader+1)%3, (leader+2)%3
		n.halt(stopped)
		k.seed = kafkaAddressOf(leader)
		k.createTopic("missed")
		time.Sleep(5 * time.Second)
		p := describe(follower).Topics[0].Partitions[0]
		if int(p.LeaderID) != leader || len(p.CurrentVoters) != 3 {
			t.Fatalf("got %+v, want the leader %d", p, leader)
		}
		for id, v := range p.CurrentVoters {
			if up := id != stopped; (v.LogEndOffset == p.HighWatermark) != up || (v.LastCaughtUpTimestamp > 0) != up {
				t.Errorf("node %d is stopped, and the log ends at %d: %+v", stopped, p.HighWatermark, v)
			}
		}
	})
}

// Each founder knows only its own zone, as with --zone.
func TestZonesAreKnownBeforeTheFirstTopic(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		firstUsable := make(chan *metadata.Catalog, 1)
		for i := 1; i <= 3; i++ {
			if f.start(i, founder(i, 3), func(c *Config) { c.Zone = fmt.Sprint("zone", i) }); i > 1 {
				continue
			}
			f.running[i].Machine.Subscribe(func(cat *metadata.Catalog) {
				if cat.Bootstrapped() && len(firstUsable) == 0 {
					firstUsable <- cat
				}
			})
		}
		f.settle()
		var zones []string
		for _, n := range (<-firstUsable).NodeTable().Nodes {
			zones = append(zones, n.Zone)
		}
		if got := strings.Join(zones, ","); got != "zone1,zone2,zone3" {
			t.Errorf("the zones are %q", got)
		}
	})
}
