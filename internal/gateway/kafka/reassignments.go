package kafka

import (
	"context"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/controller"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (c *conn) alterReassignments(access *broker.Access, req *kmsg.AlterPartitionAssignmentsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange // true in version 0
	access.SyncCatalog()                                                 // first, because a move is not authorized again when it is applied
	if resp.ErrorCode, resp.ErrorMessage = describeError(authorizeCluster(access, metadata.ActionManageServers)); resp.ErrorCode != 0 {
		return resp
	}
	for _, t := range req.Topics {
		results := make([]kmsg.AlterPartitionAssignmentsResponseTopicPartition, len(t.Partitions))
		resp.Topics = append(resp.Topics, kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic, Partitions: results})
	}
	refused := make([]map[uint32]error, len(req.Topics))
	c.changeTopics(len(req.Topics), req.TimeoutMillis, func(ctx context.Context, i int) (err error) {
		refused[i], err = c.reassign(ctx, access, &req.Topics[i], !req.AllowReplicationFactorChange)
		return err
	}, func(i int, code int16, message *string) {
		for j, p := range req.Topics[i].Partitions {
			out := &resp.Topics[i].Partitions[j]
			out.Partition, out.ErrorCode, out.ErrorMessage = p.Partition, code, message
			if err := refused[i][uint32(p.Partition)]; err != nil {
				out.ErrorCode, out.ErrorMessage = describeError(err)
			}
		}
	})
	return resp
}

// reassign starts and cancels the moves of one topic. The last entry of a repeated partition counts. err is the outcome for the
// partitions that are not refused.
func (c *conn) reassign(
	ctx context.Context, access *broker.Access, asked *kmsg.AlterPartitionAssignmentsRequestTopic, keepFactor bool,
) (refused map[uint32]error, err error) {
	r := controller.Reassignment{Topic: access.Catalog.KafkaTopic(asked.Topic), Replicas: map[uint32][]uint8{}, KeepFactor: keepFactor}
	if r.Topic == nil {
		return nil, wire.ErrTopicIdNotFound
	}
	refused = map[uint32]error{}
	for _, p := range asked.Partitions {
		id := uint32(p.Partition)
		if r.Replicas[id], refused[id] = reassignedNodes(r.Topic, id, p.Replicas); refused[id] != nil {
			delete(r.Replicas, id)
		}
	}
	impossible, err := c.g.cfg.Admin.Placement.Reassign(ctx, access, r)
	for id, refusal := range impossible {
		if !keepFactor || !errors.Is(refusal, wire.ErrInvalidReplicationFactor) {
			refusal = errorf(codeInvalidReplicaAssignment, "%v", refusal)
		}
		refused[id] = refusal
	}
	return refused, err
}

// reassignedNodes checks the entry of a partition. A null list cancels its move.
func reassignedNodes(t *metadata.Topic, id uint32, replicas []int32) (nodes []uint8, _ error) {
	for _, node := range replicas {
		if nodes = append(nodes, uint8(node)); node < 0 || node > math.MaxUint8 {
			return nil, errorf(codeInvalidReplicaAssignment, "broker %d does not exist", node)
		}
	}
	switch p, exists := t.Partition(id); {
	case !exists:
		return nil, wire.ErrPartitionNotFound
	case replicas == nil && !p.Moving():
		return nil, errorf(codeNoReassignmentInProgress, "the partition is not being moved")
	case replicas != nil && len(replicas) == 0:
		return nil, errorf(codeInvalidReplicaAssignment, "the list of replicas is empty")
	}
	return nodes, nil
}
