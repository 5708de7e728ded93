package simulation

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// yearName names the stream, the topic and the queue of Queue.Year.
	yearName = "year"
	// yearReminders fill more than one block of a timetable.
	yearReminders = 4200

	yearPassed = "queue: a delay outlasted the retention"
)

// year is the state of Queue.Year. The payload of a reminder is its index.
type year struct {
	*world
	due       []time.Time
	delivered map[int]bool
}

// passYear checks the longest delay under a retention of one day. The cluster is down for most of the time, which costs no simulation.
// Retention runs before the worker does, so only the schedule holds it back.
func (w *world) passYear() {
	y := &year{world: w, delivered: map[int]bool{}}
	y.createQueue()
	began := w.nodeTime()
	y.scheduleReminders(began)
	y.awaitStatus(y.checkStatus)
	for _, age := range []time.Duration{9 * day, 200 * day, wire.MaxScheduleDelay - time.Hour, wire.MaxScheduleDelay} {
		w.skipTime(began.Add(age).Sub(w.nodeTime()))
		y.awaitStatus(func(ctx context.Context, c *client.Client) error {
			_, err := y.counts(ctx, c)
			return err
		})
		sleep(w.ctx, 12*time.Second) // retention runs twice
		y.awaitStatus(y.work)
	}
	w.insist("await the expiry of the finished reminders", func(ctx context.Context, c *client.Client) error {
		t, err := c.DescribeKafkaTopic(ctx, yearName+"."+yearName)
		if err == nil && t.Partitions[0].Start == 0 {
			return errors.New("retention has deleted nothing")
		}
		return err
	})
	w.rec.saw(yearPassed)
	w.deleteOwnStream(yearName)
}

// nodeTime returns the time by the nodes' clocks, while none is wrong.
func (w *world) nodeTime() time.Time { return time.Now().Add(time.Duration(w.clockLead.Load())) }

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

func (y *year) createQueue() {
	y.insist("create the queue of reminders", func(ctx context.Context, c *client.Client) error {
		_, topicErr := c.EnsureTopic(ctx, yearName, yearName, client.TopicConfig{Expiry: day})
		_, deadErr := c.EnsureTopic(ctx, yearName, "dead", client.TopicConfig{})
		_, rollErr := c.ConfigureKafkaTopic(ctx, wire.ConfigureKafkaTopic{
			Name: yearName + "." + yearName, Configs: []wire.ConfigChange{{Name: "segment.ms", Value: "3600000"}},
		})
		config := client.QueueConfig{
			AllowDelays: true, OrderByKey: y.plan.Queue.Ordered, DeadLetterTopic: yearName + "/dead", LockDuration: queueLock,
		}
		return errors.Join(topicErr, deadErr, rollErr, c.EnsureQueue(ctx, yearName, yearName, yearName, config))
	})
}

// scheduleReminders puts the earliest and the latest time into the same block. An ordered queue gets few, since they fill its window.
func (y *year) scheduleReminders(now time.Time) {
	y.due = []time.Time{now.Add(9 * day), now.Add(wire.MaxScheduleDelay), now.Add(200 * day)}
	for !y.plan.Queue.Ordered && len(y.due) < yearReminders {
		y.due = append(y.due, now.Add(200*day))
	}
	var messages []client.Message
	for i, due := range y.due {
		messages = append(messages, client.Message{Payload: []byte(strconv.Itoa(i)), DeliverAt: due})
	}
	y.insist("schedule the reminders", func(ctx context.Context, c *client.Client) error {
		_, err := c.Send(ctx, yearName, yearName, wire.PartitionID(0), messages...)
		return err
	})
}

// awaitStatus repeats a command until it succeeds.
func (y *year) awaitStatus(command func(context.Context, *client.Client) error) {
	c := y.newClient(y.members()...)
	defer y.closeClient(c)
	why := y.await(drainLimit, func() string {
		err := y.call(y.ctx, yearName, "work", connected(c, command))
		if err != nil {
			return err.Error()
		}
		return ""
	})
	if why != "" {
		y.fail(model.QueuesDrain, "after %d of %d reminders, %s", len(y.delivered), len(y.due), why)
	}
}

// work accepts the available reminders, and fails if a due one is left.
func (y *year) work(ctx context.Context, c *client.Client) error {
	q := c.Queue(yearName, yearName, yearName)
	for {
		jobs, err := q.Receive(ctx, 1000, time.Second)
		if err != nil {
			return err
		}
		if len(jobs) == 0 {
			return y.checkStatus(ctx, c)
		}
		var acks []wire.Acknowledgement
		for _, j := range jobs {
			y.recordReminder(j.Payload)
			acks = append(acks, j.Accept())
		}
		err = q.Acknowledge(ctx, acks...)
		if err != nil {
			return err
		}
	}
}

func (y *year) recordReminder(payload []byte) {
	i, err := strconv.Atoi(string(payload))
	if err != nil {
		y.fail(model.OneHistory, "nobody sent the reminder %q", payload)
		return
	}
	y.delivered[i] = true
	if y.nodeTime().Before(y.due[i]) {
		y.fail(model.NotEarly, "reminder %d was delivered %v early", i, y.due[i].Sub(y.nodeTime()))
	}
}

func (y *year) counts(ctx context.Context, c *client.Client) (counts wire.QueueCounts, _ error) {
	status, err := c.QueueStatus(ctx, yearName, yearName, yearName)
	if err != nil {
		return counts, err
	}
	counts, known := status.Total()
	if !known {
		return counts, fmt.Errorf("the queue has %+v", status.Partitions)
	}
	return counts, nil
}

// checkStatus succeeds once the queue has only reminders that are not due, and counts all of them as delayed.
func (y *year) checkStatus(ctx context.Context, c *client.Client) error {
	counts, err := y.counts(ctx, c)
	if err != nil {
		return err
	}
	left := uint64(len(y.due) - len(y.delivered))
	if counts.Backlog < left {
		y.fail(model.NoLostJob, "%d reminders have not been delivered, but the queue has %+v", left, counts)
	}
	for i, due := range y.due {
		if !y.delivered[i] && y.nodeTime().After(due) {
			return fmt.Errorf("reminder %d is due, and the queue has %+v", i, counts)
		}
	}
	if counts.Backlog > counts.Delayed {
		return fmt.Errorf("the queue has %+v", counts)
	}
	return nil
}
