package queue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/state/share"
	"github.com/whippetmq/whippet/wire"
)

const day = 24 * time.Hour

// expectListed compares the keys and offsets of a listing, and returns the position after it.
func (k *queueRig) expectListed(from SchedulePosition, limit int, want string) (next SchedulePosition) {
	k.T.Helper()
	listed, err := k.queue().Scheduled(k.T.Context(), from, limit)
	k.Require(err)
	var got []string
	for _, m := range listed {
		got = append(got, fmt.Sprint(string(m.Key), m.Offset))
		next = SchedulePosition{m.DueMillis, m.Offset + 1}
	}
	if strings.Join(got, " ") != want {
		k.T.Fatalf("listed %v, want [%s]", got, want)
	}
	return next
}

func (k *queueRig) cancel(offset uint64, want CancelResult) {
	k.T.Helper()
	got, err := k.queue().Cancel(k.T.Context(), offset)
	if got != want || err != nil {
		k.T.Fatalf("canceling offset %d: %v, %v; want %v", offset, got, err, want)
	}
}

func TestDueJobPassesMoreScheduledOnesThanTheWindowHolds(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		const scheduled = share.MaxWindow + 1024
		for range scheduled / 1024 {
			k.produce(slices.Repeat([]wire.Message{job("a", after(7*day))}, 1024)...)
		}
		k.produce(job("b"))
		k.pass(time.Second)
		k.ack(k.expect(9, fmt.Sprint(scheduled)), scheduled, wire.AckAccept, 0)
		k.restart()
		k.send(job("c"))
		k.expect(9, fmt.Sprint(scheduled+1))
		s := k.status()
		if s.Delayed != scheduled || s.Problem != "" {
			k.T.Errorf("%+v", s)
		}
	})
}

func TestListingIsInTheOrderOfTime(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		k.send(job("a", after(3*day)), job("b"), job("c", after(time.Minute)), job("d", after(399*day)), job("e", after(3*day)))
		next := k.expectListed(SchedulePosition{}, 2, "c2 a0")
		k.restart()
		next = k.expectListed(next, 9, "e4 d3")
		k.expectListed(next, 9, "")
		k.pass(61 * time.Second)
		k.expectListed(SchedulePosition{}, 9, "a0 e4 d3")
	})
}

func TestCanceledMessageIsNeverDelivered(t *testing.T) {
	for _, ordered := range []string{"false", "true"} {
		t.Run("ordered: "+ordered, func(t *testing.T) {
			delayTest(t, func(k *queueRig) {
				k.configure(wire.QueueOrderByKey, ordered)
				k.send(job("a", after(time.Minute)), job("b"), job("c", after(time.Minute)), job("d", after(time.Second)))
				k.cancel(0, Canceled) // before any scan
				k.cancel(0, AlreadyFinished)
				k.cancel(1, NotScheduled)
				k.cancel(4, NoSuchMessage)
				k.pass(2 * time.Second)
				k.ack(k.expect(1, "1"), 1, wire.AckAccept, 0)
				held := k.expect(1, "3")
				k.cancel(3, NotScheduled)
				k.ack(held, 3, wire.AckAccept, 0)
				k.restart()
				k.expectListed(SchedulePosition{}, 9, "c2")
				k.pass(time.Minute)
				k.expect(9, "2")
			})
		})
	}
}

func TestCancelingAKeySparesItsDueMessages(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		k.send(job("a", after(day)), job("b", after(day)), job("a"), job("a", after(30*day)))
		k.pass(time.Second)
		k.restart() // which forgets the keys
		k.cancelKey("a", 2)
		k.cancelKey("a", 0)
		k.expectListed(SchedulePosition{}, 9, "b1")
		k.expect(9, "2")
	})
}

func TestStatusCountsTheJobsBehindAScheduledOne(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		k.configure(wire.QueueOrderByKey, "true")
		k.send(append([]wire.Message{job("a", after(29*day)), job("b", after(day))}, slices.Repeat([]wire.Message{job("a")}, 100)...)...)
		k.expect(9, "")
		a := k.queue().activity()
		if a.Scheduled != 2 || a.Blocked != 100 || (time.Duration(a.BlockedMillis)*time.Millisecond).Round(time.Second) != 29*day {
			k.T.Errorf("%+v", a)
		}
		k.cancel(0, Canceled)
		k.expect(9, "2")
		a = k.queue().activity()
		if a.Scheduled != 1 || a.Blocked != 0 {
			k.T.Errorf("%+v", a)
		}
	})
}

