package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

const (
	// maxNamed limits the topics or groups that one request names. A size limit alone admits half a million.
	maxNamed = 1 << 15
	// maxNamedTopics replaces maxNamed for the requests in which tools name every topic of the cluster.
	maxNamedTopics = 1 << 16
	// maxNamedPartitions limits the requests of allTopicsLimit in which a partition takes only four bytes.
	maxNamedPartitions = 1 << 18
	// maxConfigNames limits the config names of all resources of a request together.
	maxConfigNames = 4 * maxNamed
)

// checkEntries refuses a request whose entries would take too long to answer.
func checkEntries(req kmsg.Request) error {
	entries, configNames, limit := 0, 0, maxNamed
	switch req := req.(type) {
	case *kmsg.MetadataRequest:
		entries, limit = len(req.Topics), maxNamedTopics
	case *kmsg.DescribeTopicPartitionsRequest:
		entries, limit = len(req.Topics), maxNamedTopics
	case *kmsg.FindCoordinatorRequest:
		entries = len(req.CoordinatorKeys)
	case *kmsg.DescribeGroupsRequest:
		entries = len(req.Groups)
	case *kmsg.ConsumerGroupDescribeRequest:
		entries = len(req.Groups)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		entries = len(req.SubscribedTopicNames)
	case *kmsg.ShareGroupHeartbeatRequest:
		entries = len(req.SubscribedTopicNames)
	case *kmsg.ShareGroupDescribeRequest:
		entries = len(req.GroupIDs)
	case *kmsg.DescribeShareGroupOffsetsRequest:
		entries = len(req.Groups)
	case *kmsg.DeleteGroupsRequest:
		entries = len(req.Groups)
	case *kmsg.OffsetFetchRequest:
		entries = len(req.Groups)
	case *kmsg.DescribeTransactionsRequest:
		entries = len(req.TransactionalIDs)
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		entries = len(req.Users)
	case *kmsg.DescribeConfigsRequest:
		entries, limit = len(req.Resources), maxNamedTopics
		for i := range req.Resources {
			configNames += len(req.Resources[i].ConfigNames)
			if req.Resources[i].ResourceType == kmsg.ConfigResourceTypeGroupConfig { // even an unknown group has all configs
				configNames += len(metadata.QueueConfigs)
			}
		}
	}
	switch partitions := namedPartitions(req); {
	case partitions > maxNamedPartitions:
		return refuse("%s request names %d partitions; the limit is %d", kmsg.NameForKey(req.Key()), partitions, maxNamedPartitions)
	case entries > limit:
		return refuse("%s request names %d topics, groups or transactional ids; the limit is %d", kmsg.NameForKey(req.Key()), entries, limit)
	case configNames > maxConfigNames:
		return refuse("DescribeConfigs request names %d configs; the limit is %d", configNames, maxConfigNames)
	}
	return nil
}

// namedPartitions counts what maxNamedPartitions limits. A topic without partitions counts as one.
func namedPartitions(req kmsg.Request) (n int) {
	add := func(partitions []int32) { n += max(len(partitions), 1) }
	switch req := req.(type) {
	case *kmsg.OffsetFetchRequest:
		for _, t := range req.Topics {
			add(t.Partitions)
		}
		for _, g := range req.Groups {
			for _, t := range g.Topics {
				add(t.Partitions)
			}
		}
	case *kmsg.DescribeShareGroupOffsetsRequest:
		for _, g := range req.Groups {
			for _, t := range g.Topics {
				add(t.Partitions)
			}
		}
	case *kmsg.DescribeProducersRequest:
		for _, t := range req.Topics {
			add(t.Partitions)
		}
	case *kmsg.ElectLeadersRequest:
		for _, t := range req.Topics {
			add(t.Partitions)
		}
	}
	return n
}

var errRepeatedPartition = errorf(codeInvalidRequest, "the request names the partition more than once")

type topicPartition struct {
	topic string
	id    int32
}

// partitionSet holds the partitions that a request has named, so that repeating one does not multiply the reads from disk.
type partitionSet map[topicPartition]bool

// add fails if the partition is in the set already.
func (s partitionSet) add(topic string, id int32) error {
	if s[topicPartition{topic, id}] {
		return errRepeatedPartition
	}
	s[topicPartition{topic, id}] = true
	return nil
}
