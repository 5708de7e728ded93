package server

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// The term is Kafka's leader epoch, and librdkafka ignores a leader with a lower one than it has seen under the name.
func TestRenamedTopicContinuesTheTermsOfItsName(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n := startNodes(f, nil)
		f.createTopic(0)
		f.send(0, "before")
		stream, topic := wire.Name("s"), wire.Name("t")
		for _, oneDown := range []bool{false, true} {
			f.with(0, func(ctx context.Context, c *client.Client) error {
				err := c.UpdateTopic(ctx, "s", "t", "mistake", nil)
				if err == nil {
					_, err = c.CreateTopic(ctx, "s", "t", client.TopicConfig{Partitions: 1})
				}
				return err
			})
			n.settled(stream, topic)
			seen := n.group(0, stream, topic, 0).Status().Term
			if oneDown {
				n.halt(2)
			}
			time.Sleep(time.Minute) // idle groups fall asleep
			f.with(0, func(ctx context.Context, c *client.Client) error {
				return errors.Join(c.DeleteTopic(ctx, "s", "t"), c.UpdateTopic(ctx, "s", "mistake", "t", nil))
			})
			for p := range uint32(joinPartitions) {
				f.await("a leader in a higher term", func() bool {
					st := n.group(0, stream, topic, p).Status()
					return st.Term > seen && st.Leader != 0
				})
			}
		}
		n.restart(2)
		f.send(0, "after")
		n.settled(stream, topic)
		f.expect(2, "before", "after")
	})
}
