package kafka

import (
	"context"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// selection holds the partition ids that a request names, by topic, without repetitions. nil selects all partitions.
type selection map[string][]int32

func selectionOf[T any](topics []T, fields func(T) (string, []int32)) selection {
	if topics == nil {
		return nil
	}
	s := selection{}
	for _, t := range topics {
		name, ids := fields(t)
		s[name] = append(s[name], ids...)
	}
	for name, ids := range s {
		slices.Sort(ids)
		s[name] = slices.Compact(ids)
	}
	return s
}

// existing yields the selected partitions that exist, topic by topic.
func (s selection) existing(cat *metadata.Catalog) iter.Seq2[*metadata.Topic, []metadata.Partition] {
	return func(yield func(*metadata.Topic, []metadata.Partition) bool) {
		for t := range cat.Topics() {
			partitions := t.Partitions
			if s != nil {
				partitions = nil
				for _, id := range s[t.Kafka.Name] {
					if p, ok := t.Partition(uint32(id)); ok {
						partitions = append(partitions, p)
					}
				}
			}
			if len(partitions) > 0 && !yield(t, partitions) {
				return
			}
		}
	}
}

func (c *conn) describeLogDirs(access *broker.Access, req *kmsg.DescribeLogDirsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeLogDirsResponse)
	if resp.ErrorCode = codeOf(authorizeCluster(access, metadata.ActionReadServers)); resp.ErrorCode != 0 {
		return resp // before version 3, clients take a response without directories for this error
	}
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir, dir.TotalBytes, dir.UsableBytes = c.g.cfg.Broker.LogDir()
	asked := selectionOf(req.Topics, func(t kmsg.DescribeLogDirsRequestTopic) (string, []int32) { return t.Topic, t.Partitions })
	for t, partitions := range asked.existing(access.Catalog) {
		topic := kmsg.DescribeLogDirsResponseDirTopic{Topic: t.Kafka.Name}
		for _, p := range partitions {
			if size, ok := c.g.cfg.Broker.LogSize(t, p); ok {
				topic.Partitions = append(topic.Partitions, kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: int32(p.ID), Size: int64(size)})
			}
		}
		if len(topic.Partitions) > 0 {
			dir.Topics = append(dir.Topics, topic)
		}
	}
	resp.Dirs = append(resp.Dirs, dir)
	return resp
}

// The types of ElectLeaders.
const (
	electPreferred = 0
	electUnclean   = 1
)

// electLeaders reports, for a request without topics, only the partitions that needed an election.
func (c *conn) electLeaders(access *broker.Access, req *kmsg.ElectLeadersRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	refusal := authorizeCluster(access, metadata.ActionManageServers)
	if refusal == nil && req.ElectionType != electPreferred && req.ElectionType != electUnclean {
		refusal = errorf(codeInvalidRequest, "unknown election type %d", req.ElectionType)
	}
	resp.ErrorCode = codeOf(refusal)
	asked := selectionOf(req.Topics, func(t kmsg.ElectLeadersRequestTopic) (string, []int32) { return t.Topic, t.Partitions })
	if asked == nil && refusal == nil {
		asked = c.g.needingElection(access.Catalog, req.ElectionType)
	}
	ctx, cancel := c.changeContext(req.TimeoutMillis)
	defer cancel()
	var running errgroup.Group
	running.SetLimit(maxConcurrentPartitions)
	for name, ids := range asked {
		results := make([]kmsg.ElectLeadersResponseTopicPartition, len(ids))
		for i, id := range ids {
			running.Go(func() error {
				err := refusal
				if err == nil {
					err = c.g.elect(ctx, access, name, id, req.ElectionType)
				}
				results[i].Partition = id
				results[i].ErrorCode, results[i].ErrorMessage = describeError(err)
				return nil
			})
		}
		resp.Topics = append(resp.Topics, kmsg.ElectLeadersResponseTopic{Topic: name, Partitions: results})
	}
	_ = running.Wait() // the errors are in the response
	return resp
}

func (g *Gateway) needingElection(cat *metadata.Catalog, kind int8) selection {
	s := selection{}
	for t, p := range cat.Partitions() {
		if g.needsElection(t, p, kind) {
			s[t.Kafka.Name] = append(s[t.Kafka.Name], int32(p.ID))
		}
	}
	return s
}

func (g *Gateway) needsElection(t *metadata.Topic, p metadata.Partition, kind int8) bool {
	leader := g.cfg.Broker.KafkaLeader(t, p).Replica
	return leader < 0 || !g.cfg.Broker.Node(uint8(leader)).Serving() || kind == electPreferred && leader != int32(p.Preferred)
}

func (g *Gateway) elect(ctx context.Context, access *broker.Access, topic string, id int32, kind int8) error {
	t := access.Catalog.KafkaTopic(topic)
	if t == nil {
		return wire.ErrTopicIdNotFound
	}
	switch p, exists := t.Partition(uint32(id)); {
	case !exists:
		return wire.ErrPartitionNotFound
	case !g.needsElection(t, p, kind):
		return errorf(codeElectionNotNeeded, "the partition has the requested leader")
	case kind == electUnclean:
		return errorf(codeEligibleLeadersNotAvailable, "unclean elections are not supported: a leader needs a majority of the replicas")
	case !g.cfg.Broker.Node(p.Preferred).Serving() || g.cfg.Admin.Placement.ElectPreferred(ctx, access, t, p) != nil:
		return errorf(codePreferredLeaderNotAvailable, "the preferred replica, on broker %d, is down or has not caught up", p.Preferred)
	}
	return nil
}

func (*conn) listReassignments(access *broker.Access, req *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	if resp.ErrorCode, resp.ErrorMessage = describeError(authorizeCluster(access, metadata.ActionReadServers)); resp.ErrorCode != 0 {
		return resp
	}
	asked := selectionOf(req.Topics, func(t kmsg.ListPartitionReassignmentsRequestTopic) (string, []int32) { return t.Topic, t.Partitions })
	for t, partitions := range asked.existing(access.Catalog) {
		topic := kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.Kafka.Name}
		for _, p := range partitions {
			if p.Moving() {
				topic.Partitions = append(topic.Partitions, describeReassignment(p.ID, p.Members, p.TargetReplicas()))
			}
		}
		if len(topic.Partitions) > 0 {
			resp.Topics = append(resp.Topics, topic)
		}
	}
	return resp
}

func describeReassignment(id uint32, from, to []uint8) kmsg.ListPartitionReassignmentsResponseTopicPartition {
	out := kmsg.ListPartitionReassignmentsResponseTopicPartition{Partition: int32(id)}
	for _, node := range to {
		if out.Replicas = append(out.Replicas, int32(node)); !slices.Contains(from, node) {
			out.AddingReplicas = append(out.AddingReplicas, int32(node))
		}
	}
	for _, node := range from {
		if !slices.Contains(to, node) {
			out.Replicas, out.RemovingReplicas = append(out.Replicas, int32(node)), append(out.RemovingReplicas, int32(node))
		}
	}
	return out
}
