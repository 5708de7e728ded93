package client_test

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestRenamedTopicIsFoundAfterAFailover(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		cluster := whippettest.StartCluster(t, 3)
		r := &topicRig{T: t, ctx: timeout(t, time.Minute)}
		c, err := client.Connect(r.ctx, cluster.ConnectionString(), client.WithDialer(cluster))
		r.must(err)
		defer c.Close()
		_, err = c.CreateStream(r.ctx, streamName)
		r.must(err)
		_, err = c.CreateTopic(r.ctx, streamName, "old", client.TopicConfig{Partitions: 3})
		r.must(err)
		use := func(topic string) {
			t.Helper()
			for partition := range uint32(3) {
				_, err := c.Send(r.ctx, streamName, topic, wire.PartitionID(partition), client.Message{Payload: []byte("m")})
				r.must(err)
				r.must(c.StoreConsumerOffset(r.ctx, wire.SingleConsumer(wire.ID(1)), streamName, topic, partition, 0))
			}
		}
		use("old")
		r.must(c.UpdateTopic(r.ctx, streamName, "old", "new", nil))
		use("new")
		cluster.Nodes()[2].Kill()
		use("new")
	})
}
