package server

import (
	"context"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func TestPlannedMovesKeepQueueLocks(t *testing.T) {
	t.Parallel()
	transfer := func(f *fleet) {
		f.with(1, func(ctx context.Context, c *client.Client) error {
			_, err := c.TransferLeader(ctx, wire.TransferLeader{Kind: wire.TransferPartition, Stream: wire.Name("s"), Topic: wire.Name("t")})
			return err
		})
	}
	for name, test := range map[string]struct {
		factor string
		move   func(*fleet)
	}{
		"transfer":               {"3", transfer},
		"shutdown":               {"3", func(f *fleet) { f.stop(2) }},
		"removal":                {"2", func(f *fleet) { f.remove(1, 2) }},
		"move of a sole replica": {"1", func(f *fleet) { f.remove(1, 2) }},
		"restart of a sole replica": {"1", func(f *fleet) {
			f.stop(2)
			f.start(2, joining(1))
			f.awaitReady()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, f *fleet) {
				factor := func(c *Config) { c.Cluster.ReplicationFactor = test.factor }
				f.start(1, first, factor)
				f.start(2, joining(1), factor)
				f.start(3, joining(1), factor)
				f.settle()
				f.createTopic(1)
				f.send(1, "a")
				c := f.connect(1)
				if err := c.CreateQueue(t.Context(), "s", "t", "q", client.QueueConfig{LockDuration: time.Hour}); err != nil {
					t.Fatal(err)
				}
				q := c.Queue("s", "t", "q")
				var renewals []wire.Acknowledgement
				for range joinPartitions {
					got, err := q.Receive(t.Context(), 1, time.Minute)
					if len(got) != 1 {
						t.Fatal(got, err)
					}
					renewals = append(renewals, got[0].Renew())
				}
				test.move(f)
				if err := q.Acknowledge(t.Context(), renewals...); err != nil {
					t.Error(err)
				}
				if got, err := q.Receive(t.Context(), 1, time.Second); len(got) > 0 || err != nil {
					t.Errorf("%d messages were delivered again: %v", len(got), err)
				}
			})
		})
	}
}
