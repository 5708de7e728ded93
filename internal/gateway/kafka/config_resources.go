package kafka

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// configResourceTypes are the types that Kafka can list. Whippet has no resources of the last two.
var configResourceTypes = []kmsg.ConfigResourceType{
	kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeGroupConfig,
	kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeClientMetrics,
}

func configResourcesSize(access *broker.Access, _ *kmsg.ListConfigResourcesRequest) int64 {
	return int64(access.Catalog.TopicCount()+len(access.Catalog.Queues())) * listedTopicSize
}

// listConfigResources lists the topics, brokers and groups that have configs. Version 0 asks only for client metrics.
func (c *conn) listConfigResources(access *broker.Access, req *kmsg.ListConfigResourcesRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListConfigResourcesResponse)
	if resp.ErrorCode = codeOf(authorizeCluster(access, describeBroker)); resp.ErrorCode != 0 || req.Version == 0 {
		return resp
	}
	asked := map[kmsg.ConfigResourceType]bool{}
	for _, number := range req.ResourceTypes {
		kind := kmsg.ConfigResourceType(number)
		if asked[kind] = true; !slices.Contains(configResourceTypes, kind) {
			resp.ErrorCode = codeUnsupportedVersion
			return resp
		}
	}
	add := func(kind kmsg.ConfigResourceType, name string) {
		if len(asked) == 0 || asked[kind] {
			resp.ConfigResources = append(resp.ConfigResources, kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: int8(kind)})
		}
	}
	for t := range access.Topics(metadata.ActionDescribeConfigs) {
		add(kmsg.ConfigResourceTypeTopic, t.Kafka.Name)
	}
	for _, n := range c.listedNodes(c.liveNodes()) {
		add(kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(n.ID)))
	}
	for _, q := range access.Catalog.Queues() {
		if len(q.Configs) > 0 && access.MayUseQueue(acl.DescribeConfigs, q.Name) {
			add(kmsg.ConfigResourceTypeGroupConfig, q.Name)
		}
	}
	return resp
}
