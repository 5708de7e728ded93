package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func createExpiringTopic(f *fleet.Fleet, i int, retention time.Duration) {
	f.T.Helper()
	f.With(i, func(ctx context.Context, c *client.Client) error {
		_, err := c.CreateStream(ctx, "s")
		if err == nil {
			_, err = c.CreateTopic(ctx, "s", "t", client.TopicConfig{Partitions: fleet.JoinPartitions, Expiry: retention})
		}
		return err
	})
}

// sendStampedNow sends a message to each partition, and checks that it gets the true time.
func sendStampedNow(f *fleet.Fleet, i int, text string) {
	f.T.Helper()
	before := time.Now()
	f.Send(i, text)
	f.With(i, func(ctx context.Context, c *client.Client) error {
		for p := range uint32(fleet.JoinPartitions) {
			polled, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Partition: p, Strategy: wire.FromLast(), Count: 1})
			if err != nil {
				return err
			}
			for m := range polled.Messages() {
				if wrong := time.UnixMicro(int64(m.Timestamp)).Sub(before); wrong.Abs() > 10*time.Second {
					return fmt.Errorf("the timestamp of %q in partition %d is wrong by %v", m.Payload, p, wrong)
				}
			}
		}
		return nil
	})
}

func TestMessagesSentAfterAClockCorrectionSurviveARestart(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		set := f.SkewClock(1, -8*fleet.ClockDay)
		f.Start(1, fleet.CheckingRetentionOften)
		createExpiringTopic(f, 1, 7*fleet.ClockDay)
		set(0)
		sendStampedNow(f, 1, "after")
		f.Stop(1)
		f.Start(1, fleet.CheckingRetentionOften)
		time.Sleep(5 * time.Second)
		f.Expect(1, "after")
	})
}

// After a reconnection, the consumer must not take a newer timestamp at a lower offset for a log that has been rewritten.
func TestConsumerDoesNotGoBackAfterAClockStep(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		set := f.SkewClock(1, 0)
		f.Start(1)
		createExpiringTopic(f, 1, fleet.ClockDay)
		f.Send(1, "before")
		set(-time.Hour)
		f.Send(1, "past")
		set(0)

		ctx, cancel := context.WithTimeout(t.Context(), fleet.Patience)
		defer cancel()
		consumer := f.Connect(1).Consumer("s", "t", "reader", client.WithPartitions(0), client.WithoutPrefetch())
		var got []string
		for m, err := range consumer.Messages(ctx) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, string(m.Payload))
			if len(got) == 3 {
				break
			}
			if len(got) == 2 {
				f.Stop(1)
				f.Start(1)
				f.Send(1, "after")
			}
		}
		if want := "[before past after]"; fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	})
}

func TestTimestampsReturnFromTheFuture(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		set := f.SkewClock(1, 365*fleet.ClockDay)
		f.Start(1, fleet.CheckingRetentionOften)
		createExpiringTopic(f, 1, time.Minute)
		f.Send(1, "future")
		f.Stop(1)
		set(0)
		f.Start(1, fleet.CheckingRetentionOften)
		sendStampedNow(f, 1, "now")
		time.Sleep(45 * time.Second)
		f.Expect(1, "future", "now")
		time.Sleep(20 * time.Second)
		f.Expect(1)
	})
}

func TestClockStepsDeleteNothingEarly(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		set := f.SkewClock(1, 0)
		f.Start(1, fleet.CheckingRetentionOften)
		createExpiringTopic(f, 1, time.Minute)
		set(-fleet.ClockDay)
		f.Send(1, "behind")
		set(0)
		sendStampedNow(f, 1, "right")
		set(fleet.ClockDay)
		set(0)
		f.Expect(1, "behind", "right")
		time.Sleep(65 * time.Second)
		f.Expect(1)
	})
}

// Node 1 is the preferred primary of some partitions, and leads the metadata.
func TestNodeWithAWrongClockDestroysNothing(t *testing.T) {
	t.Parallel()
	for _, wrong := range []time.Duration{8 * fleet.ClockDay, -8 * fleet.ClockDay} {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			set := f.SkewClock(1, wrong)
			for i := 1; i <= 3; i++ {
				f.Start(i, fleet.Founder(i, 3), fleet.CheckingRetentionOften)
			}
			f.Settle()
			f.Await("the comparison of the clocks", func() bool { return f.Running[1].ClockStatus().Outvoted })
			time.Sleep(2 * time.Second)
			createExpiringTopic(f, 2, 7*fleet.ClockDay)
			sendStampedNow(f, 2, "kept")
			if s := f.Running[2].ClockStatus(); !s.Trusted {
				t.Errorf("a correct node: %+v", s)
			}
			f.Stop(1)
			f.Start(1, fleet.Founder(1, 3), fleet.CheckingRetentionOften)
			f.Settle()
			time.Sleep(15 * time.Second)
			f.Expect(2, "kept")
			if set(0); !f.Running[1].ClockStatus().Trusted {
				t.Errorf("after the correction: %+v", f.Running[1].ClockStatus())
			}
		})
	}
}
