package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// delayStream selects the random numbers of delays, so that they leave the rest of a seed's plan as it is.
	delayStream = 0x64656c6179
	// longDelaysBelow is the send from which no delay is long, so that the long ones fit into a reduced window.
	longDelaysBelow = 1000
	// monthName names the stream, the topic and the queue of Queue.Month.
	monthName = "month"
	day       = 24 * time.Hour

	invalidTimeRejected = "queue: a message with an invalid time was dead-lettered"
	longDelayEnded      = "queue: a long delay outlasted the faults"
	monthPassed         = "queue: a delay outlasted the retention"
)

// addDelays lets half of the queues allow delays. A queue is created before an upgrade, when the cluster lacks the setting.
func addDelays(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, delayStream))
	if p.Queue == nil || p.Cluster.Version != 0 || !oneIn(rng, 2) {
		return
	}
	p.Queue.Delays = true
	p.Queue.DeadLetters = true
	p.Queue.HoldRetention = true
	p.Queue.Month = p.Mirror == nil && oneIn(rng, 3)
}

// deliverAt chooses the delivery time of a send to the queue's topic, and tells the model. It returns "" for none, and the same value
// for each call. A message with a long delay has no key, since it would hold up the others of an ordered queue.
func (w *world) deliverAt(s *model.Send) string {
	if w.plan.Queue == nil || !w.plan.Queue.Delays || s.Partition.Topic != w.topics[0].name {
		return ""
	}
	rng := w.newRand(delayStream + uint64(s.ID))
	delay := 1 + upTo(rng, 12*time.Second)
	switch choice := rng.IntN(40); {
	case choice == 0:
		w.history.ScheduleInvalid(s)
		return pick(rng, "1700000000", "2030-01-01T00:00:00")
	case choice <= 2 && s.Key == "" && s.ID < longDelaysBelow:
		delay = pick(rng, time.Hour, 9*day, wire.MaxScheduleDelay-time.Second)
	case choice > 12:
		return ""
	}
	return w.began.Add(w.history.Schedule(s, delay)).Format(time.RFC3339Nano)
}

func (w *world) delayHeaders(s *model.Send) wire.Headers {
	if at := w.deliverAt(s); at != "" {
		return wire.Headers{wire.Header(wire.HeaderDeliverAt, wire.StringValue(at))}
	}
	return nil
}

// drainDelays has the last worker accept all messages that are due. It then steps all clocks past the longest delay, until restore.
func (w *world) drainDelays(c *client.Client) (restore func()) {
	w.drainUntil(c, func(p model.Partition, progress wire.QueuePartition) bool {
		// A retried send may have been stored twice.
		waits := progress.Backlog == progress.Delayed && progress.Backlog <= 2*w.history.Scheduled(p)
		if waits {
			w.rec.saw(longDelayEnded)
		}
		return waits
	})
	const skew = wire.MaxScheduleDelay + day
	w.log("operator", "steps all clocks by %v", skew)
	corrected := w.history.ClockWrong(skew)
	w.clockLead.Add(int64(skew))
	return func() {
		w.clockLead.Add(-int64(skew))
		sleep(w.ctx, time.Second) // for the nodes to notice
		corrected()
	}
}

// passMonth checks the longest delay under a retention of one day. The cluster is down for most of the time, which costs no simulation,
// but never for as long as a queue's hold on retention lasts.
func (w *world) passMonth() {
	due := w.scheduleReminder()
	for _, pause := range []time.Duration{5 * day, 5 * day, 5 * day, 5 * day, 5 * day, 5*day - time.Hour, time.Hour} {
		w.skipTime(pause)
		w.awaitReminder(due)
	}
	w.insist("await the expiry of the finished reminder", func(ctx context.Context, c *client.Client) error {
		t, err := c.DescribeKafkaTopic(ctx, monthName+"."+monthName)
		if err == nil && t.Partitions[0].Start == 0 {
			return errors.New("retention has deleted nothing")
		}
		return err
	})
	w.rec.saw(monthPassed)
	w.deleteOwnStream(monthName)
}

// nodeTime returns the time by the nodes' clocks, while none is wrong.
func (w *world) nodeTime() time.Time { return time.Now().Add(time.Duration(w.clockLead.Load())) }

func (w *world) scheduleReminder() (due time.Time) {
	w.insist("create the queue of reminders", func(ctx context.Context, c *client.Client) error {
		_, topicErr := c.EnsureTopic(ctx, monthName, monthName, client.TopicConfig{Expiry: day})
		_, deadErr := c.EnsureTopic(ctx, monthName, "dead", client.TopicConfig{})
		_, rollErr := c.ConfigureKafkaTopic(ctx, wire.ConfigureKafkaTopic{
			Name: monthName + "." + monthName, Configs: []wire.ConfigChange{{Name: "segment.ms", Value: "3600000"}},
		})
		config := client.QueueConfig{AllowDelays: true, DeadLetterTopic: monthName + "/dead", LockDuration: queueLock}
		return errors.Join(topicErr, deadErr, rollErr, c.EnsureQueue(ctx, monthName, monthName, monthName, config))
	})
	due = w.nodeTime().Add(wire.MaxScheduleDelay)
	w.insist("schedule the reminder", func(ctx context.Context, c *client.Client) error {
		_, err := c.Send(ctx, monthName, monthName, wire.PartitionID(0), client.Message{Payload: []byte("reminder"), DeliverAt: due})
		return err
	})
	w.awaitReminder(due)
	return due
}

// skipTime restarts all nodes with clocks that have advanced. Unlike a step, that also advances retention.
func (w *world) skipTime(d time.Duration) {
	var releases []func()
	for _, n := range w.members() {
		releases = append(releases, n.kill())
	}
	w.log("operator", "leaves the cluster down for %v", d)
	w.clockLead.Add(int64(d))
	for _, release := range releases {
		release()
	}
}

// awaitReminder runs a worker until the queue has delayed the reminder, or once that is due, until it is finished.
func (w *world) awaitReminder(due time.Time) {
	c := w.newClient(w.members()...)
	defer w.closeClient(c)
	var delivered bool
	work := connected(c, func(ctx context.Context, c *client.Client) error {
		q := c.Queue(monthName, monthName, monthName)
		jobs, err := q.Receive(ctx, 10, time.Second)
		for _, j := range jobs {
			if w.nodeTime().Before(due) {
				w.fail(model.NotEarly, "the reminder was delivered %v early", due.Sub(w.nodeTime()))
			}
			delivered = true
			err = errors.Join(err, q.Acknowledge(ctx, j.Accept()))
		}
		status, statusErr := c.QueueStatus(ctx, monthName, monthName, monthName)
		if err != nil || statusErr != nil {
			return errors.Join(err, statusErr)
		}
		switch counts, known := status.Total(); {
		case known && counts.Backlog == 0 && !delivered:
			w.fail(model.NoLostJob, "the reminder is gone %v before its time: %+v", due.Sub(w.nodeTime()), counts)
		case !known, counts.Backlog > counts.Delayed, counts.Backlog > 0 && w.nodeTime().After(due):
			return fmt.Errorf("the queue has %+v", status.Partitions)
		}
		return nil
	})
	if why := w.await(drainLimit, func() string {
		if err := w.call(w.ctx, monthName, "work", work); err != nil {
			return err.Error()
		}
		return ""
	}); why != "" {
		w.fail(model.QueuesDrain, "%v before the reminder is due, %s", due.Sub(w.nodeTime()), why)
	}
	sleep(w.ctx, 12*time.Second) // retention runs twice
}
