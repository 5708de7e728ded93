package queue

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/deadletter"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/wire"
)

func delayTest(t *testing.T, test func(*queueRig)) {
	t.Helper()
	queueTest(t, func(k *queueRig) {
		k.Must(&wire.CreateTopic{Stream: wire.Name("s"), Name: "dead", PartitionsCount: 1})
		k.configure(wire.QueueDeadLetterTopic, "s/dead", wire.QueueAllowDelays, "true", wire.QueueLockDuration, "86400000")
		test(k)
	})
}

func after(d time.Duration) string { return time.Now().Add(d).Format(time.RFC3339Nano) }

// job returns a message with a header deliver-at for each time.
func job(key string, times ...string) (m wire.Message) {
	var headers []kafkarecord.Header
	for _, at := range times {
		headers = append(headers, kafkarecord.Header{Name: []byte("deliver-at"), Value: []byte(at)})
	}
	m.Payload, m.HeadersBytes = kafkarecord.Encode([]byte(key), []byte("job"), headers)
	return m
}

func (k *queueRig) produce(messages ...wire.Message) {
	batch, err := wire.BuildBatch(nil, messages)
	k.Require(err)
	k.Produce(k.part, recordbatch.AppendRecords(nil, batch, 0), store.Submit{})
}

func TestDelayedMessagesWaitInEveryForm(t *testing.T) {
	for name, send := range map[string]func(*queueRig, ...wire.Message){"Iggy": (*queueRig).send, "Kafka": (*queueRig).produce} {
		for _, kafka := range []bool{false, true} {
			t.Run(fmt.Sprint("from ", name, ", to Kafka: ", kafka), func(t *testing.T) {
				delayTest(t, func(k *queueRig) {
					expect := func(want ...wire.DeliveredRange) {
						k.T.Helper()
						if got := k.acquire(Acquire{Count: 9, Kafka: kafka, WholeBatches: kafka}).Ranges; !slices.Equal(got, want) {
							k.T.Fatalf("got %v, want %v", got, want)
						}
					}
					first := func(offset uint64, count uint32) wire.DeliveredRange {
						return wire.DeliveredRange{Offset: offset, Count: count, Deliveries: 1}
					}
					send(k, job("a", after(time.Second)), job("b"), job("c", after(-time.Hour)), job("d", "x", after(0), after(1950*time.Millisecond)))
					expect(first(1, 2))
					k.pass(999 * time.Millisecond)
					expect()
					k.pass(101 * time.Millisecond)
					expect(first(0, 1))
					k.pass(849 * time.Millisecond)
					expect()
					k.pass(101 * time.Millisecond)
					expect(first(3, 1))
				})
			})
		}
	}
}

func TestDelayIsCheckedToTheEndOfAKafkaBatch(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		k.produce(job("a"), job("b", after(time.Hour)), job("c"))
		if got := k.acquire(Acquire{Count: 1, Kafka: true, WholeBatches: true}); got.Count != 2 || k.status().Delayed != 1 {
			t.Errorf("got %v", got.Ranges)
		}
	})
}

func TestDelayHoldsUpItsKey(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		k.configure(wire.QueueOrderByKey, "true")
		k.send(job("a", after(time.Minute)), job("a"), job("b"))
		k.ack(k.expect(9, "2"), 2, wire.AckAccept, 0)
		k.pass(30 * time.Second)
		k.expectCounts(wire.QueueCounts{Backlog: 2, Delayed: 1})
		k.pass(31 * time.Second)
		k.ack(k.expect(9, "0"), 0, wire.AckAccept, 0)
		k.expect(9, "1")
	})
}

func TestDelayWakesAWaiterOnce(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		due := time.Now().Add(1234 * time.Millisecond)
		k.send(job("a", after(time.Until(due))))
		k.expect(9, "")
		woken := make(chan struct{})
		k.queue().Wait(func() { close(woken) })
		<-woken
		if late := time.Since(due); late < 0 || late > 100*time.Millisecond {
			t.Errorf("woken %v after the delivery time", late)
		}
		k.expect(9, "0")
	})
}

func TestDelayFollowsTheWallClock(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		setClock := func(skew time.Duration) {
			k.skew.Store(int64(skew))
			k.pass(time.Second)
		}
		k.send(job("a", after(time.Minute)), job("b", after(20*time.Minute)))
		k.expect(9, "")
		setClock(50 * time.Second)
		k.restart() // which continues the delay by the wrong clock
		k.expect(9, "")
		setClock(0)
		k.pass(50 * time.Second)
		k.expect(9, "")
		k.pass(9 * time.Second)
		k.expect(9, "0")
		setClock(20 * time.Minute)
		k.expect(9, "1")
	})
}

func TestLongDelayOfAnOrderedQueueIsLoggedInSteps(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		k.configure(wire.QueueOrderByKey, "true")
		k.send(job("a", after(wire.MaxScheduleDelay)))
		k.expect(9, "")
		k.pass(30 * time.Minute) // half of the time for which an inactive queue holds retention back
		k.expectCounts(wire.QueueCounts{Backlog: 1, Delayed: 1})
		if !k.available() {
			t.Error("the message is not read again")
		}
		k.expect(9, "")
		k.configure(wire.QueueAllowDelays, "false")
		k.pass(30 * time.Minute)
		k.expect(9, "0")
	})
	for keepUnread, want := range map[time.Duration]time.Duration{
		0: 24 * time.Hour, time.Millisecond: time.Second, 30 * time.Second: 15 * time.Second, 1 << 62: 24 * time.Hour,
	} {
		if got := (&Config{KeepUnread: keepUnread}).delayStep(); got != microseconds(want) {
			t.Errorf("with a hold of %v, a step has %d µs", keepUnread, got)
		}
	}
}

