package kafka

import (
	"context"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/broker"
	"github.com/whippetmq/whippet/internal/controller"
	"github.com/whippetmq/whippet/internal/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (c *conn) alterReassignments(access *broker.KafkaAccess, req *kmsg.AlterPartitionAssignmentsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	if resp.ErrorCode, resp.ErrorMessage = describeError(authorizeCluster(access, metadata.ActionManageServers)); resp.ErrorCode != 0 {
		return resp
	}
	type item struct {
		topic    string
		replicas []int32
		out      *kmsg.AlterPartitionAssignmentsResponseTopicPartition
	}
	var items []item
	for _, t := range req.Topics {
		results := make([]kmsg.AlterPartitionAssignmentsResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			results[i].Partition, items = p.Partition, append(items, item{t.Topic, p.Replicas, &results[i]})
		}
		resp.Topics = append(resp.Topics, kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic, Partitions: results})
	}
	access.SyncCatalog()
	c.changeTopics(len(items), req.TimeoutMillis, func(ctx context.Context, i int) error {
		return reassign(ctx, access, items[i].topic, items[i].out.Partition, items[i].replicas)
	}, func(i int, code int16, message *string) {
		items[i].out.ErrorCode, items[i].out.ErrorMessage = code, message
	})
	return resp
}

// reassign starts a move, or cancels one if replicas is nil.
func reassign(ctx context.Context, access *broker.KafkaAccess, topic string, id int32, replicas []int32) error {
	t := access.Catalog.KafkaTopic(topic)
	if t == nil {
		return wire.ErrTopicIdNotFound
	}
	p, exists := t.Partition(uint32(id))
	var nodes []uint8
	for _, node := range replicas {
		if nodes = append(nodes, uint8(node)); node < 0 || node > math.MaxUint8 {
			return errorf(codeInvalidReplicaAssignment, "broker %d does not exist", node)
		}
	}
	switch {
	case !exists:
		return wire.ErrPartitionNotFound
	case replicas == nil && !p.Moving():
		return errorf(codeNoReassignmentInProgress, "the partition is not being moved")
	case replicas != nil && len(replicas) == 0:
		return errorf(codeInvalidReplicaAssignment, "the list of replicas is empty")
	}
	err := access.Reassign(ctx, t, p, nodes)
	if refusal, ok := errors.AsType[*controller.Refusal](err); ok {
		return errorf(codeInvalidReplicaAssignment, "%s", refusal.Reason)
	}
	return err
}
