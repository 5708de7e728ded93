package kafka

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

// assignmentOfTopic checks the replica assignment of a new topic, and orders it by partition. It is empty if the request has none.
func (g *Gateway) assignmentOfTopic(t *kmsg.CreateTopicsRequestTopic) (metadata.ReplicaLists, error) {
	if len(t.ReplicaAssignment) == 0 {
		return nil, nil
	}
	if t.NumPartitions != -1 || t.ReplicationFactor != -1 {
		return nil, errorf(codeInvalidRequest, "with a replica assignment, the number of partitions and the replication factor must be -1")
	}
	brokers, seen := make([][]int32, len(t.ReplicaAssignment)), make([]bool, len(t.ReplicaAssignment))
	for _, a := range t.ReplicaAssignment {
		if a.Partition < 0 || int(a.Partition) >= len(brokers) || seen[a.Partition] {
			return nil, errorf(codeInvalidReplicaAssignment, "the assignment must list each partition from 0 to %d once", len(brokers)-1)
		}
		brokers[a.Partition], seen[a.Partition] = a.Replicas, true
	}
	return g.replicaLists(brokers, len(brokers[0]))
}

// assignmentOfGrowth checks the replica assignment of added partitions. It is empty if the request has none.
func (g *Gateway) assignmentOfGrowth(t *kmsg.CreatePartitionsRequestTopic, added, factor int) (metadata.ReplicaLists, error) {
	if t.Assignment != nil && len(t.Assignment) != added {
		return nil, errorf(codeInvalidReplicaAssignment, "the request adds %d partitions, but assigns %d", added, len(t.Assignment))
	}
	var brokers [][]int32
	for _, a := range t.Assignment {
		brokers = append(brokers, a.Replicas)
	}
	return g.replicaLists(brokers, factor)
}

func (g *Gateway) replicaLists(partitions [][]int32, factor int) (lists metadata.ReplicaLists, _ error) {
	b := g.cfg.Broker
	active := b.ActiveNodes()
	for _, brokers := range partitions {
		var nodes []uint8
		for _, id := range brokers {
			switch {
			case id < 0 || id > math.MaxUint8 || !slices.Contains(active, uint8(id)):
				return nil, errorf(codeInvalidReplicaAssignment, "broker %d does not exist or is not active; the brokers are %d", id, active)
			case slices.Contains(nodes, uint8(id)):
				return nil, errorf(codeInvalidReplicaAssignment, "broker %d is listed twice for one partition", id)
			}
			nodes = append(nodes, uint8(id))
		}
		switch {
		case len(nodes) == 0:
			return nil, errorf(codeInvalidReplicaAssignment, "the list of replicas is empty")
		case len(nodes) != factor:
			return nil, errorf(codeInvalidReplicaAssignment, "every partition needs %d replicas, but one has %d", factor, len(nodes))
		case !slices.ContainsFunc(nodes, func(id uint8) bool { return b.Node(id).Serving() }) && b.Standing().SeesQuorum():
			return nil, errorf(codeInvalidReplicaAssignment, "all brokers of the list %d are down", nodes)
		}
		lists = append(lists, nodes)
	}
	return lists, nil
}

func brokerIDs(nodes []uint8) []int32 {
	ids := make([]int32, len(nodes))
	for i, node := range nodes {
		ids[i] = int32(node)
	}
	return ids
}
