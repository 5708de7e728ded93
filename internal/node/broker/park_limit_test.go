package broker

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// A parked poll keeps the reply size limit of its transport when it is woken.
func TestWokenPollKeepsQUICLimit(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		producer, consumer := parkRig(t, nil)
		consumer.conn.peer.Transport = wire.TransportQUIC
		q, out := wire.AwaitMessages{PollMessages: pollOf(0, 0), Wait: 60_000}, new(Polled)
		q.Count = 2
		if later, err := consumer.conn.Await(&q, false, out, asked{consumer, 0}); !later || err != nil {
			t.Fatalf("parked %v, %v", later, err)
		}
		batch, err := wire.BuildBatch(nil, slices.Repeat([]wire.Message{{Payload: make([]byte, maxQUICReply/2)}}, 2))
		if err != nil {
			t.Fatal(err)
		}
		producer.want(&wire.SendMessages{Stream: q.Stream, Topic: q.Topic, Partitioning: wire.PartitionID(0), Batch: batch}, 0)
		err = consumer.next().Err
		defer out.Release()
		if err != nil || out.Count != 1 {
			t.Errorf("%d messages of %d bytes, %v", out.Count, out.Bytes, err)
		}
	})
}
