package aclprobe

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
)

// addShareGroups uses a group whose id begins with the target's, because a consumer group cannot also be a share group.
func (l *list) addShareGroups(t Target) {
	id, member := t.Group+"-share", "stranger"
	l.add("AlterShareGroupOffsets", &kmsg.AlterShareGroupOffsetsRequest{GroupID: id, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: t.Topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}},
	}}, group(acl.Read), topic(acl.Read))
	l.add("ShareGroupHeartbeat", &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: id, MemberID: member, MemberEpoch: 1, SubscribedTopicNames: []string{t.Topic},
	}, group(acl.Read), topic(acl.Describe))
	l.add("ShareGroupDescribe", &kmsg.ShareGroupDescribeRequest{
		Version: 1, GroupIDs: []string{id}, IncludeAuthorizedOperations: true,
	}, group(acl.Describe))
	l.add("ShareFetch", &kmsg.ShareFetchRequest{
		Version: 2, GroupID: &id, MemberID: &member, MaxBytes: 1, MaxRecords: 1, BatchSize: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: t.TopicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}, group(acl.Read), topic(acl.Read))
	l.add("ShareAcknowledge", &kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: &id, MemberID: &member, ShareSessionEpoch: -1,
	}, group(acl.Read))
	l.add("DescribeShareGroupOffsets", &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{
		{GroupID: id, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: t.Topic, Partitions: []int32{0}}}},
	}}, group(acl.Describe), topic(acl.Describe))
	l.addConfigs("a group", kmsg.ConfigResourceTypeGroupConfig, id, group)
	l.add("ListConfigResources", &kmsg.ListConfigResourcesRequest{Version: 1}, cluster(acl.DescribeConfigs))
	l.add("DeleteShareGroupOffsets", &kmsg.DeleteShareGroupOffsetsRequest{
		GroupID: id, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: t.Topic}},
	}, group(acl.Delete), topic(acl.Read))
	l.add("DeleteGroups of a share group", &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{id}}, group(acl.Delete))
}