func TestInvalidTimeIsRejectedWithItsReason(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		k.sink.err = errors.New("unavailable")
		k.produce(job("a", "1700000000"), job("b", ""), job("c", after(401*24*time.Hour)), job("d"))
		k.ack(k.expect(9, "3"), 3, wire.AckAccept, 0)
		k.restart()
		k.queue()
		k.pass(time.Second)
		k.expectCounts(wire.QueueCounts{DeadLettered: 3})
		for i, want := range []string{`got "1700000000"`, `got ""`, "more than 400 days"} {
			if l := k.sink.letters[i]; l.Deliveries != 0 || !strings.Contains(l.Reason, want) {
				t.Errorf("dead letter %d has %d deliveries and the reason %q", i, l.Deliveries, l.Reason)
			}
		}
	})
}

func TestDeadLetterIsNotRejectedForItsTimeAgain(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		headers := deadletter.Origin{Stream: "s", Topic: "other"}.Headers(0, "invalid header")
		k.send(wire.Message{Payload: []byte("job"), Headers: append(headers, wire.Header(wire.HeaderDeliverAt, wire.StringValue("soon")))})
		k.expect(9, "0")
	})
}

func TestSmallRequestPassesManyDelayedMessages(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		k.produce(append(slices.Repeat([]wire.Message{job("a", after(time.Hour))}, 5000), job("b"))...)
		k.expect(1, "5000")
	})
}

func TestDelayedMessagesDoNotFillAReducedWindow(t *testing.T) {
	for name, reopen := range map[string]bool{"in the same term": false, "in the next term": true} {
		t.Run(name, func(t *testing.T) {
			delayTest(t, func(k *queueRig) {
				k.configure(wire.QueueOrderByKey, "true") // which keeps them in the window
				due := wire.Header(wire.HeaderDeliverAt, wire.StringValue(after(time.Hour)))
				keyless := wire.Message{Payload: []byte("job"), Headers: []wire.KeyValue{due}}
				delayed := slices.Repeat([]wire.Message{keyless}, 1000)
				k.produce(append(delayed, job("b"))...)
				k.ack(k.expect(2000, "1000"), 1000, wire.AckAccept, 0)
				k.account().Add(k.account().Size)
				defer k.account().Give(k.account().Size)
				if reopen {
					q := k.queue()
					q.mu.Lock()
					q.close(wire.ErrTransientNotAccepted)
					q.mu.Unlock()
				}
				k.produce(job("c"))
				k.expect(1, "1001")
				k.produce(append(delayed, job("d"))...)
				k.expect(1, "")
				s := k.status() // it also counts those that the scan has found beyond the window
				q := k.queue()
				q.mu.Lock()
				defer q.mu.Unlock()
				if inWindow := q.dispatcher.Delayed(); inWindow > 1000+reducedWindow || !strings.Contains(s.Problem, "account groups") {
					k.T.Errorf("the window keeps growing, to %d: %+v", inWindow, s)
				}
			})
		})
	}
}

func TestAgeCountsFromTheDeliveryTime(t *testing.T) {
	for _, worker := range []bool{false, true} {
		delayTest(t, func(k *queueRig) {
			expectAge := func(want time.Duration) {
				k.T.Helper()
				k.status() // without a worker, it takes two reads to pass the first messages
				if got := k.status().OldestAgeMillis; got != uint64(want.Milliseconds()) {
					k.T.Fatalf("with a worker: %t; the age is %d ms, want %v", worker, got, want)
				}
			}
			k.send(slices.Repeat([]wire.Message{job("a", after(5*time.Minute))}, timesPerStatus+1)...)
			k.send(job("b", after(2*time.Minute)))
			if worker {
				k.expect(9, "")
			}
			k.pass(time.Minute)
			expectAge(0)
			k.pass(90 * time.Second)
			expectAge(30 * time.Second)
			k.pass(160 * time.Second)
			expectAge(190 * time.Second) // of the message that has been due longest
			k.expect(1, "0")
			k.pass(time.Second)
			expectAge(191 * time.Second)
		})
	}
}

func TestQueueWithoutTheSettingIgnoresTheHeader(t *testing.T) {
	queueTest(t, func(k *queueRig) {
		k.send(job("a", after(time.Hour)), job("b", "x"))
		k.expect(9, "0 1")
	})
}

func TestActivityHasWorkersAndTheNextDueTime(t *testing.T) {
	delayTest(t, func(k *queueRig) {
		expect := func(idle, due time.Duration, scheduled uint64) {
			k.T.Helper()
			got := k.queue().activity()
			near := func(millis uint64, want time.Duration) bool {
				return (millis == 0) == (want == 0) && (time.Duration(millis)*time.Millisecond-want).Abs() < time.Second
			}
			if !got.Known || !near(got.IdleMillis, idle) || !near(got.NextDueMillis, due) || got.Scheduled != scheduled {
				k.T.Errorf("got %+v, want idle for %v, due in %v, %d scheduled", got, idle, due, scheduled)
			}
		}
		k.send(job("a"))
		held := k.acquire(Acquire{Count: 9})
		expect(0, 0, 0)
		k.send(job("b", after(30*24*time.Hour)))
		k.acquire(Acquire{Count: 9})
		expect(0, 30*24*time.Hour, 1)
		k.send(job("c", after(time.Minute)))
		k.acquire(Acquire{Count: 9})
		k.ack(held, 0, wire.AckAccept, 0)
		k.pass(10 * time.Second)
		expect(10*time.Second, 50*time.Second, 2)
	})
}
