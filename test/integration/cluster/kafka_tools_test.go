package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

func TestKafkaReassignmentChangesTheFactor(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		_, k := fleet.StartRawKafka(f)
		f.ProduceJobs(0, "kept")
		reassign := func(version int16, replicas []int32) int16 {
			topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: "t"}
			for _, p := range k.Metadata("t").Topics[0].Partitions {
				topic.Partitions = append(topic.Partitions,
					kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p.Partition, Replicas: replicas})
			}
			req := &kmsg.AlterPartitionAssignmentsRequest{Version: version, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{topic}}
			return k.At(k.Seed).Call(req).(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions[0].ErrorCode
		}
		for _, replicas := range [][]int32{{2}, {1, 0}} {
			k.Want("version 1 that keeps the factor", reassign(1, replicas), kerr.InvalidReplicationFactor)
			k.Want("version 0", reassign(0, replicas), nil)
			time.Sleep(20 * time.Second) // the controller must not undo it
			for _, p := range k.Metadata("t").Topics[0].Partitions {
				if !slices.Equal(p.Replicas, replicas) {
					t.Fatalf("partition %d is on %d, want %d", p.Partition, p.Replicas, replicas)
				}
			}
			k.WantCommitted("t", 0, "kept")
		}
	})
}

func TestDescribeQuorum(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		describe := func(node int) *kmsg.DescribeQuorumResponse {
			return k.At(fleet.KafkaAddressOf(node)).Call(&kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{
				{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
			}}).(*kmsg.DescribeQuorumResponse)
		}
		leader := n.Leader()
		follower, stopped := (leader+1)%3, (leader+2)%3
		n.Halt(stopped)
		k.Seed = fleet.KafkaAddressOf(leader)
		k.CreateTopic("missed")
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
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		firstUsable := make(chan *metadata.Catalog, 1)
		for i := 1; i <= 3; i++ {
			if f.Start(i, fleet.Founder(i, 3), func(c *server.Config) { c.Zone = fmt.Sprint("zone", i) }); i > 1 {
				continue
			}
			f.Running[i].Machine.Subscribe(func(cat *metadata.Catalog) {
				if cat.Bootstrapped() && len(firstUsable) == 0 {
					firstUsable <- cat
				}
			})
		}
		f.Settle()
		var zones []string
		for _, n := range (<-firstUsable).NodeTable().Nodes {
			zones = append(zones, n.Zone)
		}
		if got := strings.Join(zones, ","); got != "zone1,zone2,zone3" {
			t.Errorf("the zones are %q", got)
		}
	})
}
