package protocol

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// The term is Kafka's leader epoch, and librdkafka ignores a leader with a lower one than it has seen under the name.
func TestRenamedTopicContinuesTheTermsOfItsName(t *testing.T) {
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n := fleet.StartNodes(f, nil)
		f.CreateTopic(0)
		f.Send(0, "before")
		stream, topic := wire.Name("s"), wire.Name("t")
		for _, oneDown := range []bool{false, true} {
			f.With(0, func(ctx context.Context, c *client.Client) error {
				err := c.UpdateTopic(ctx, "s", "t", "mistake", nil)
				if err == nil {
					_, err = c.CreateTopic(ctx, "s", "t", client.TopicConfig{Partitions: 1})
				}
				return err
			})
			n.Settled(stream, topic)
			seen := n.Group(0, stream, topic, 0).Status().Term
			if oneDown {
				n.Halt(2)
			}
			time.Sleep(time.Minute) // idle groups fall asleep
			f.With(0, func(ctx context.Context, c *client.Client) error {
				return errors.Join(c.DeleteTopic(ctx, "s", "t"), c.UpdateTopic(ctx, "s", "mistake", "t", nil))
			})
			for p := range uint32(fleet.JoinPartitions) {
				f.Await("a leader in a higher term", func() bool {
					st := n.Group(0, stream, topic, p).Status()
					return st.Term > seen && st.Leader != 0
				})
			}
		}
		n.Restart(2)
		f.Send(0, "after")
		n.Settled(stream, topic)
		f.Expect(2, "before", "after")
	})
}
