package sourcetest

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareProtocol is the protocol type of a share group. Its committed offsets are its start offsets.
const ShareProtocol = "share"

// shareDefaults are Kafka's.
var shareDefaults = map[string]string{
	"share.auto.offset.reset": "latest", "share.isolation.level": "read_uncommitted", "share.record.lock.duration.ms": "30000",
	"share.session.timeout.ms": "45000",
}

// SetGroupType sets a group's protocol type and its configs, and creates the group if necessary.
func (s *Source) SetGroupType(group, protocol string, configs map[string]string) {
	s.change(func() {
		g := s.ensureGroup(group)
		g.protocol, g.configs = protocol, maps.Clone(configs)
	})
}

func (s *Source) findShareGroup(broker int32, name string) (*group, int16) {
	if g := s.groups[name]; g != nil && g.protocol == ShareProtocol {
		return g, coordinatorError(broker)
	}
	return new(group), cmp.Or(coordinatorError(broker), kerr.GroupIDNotFound.Code)
}

func (s *Source) describeShareGroups(broker int32, req *kmsg.ShareGroupDescribeRequest, resp *kmsg.ShareGroupDescribeResponse) {
	for _, name := range req.GroupIDs {
		g, code := s.findShareGroup(broker, name)
		members := slices.Repeat([]kmsg.ShareGroupDescribeResponseGroupMember{{SubscribedTopicNames: g.subscribed}}, g.members)
		resp.Groups = append(resp.Groups, kmsg.ShareGroupDescribeResponseGroup{GroupID: name, ErrorCode: code, Members: members})
	}
}

func (s *Source) shareOffsets(broker int32, req *kmsg.DescribeShareGroupOffsetsRequest, resp *kmsg.DescribeShareGroupOffsetsResponse) {
	for _, asked := range req.Groups {
		g, _ := s.findShareGroup(broker, asked.GroupID)
		described := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: asked.GroupID, ErrorCode: coordinatorError(broker)}
		for _, name := range slices.Sorted(maps.Keys(g.offsets)) {
			t := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: name}
			for _, id := range slices.Sorted(maps.Keys(g.offsets[name])) {
				p := kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{Partition: id, StartOffset: g.offsets[name][id], Lag: -1}
				t.Partitions = append(t.Partitions, p)
			}
			described.Topics = append(described.Topics, t)
		}
		resp.Groups = append(resp.Groups, described)
	}
}

func (s *Source) groupConfigs(name string) (configs []kmsg.DescribeConfigsResponseResourceConfig) {
	all, set := maps.Clone(shareDefaults), cmp.Or(s.groups[name], new(group)).configs
	maps.Copy(all, set)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		c := kmsg.DescribeConfigsResponseResourceConfig{Name: key, Value: new(all[key]), Source: kmsg.ConfigSourceDefaultConfig}
		if set[key] != "" {
			c.Source = kmsg.ConfigSourceGroupConfig
		}
		configs = append(configs, c)
	}
	return configs
}
