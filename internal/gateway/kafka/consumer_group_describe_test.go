package kafka

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/coordinator"
)

func TestRevokedPartitionsAreDescribedUntilTheirRelease(t *testing.T) {
	topic := &coordinator.Topic{Name: "t"}
	kept, revoked := []coordinator.AssignedPartition{{Topic: topic, Index: 1}}, []coordinator.AssignedPartition{{Topic: topic}}
	members := []coordinator.DescribedConsumer{{ConsumerMember: &coordinator.ConsumerMember{Assigned: kept, Revoking: revoked}, Target: kept}}
	var group kmsg.ConsumerGroupDescribeResponseGroup
	describeConsumerGroup(&group, coordinator.Description{Consumer: &coordinator.ConsumerDescription{Members: members}})
	if got := group.Members[0].Assignment.TopicPartitions; len(got) != 1 || !slices.Equal(got[0].Partitions, []int32{0, 1}) {
		t.Errorf("the assignment is %+v", got)
	}
}
