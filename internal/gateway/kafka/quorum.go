package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/storage/record"
)

// metadataTopic stands for the metadata group. It has one partition.
const metadataTopic = "__cluster_metadata"

func (c *conn) describeQuorum(access *broker.Access, req *kmsg.DescribeQuorumRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeQuorumResponse)
	status, err := c.quorumStatus(access, req)
	if isUnavailable(err) {
		err = errorf(codeRequestTimedOut, "the metadata has no reachable leader; the cluster may have lost its quorum")
	}
	if resp.ErrorCode, resp.ErrorMessage = describeError(err); err != nil {
		return resp
	}
	// Kafka's ends are exclusive.
	p := kmsg.DescribeQuorumResponseTopicPartition{
		LeaderID: int32(status.Leader), LeaderEpoch: record.LeaderEpoch(status.Term), HighWatermark: int64(status.Commit) + 1,
	}
	nodes, now := c.nodes(), access.Now().UnixMilli()
	for _, r := range status.Replicas {
		state := describeQuorumReplica(r, status.Commit, now)
		if r.Learner {
			p.Observers = append(p.Observers, state)
			continue
		}
		node := kmsg.DescribeQuorumResponseNode{NodeID: state.ReplicaID}
		if n, ok := findNode(nodes, node.NodeID); ok {
			node.Listeners = []kmsg.DescribeQuorumResponseNodeListener{{Name: c.securityProtocol(), Host: n.Host, Port: uint16(n.Port)}}
		}
		p.CurrentVoters, resp.Nodes = append(p.CurrentVoters, state), append(resp.Nodes, node)
	}
	resp.Topics = []kmsg.DescribeQuorumResponseTopic{{Topic: metadataTopic, Partitions: []kmsg.DescribeQuorumResponseTopicPartition{p}}}
	return resp
}

func (c *conn) quorumStatus(access *broker.Access, req *kmsg.DescribeQuorumRequest) (none store.QuorumStatus, _ error) {
	if err := authorizeCluster(access, metadata.ActionReadServers); err != nil {
		return none, err
	}
	if t := req.Topics; len(t) != 1 || t[0].Topic != metadataTopic || len(t[0].Partitions) != 1 || t[0].Partitions[0].Partition != 0 {
		return none, errorf(codeUnknownTopicOrPartition, "only partition 0 of %s has a quorum to describe", metadataTopic)
	}
	return c.g.cfg.Admin.Status.MetadataQuorum(c.ctx)
}

// describeQuorumReplica reports a time as now or as unknown. The leader keeps no history, and exchanges nothing with idle replicas.
func describeQuorumReplica(r store.QuorumReplica, commit uint64, now int64) kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
	state := kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
		ReplicaID: int32(r.ID), LogEndOffset: -1, LastFetchTimestamp: -1, LastCaughtUpTimestamp: -1,
	}
	if r.Match > 0 {
		state.LogEndOffset = int64(r.Match) + 1
	}
	if r.Alive {
		state.LastFetchTimestamp = now
	}
	if r.Alive && r.Match >= commit {
		state.LastCaughtUpTimestamp = now
	}
	return state
}
