package kafka

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// maxPagePartitions limits a page of DescribeTopicPartitions, as Kafka's max.request.partition.size.limit does by default.
const maxPagePartitions = 2000

// pageSize estimates the names that are sorted, and the page.
func pageSize(access *broker.Access, req *kmsg.DescribeTopicPartitionsRequest) int64 {
	const nameSize = 32
	page := min(allTopicsSize(access, req), maxPagePartitions*(listedTopicSize+listedPartitionSize))
	return int64(access.Catalog.TopicCount())*nameSize + page
}

// describeTopicPartitions is Metadata in pages: topics in the order of their names, from a cursor on.
func (c *conn) describeTopicPartitions(access *broker.Access, req *kmsg.DescribeTopicPartitionsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeTopicPartitionsResponse)
	var cursor kmsg.DescribeTopicPartitionsRequestCursor
	if req.Cursor != nil {
		cursor = *req.Cursor
	}
	names := topicNames(access, req)
	at, named := slices.BinarySearch(names, cursor.Topic)
	if cursor.Partition < 0 || req.Cursor != nil && len(req.Topics) > 0 && !named {
		for _, t := range req.Topics {
			resp.Topics = append(resp.Topics, pagedTopic(t.Topic, codeInvalidRequest))
		}
		return resp
	}
	nodes, left := c.liveNodes(), int(min(max(req.ResponsePartitionLimit, 1), maxPagePartitions))
	for _, name := range names[at:] {
		t, err := access.FindTopic(name, metadata.ActionRoute)
		switch {
		case err != nil && len(req.Topics) == 0:
			continue // deleted since it was listed
		case errors.Is(err, wire.ErrTransientNotAccepted):
			resp.Topics = append(resp.Topics, pagedTopic(name, codeLeaderNotAvailable))
			continue
		case err != nil:
			topic := pagedTopic(name, codeOf(err))
			if topic.ErrorCode != codeTopicAuthorizationFailed {
				topic.AuthorizedOperations = topicOperations(access, name)
			}
			resp.Topics = append(resp.Topics, topic)
			continue
		}
		first := 0
		if name == cursor.Topic {
			first = min(int(cursor.Partition), len(t.Partitions))
		}
		end := min(first+left, len(t.Partitions))
		if left > 0 {
			topic := pagedTopic(name, 0)
			topic.TopicID, topic.AuthorizedOperations = access.Catalog.KafkaTopicID(t), topicOperations(access, name)
			for _, p := range t.Partitions[first:end] {
				topic.Partitions = append(topic.Partitions, pagedPartition(c.describePartition(t, p, nodes)))
			}
			resp.Topics = append(resp.Topics, topic)
		}
		if left == 0 || end < len(t.Partitions) {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: int32(end)}
			break
		}
		if left -= end - first; len(t.Partitions) == 0 { // Iggy's clients can create such topics
			left--
		}
	}
	return resp
}

// topicNames returns the sorted names of a request, or of all topics that the user may see if it has none.
func topicNames(access *broker.Access, req *kmsg.DescribeTopicPartitionsRequest) (names []string) {
	for _, t := range req.Topics {
		names = append(names, t.Topic)
	}
	if len(names) == 0 {
		for t := range access.Topics(metadata.ActionRoute) {
			names = append(names, t.Kafka.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func pagedTopic(name string, code int16) kmsg.DescribeTopicPartitionsResponseTopic {
	topic := kmsg.NewDescribeTopicPartitionsResponseTopic()
	topic.Topic, topic.ErrorCode = &name, code
	return topic
}

// pagedPartition has no error for a missing leader, as in Kafka. No replica outside the quorum is ever eligible to lead.
func pagedPartition(p kmsg.MetadataResponseTopicPartition) kmsg.DescribeTopicPartitionsResponseTopicPartition {
	return kmsg.DescribeTopicPartitionsResponseTopicPartition{
		Partition: p.Partition, LeaderID: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR,
		OfflineReplicas: p.OfflineReplicas, EligibleLeaderReplicas: []int32{}, LastKnownELR: []int32{},
	}
}
