package protocol

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// failOverKafkaPartition stops the leader of partition 0 of "t". It returns a client of the remaining follower, which knows the new leader.
func failOverKafkaPartition(f *fleet.Fleet) (k *fleet.RawKafka, p kmsg.MetadataResponseTopicPartition) {
	n, k := fleet.StartRawKafka(f)
	old := fleet.NodeAt(k.Leader("t", 0)())
	n.Halt(old)
	k.Eventually("a follower of the next leader", func() bool {
		return slices.ContainsFunc([]int{(old + 1) % 3, (old + 2) % 3}, func(node int) bool {
			k.Seed = fleet.KafkaAddressOf(node)
			p = k.Metadata("t").Topics[0].Partitions[0]
			return p.Leader >= 0 && int(p.Leader) != node && len(p.OfflineReplicas) == 1
		})
	})
	return k, p
}

func TestFollowerChecksTheLeaderEpoch(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
		k, p := failOverKafkaPartition(f)
		for epoch, want := range map[int32]*kerr.Error{
			-1: kerr.NotLeaderForPartition, p.LeaderEpoch: kerr.NotLeaderForPartition,
			p.LeaderEpoch - 1: kerr.FencedLeaderEpoch, p.LeaderEpoch + 1: kerr.UnknownLeaderEpoch,
		} {
			resp := k.At(k.Seed).Call(&kmsg.ListOffsetsRequest{Version: 4, Topics: []kmsg.ListOffsetsRequestTopic{
				{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: epoch}}},
			}})
			k.Want("ListOffsets", resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode, want)
		}
	})
}

func TestFirstMetadataVersionOmitsOfflineReplicas(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		k, current := failOverKafkaPartition(f)
		p := k.At(k.Seed).Call(&kmsg.MetadataRequest{}).(*kmsg.MetadataResponse).Topics[0].Partitions[0]
		k.Want("Metadata", p.ErrorCode, kerr.ReplicaNotAvailable)
		if len(current.Replicas) != 3 || len(p.Replicas) != 2 || slices.Contains(p.Replicas, current.OfflineReplicas[0]) {
			t.Errorf("version 0 has the replicas %v of %+v", p.Replicas, current)
		}
	})
}
