package services

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

func TestPlannedMovesKeepQueueLocks(t *testing.T) {
	t.Parallel()
	transfer := func(f *fleet.Fleet) {
		f.With(1, func(ctx context.Context, c *client.Client) error {
			_, err := c.TransferLeader(ctx, wire.TransferLeader{Kind: wire.TransferPartition, Stream: wire.Name("s"), Topic: wire.Name("t")})
			return err
		})
	}
	for name, test := range map[string]struct {
		factor string
		move   func(*fleet.Fleet)
	}{
		"transfer":               {"3", transfer},
		"shutdown":               {"3", func(f *fleet.Fleet) { f.Stop(2) }},
		"removal":                {"2", func(f *fleet.Fleet) { f.Remove(1, 2) }},
		"move of a sole replica": {"1", func(f *fleet.Fleet) { f.Remove(1, 2) }},
		"restart of a sole replica": {"1", func(f *fleet.Fleet) {
			f.Stop(2)
			f.Start(2, fleet.Joining(1))
			f.AwaitReady()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				factor := func(c *server.Config) { c.Cluster.ReplicationFactor = test.factor }
				f.Start(1, fleet.First, factor)
				f.Start(2, fleet.Joining(1), factor)
				f.Start(3, fleet.Joining(1), factor)
				f.Settle()
				f.CreateTopic(1)
				f.Send(1, "a")
				c := f.Connect(1)
				if err := c.CreateQueue(t.Context(), "s", "t", "q", client.QueueConfig{LockDuration: time.Hour}); err != nil {
					t.Fatal(err)
				}
				q := c.Queue("s", "t", "q")
				var renewals []wire.Acknowledgement
				for range fleet.JoinPartitions {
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

func TestQueueProgressSurvivesAPowerFailure(t *testing.T) {
	t.Parallel()
	fleet.RunPowerRig(t, func(t *testing.T, r *fleet.PowerRig) {
		c := r.Connect(1)
		if err := c.CreateQueue(t.Context(), "kafka", "t", "q", client.QueueConfig{}); err != nil {
			t.Fatal(err)
		}
		q := c.Queue("kafka", "t", "q")
		work := func(want ...string) {
			t.Helper()
			var got []string
			for range want {
				jobs, err := q.Receive(t.Context(), 1, time.Minute)
				if len(jobs) != 1 {
					t.Fatalf("no job after %q: %v", got, err)
				}
				got = append(got, string(jobs[0].Payload))
				if err := q.Acknowledge(t.Context(), jobs[0].Accept()); err != nil {
					t.Fatal(err)
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("received %q, want %q", got, want)
			}
		}
		r.ProduceJobs(0, "a", "b", "c")
		time.Sleep(time.Minute) // the jobs reach the disks in any case
		work("a", "b")
		r.FailPower()
		r.ProduceJobs(0, "d")
		work("c", "d")
		if jobs, err := q.Receive(t.Context(), 1, 2*time.Minute); len(jobs) > 0 || err != nil {
			t.Errorf("%d jobs were delivered again: %v", len(jobs), err)
		}
	})
}
