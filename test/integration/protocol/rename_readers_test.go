package protocol

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// joinClassicAlone makes a member with the classic protocol the only one of a group.
func joinClassicAlone(c *fleet.KafkaConn, group, topic string) (member string, generation int32) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	joined := c.Call(&kmsg.JoinGroupRequest{
		Version: 3, Group: group, SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 45_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}).(*kmsg.JoinGroupResponse)
	c.Call(&kmsg.SyncGroupRequest{Group: group, MemberID: joined.MemberID, Generation: joined.Generation})
	return joined.MemberID, joined.Generation
}

func TestRenameFencesTheReadersOfItsNewName(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.Start(0, fleet.WithKafka)
		k := fleet.NewRawKafka(f, 0)
		k.CreateTopic("successor")
		k.CreateTopic("other")
		reader := func(topic string) (commit func() int16) {
			c := k.At(k.Coordinator(fleet.GroupKey, topic)())
			member, generation := joinClassicAlone(c, topic, topic)
			return func() int16 {
				return c.Call(&kmsg.OffsetCommitRequest{
					Version: 9, Group: topic, MemberID: member, Generation: generation,
					Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}}}},
				}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
			}
		}
		rename := func(from, to string) {
			f.With(0, func(ctx context.Context, c *client.Client) error {
				return c.UpdateTopic(ctx, metadata.KafkaStream, from, to, nil)
			})
		}
		commit, commitOther := reader("t"), reader("other")
		k.Want("a commit before the rename", commit(), nil)
		rename("t", "retired")
		rename("successor", "t")
		k.Want("a commit of the old position", commit(), kerr.UnknownMemberID)
		k.Want("a commit in another topic", commitOther(), nil)
		k.Want("a commit after joining again", reader("t")(), nil)
	})
}