// The rig keeps unread messages for an hour.
func TestRetentionWaitsForTheDeliveryTimeWithoutAWorker(t *testing.T) {
	for wait, want := range map[time.Duration]string{5*time.Hour + 50*time.Minute: "0", 6*time.Hour + 30*time.Minute: ""} {
		t.Run(wait.String(), func(t *testing.T) {
			delayTest(t, func(k *queueRig) {
				k.ConfigureTopic("message_expiry", "1s")
				k.send(job("a", after(5*time.Hour)))
				k.pass(wait)
				k.expect(9, want)
			})
		})
	}
}

func TestMessagesBeyondTheScheduleLimitAreDeadLettered(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		k.send(job("a", after(time.Minute)))
		k.pass(time.Second)
		account := &k.Memory[memory.Schedules]
		account.Add(account.Size)
		defer account.Give(account.Size)
		k.send(job("b", after(time.Minute)), job("c"))
		k.ack(k.expect(9, "2"), 2, wire.AckAccept, 0)
		k.pass(time.Minute)
		k.expect(9, "0")
		if len(k.sink.letters) != 1 || k.sink.letters[0].Reason != share.ScheduleFull {
			k.T.Errorf("%+v", k.sink.letters)
		}
	})
}

func TestTurningDelaysOffReleasesScheduledMessages(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		k.send(job("a", after(30*day)), job("b", after(30*day)))
		k.cancel(0, Canceled)
		k.pass(time.Second)
		k.configure(wire.QueueAllowDelays, "false")
		k.pass(time.Second)
		k.expect(9, "1")
	})
}

func (k *queueRig) cancelKey(key string, want uint64) {
	k.T.Helper()
	canceled, err := k.queue().CancelKey(k.T.Context(), []byte(key))
	if canceled != want || err != nil {
		k.T.Fatalf("canceled %d, %v; want %d", canceled, err, want)
	}
}

func TestCancellationNeedsNoRoomInTheSchedule(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		account := &k.Memory[memory.Schedules]
		account.Add(account.Size)
		k.send(job("a", after(time.Minute)), job("b", after(time.Minute)), job("a"), job("c", after(time.Minute)))
		k.cancelKey("a", 1)
		k.cancel(1, Canceled)
		account.Give(account.Size)
		k.pass(2 * time.Minute)
		k.expect(1, "2")
		k.expect(9, "3")
	})
}

func TestCancelingAKeyTakesSeveralCommits(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		const batches = 3 * cancelsPerCommit / 500
		for range batches {
			k.produce(slices.Repeat([]wire.Message{job("a", after(day)), job("b", after(day))}, 500)...)
		}
		k.cancelKey("a", batches*500)
		k.restart()
		k.expectListed(SchedulePosition{}, 2, "b1 b3")
		k.cancelKey("b", batches*500)
		k.expectCounts(wire.QueueCounts{})
	})
}

func TestTimetableTakesNoMemoryOfTheGroups(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		k.expect(1, "")
		before := k.account().Used()
		for range 20 {
			k.produce(slices.Repeat([]wire.Message{job("a", after(day))}, 1000)...)
		}
		k.pass(time.Second)
		groups := k.account().Used() - before
		schedules := k.Memory[memory.Schedules].Used()
		if groups > 4096 || schedules < 14*20_000 {
			k.T.Errorf("%d bytes of groups, %d of schedules", groups, schedules)
		}
	})
}

func TestCancellationWaitsForAnEarlierTransaction(t *testing.T) {
	for name, cancel := range map[string]func(context.Context, *Local) (bool, error){
		"by offset": func(ctx context.Context, q *Local) (bool, error) {
			result, err := q.Cancel(ctx, 1)
			return result == Canceled, err
		},
		"by key": func(ctx context.Context, q *Local) (bool, error) {
			count, err := q.CancelKey(ctx, []byte("a"))
			return count == 1, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			delayTest(t, func(k *queueRig) {
				end := k.write(1, kafkaBatch, 1)
				k.send(job("a", after(day)))
				canceled, err := cancel(k.T.Context(), k.queue())
				if canceled || !errors.Is(err, errHidden) {
					k.T.Fatalf("while the transaction is open: %t, %v", canceled, err)
				}
				time.AfterFunc(time.Second, func() { end(false) })
				canceled, err = cancel(k.T.Context(), k.queue())
				if !canceled || err != nil {
					k.T.Fatalf("as the transaction ends: %t, %v", canceled, err)
				}
				k.expectListed(SchedulePosition{}, 9, "")
			})
		})
	}
}
