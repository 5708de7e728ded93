package server

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

// joinClassicAlone makes a member with the classic protocol the only one of a group.
func joinClassicAlone(c *kafkaConn, group, topic string) (member string, generation int32) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	joined := c.call(&kmsg.JoinGroupRequest{
		Version: 3, Group: group, SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 45_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}).(*kmsg.JoinGroupResponse)
	c.call(&kmsg.SyncGroupRequest{Group: group, MemberID: joined.MemberID, Generation: joined.Generation})
	return joined.MemberID, joined.Generation
}

func TestRenameFencesTheReadersOfItsNewName(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		f.start(0, withKafka)
		k := newRawKafka(f, 0)
		k.createTopic("successor")
		k.createTopic("other")
		reader := func(topic string) (commit func() int16) {
			c := k.at(k.coordinator(groupKey, topic)())
			member, generation := joinClassicAlone(c, topic, topic)
			return func() int16 {
				return c.call(&kmsg.OffsetCommitRequest{
					Version: 9, Group: topic, MemberID: member, Generation: generation,
					Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}}}},
				}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
			}
		}
		rename := func(from, to string) {
			f.with(0, func(ctx context.Context, c *client.Client) error {
				return c.UpdateTopic(ctx, metadata.KafkaStream, from, to, nil)
			})
		}
		commit, commitOther := reader("t"), reader("other")
		k.want("a commit before the rename", commit(), nil)
		rename("t", "retired")
		rename("successor", "t")
		k.want("a commit of the old position", commit(), kerr.UnknownMemberID)
		k.want("a commit in another topic", commitOther(), nil)
		k.want("a commit after joining again", reader("t")(), nil)
	})
}
