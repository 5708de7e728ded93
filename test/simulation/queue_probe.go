package simulation

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// probeQueue is the only worker of a second queue, so the stall bound applies to its deliveries. The locks are short, because a message
// whose reply was lost waits for its lock.
func probeQueue(a *actor) {
	const name = "probe-jobs"
	config := client.QueueConfig{
		LockDuration: time.Second, MaxDeliveries: 1000, Backoff: time.Millisecond, MaxBackoff: time.Millisecond,
		Configs: map[string]string{wire.QueueHoldRetention: "false"},
	}
	c := a.connect()
	defer a.closeClient(c)
	a.history.TimeReader(a.name, a.topic.name)
	q := c.Queue(stream, a.topic.name, name, client.WithPrefetch(100), client.WithErrorHandler(func(err error) { a.debug(a.name, "%v", err) }))
	for a.pause(300 * time.Millisecond) {
		if a.try("create", func(ctx context.Context) error { return c.EnsureQueue(ctx, stream, a.topic.name, name, config) }) != nil {
			continue
		}
		err := q.Work(a.ctx, func(_ context.Context, d client.Delivery) error {
			a.history.Read(model.Read{
				Reader: a.name, Partition: a.topic.partition(d.Partition), Span: a.since(a.now()), From: d.Offset,
				Records: []model.Record{a.record(a.topic, d.Received)}, Checks: model.NoSilentLoss,
			})
			a.succeeded()
			return nil
		})
		a.debug(a.name, "work: %v", err)
	}
}
