package server

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

func createExpiringTopic(f *fleet, i int, retention time.Duration) {
	f.t.Helper()
	f.with(i, func(ctx context.Context, c *client.Client) error {
		_, err := c.CreateStream(ctx, "s")
		if err == nil {
			_, err = c.CreateTopic(ctx, "s", "t", client.TopicConfig{Partitions: joinPartitions, Expiry: retention})
		}
		return err
	})
}

// sendStampedNow sends a message to each partition, and checks that it gets the true time.
func sendStampedNow(f *fleet, i int, text string) {
	f.t.Helper()
	before := time.Now()
	f.send(i, text)
	f.with(i, func(ctx context.Context, c *client.Client) error {
		for p := range uint32(joinPartitions) {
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
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		set := f.skewClock(1, -8*clockDay)
		f.start(1, checkingRetentionOften)
		createExpiringTopic(f, 1, 7*clockDay)
		set(0)
		sendStampedNow(f, 1, "after")
		f.stop(1)
		f.start(1, checkingRetentionOften)
		time.Sleep(5 * time.Second)
		f.expect(1, "after")
	})
}

func TestTimestampsReturnFromTheFuture(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		set := f.skewClock(1, 365*clockDay)
		f.start(1, checkingRetentionOften)
		createExpiringTopic(f, 1, time.Minute)
		f.send(1, "future")
		f.stop(1)
		set(0)
		f.start(1, checkingRetentionOften)
		sendStampedNow(f, 1, "now")
		time.Sleep(45 * time.Second)
		f.expect(1, "future", "now")
		time.Sleep(20 * time.Second)
		f.expect(1)
	})
}

func TestClockStepsDeleteNothingEarly(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		set := f.skewClock(1, 0)
		f.start(1, checkingRetentionOften)
		createExpiringTopic(f, 1, time.Minute)
		set(-clockDay)
		f.send(1, "behind")
		set(0)
		sendStampedNow(f, 1, "right")
		set(clockDay)
		set(0)
		f.expect(1, "behind", "right")
		time.Sleep(65 * time.Second)
		f.expect(1)
	})
}

// Node 1 is the preferred primary of some partitions, and leads the metadata.
func TestNodeWithAWrongClockDestroysNothing(t *testing.T) {
	t.Parallel()
	for _, wrong := range []time.Duration{8 * clockDay, -8 * clockDay} {
		inVirtualTime(t, func(t *testing.T, f *fleet) {
			set := f.skewClock(1, wrong)
			for i := 1; i <= 3; i++ {
				f.start(i, founder(i, 3), checkingRetentionOften)
			}
			f.settle()
			f.await("the comparison of the clocks", func() bool { return f.running[1].ClockStatus().Outvoted })
			time.Sleep(2 * time.Second)
			createExpiringTopic(f, 2, 7*clockDay)
			sendStampedNow(f, 2, "kept")
			if s := f.running[2].ClockStatus(); !s.Trusted {
				t.Errorf("a correct node: %+v", s)
			}
			f.stop(1)
			f.start(1, founder(1, 3), checkingRetentionOften)
			f.settle()
			time.Sleep(15 * time.Second)
			f.expect(2, "kept")
			if set(0); !f.running[1].ClockStatus().Trusted {
				t.Errorf("after the correction: %+v", f.running[1].ClockStatus())
			}
		})
	}
}
