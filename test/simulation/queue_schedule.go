package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// maxLongReminders keeps the long delays within the reduced window of an ordered queue.
	maxLongReminders = 100

	canceledByOffset  = "canceled by offset"
	canceledByKey     = "canceled by key"
	canceledListed    = "canceled a listed message"
	foundFinished     = "finished already"
	foundNotScheduled = "not scheduled"
	listedMessages    = "listed"

	restoredSchedule = "backup: it had scheduled messages"
)

// scheduleWorkloads is the table of the clients that need a queue with delays.
var scheduleWorkloads = []workload{
	{
		name: remindersWorkload, run: manageReminders, queued: true, restartable: true,
		sometimes: []string{canceledByOffset, canceledByKey, canceledListed, foundFinished, foundNotScheduled, listedMessages},
	},
	{name: "canceling worker", run: workAndCancel, queued: true, sometimes: []string{foundNotScheduled}},
}

// reminder is a scheduled message whose send was acknowledged.
type reminder struct {
	partition model.Partition
	offset    uint64
	key       string
}

// reminderList has the reminders of a workload.
type reminderList struct {
	mu   sync.Mutex
	sent []reminder
}

func (l *reminderList) add(m reminder) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent = append(l.sent, m)
}

// recent returns one of the last reminders.
func (l *reminderList) recent(rng *rand.Rand) (_ reminder, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.sent) == 0 {
		return reminder{}, false
	}
	return l.sent[len(l.sent)-1-rng.IntN(min(len(l.sent), pick(rng, 1, 20)))], true
}

// reminderProducer schedules messages.
type reminderProducer struct {
	*actor
	list        *reminderList
	sends, long int
}

// manageReminders schedules messages. A second client cancels and lists them through any node.
func manageReminders(a *actor) {
	defer a.helpers.Wait()
	r := &reminderProducer{actor: a, list: new(reminderList)}
	a.fork("manager", func(a *actor) {
		anyClient, closeAll := a.connectToEach()
		defer closeAll()
		for a.pause(400 * time.Millisecond) {
			c := anyClient()
			err := a.manageReminder(c.Queue(stream, a.topic.name, queueName), r.list)
			if errors.Is(err, wire.ErrQueueNotFound) { // the next request shows whether this has helped
				_ = a.tryBriefly("subscribe", func(ctx context.Context) error { return a.subscribeQueue(ctx, c) })
			}
		}
	})
	c := a.connect()
	defer a.closeClient(c)
	for a.pause(200 * time.Millisecond) {
		r.schedule(c)
	}
}

// schedule sends a reminder. Neighbors share their keys, except that a long delay must hold up no other message of an ordered queue.
func (r *reminderProducer) schedule(c *client.Client) {
	r.sends++
	p := r.topic.partition(uint32(mostlyFirst(r.rng, int(r.topic.partitions.Load()))))
	send := model.Send{Producer: r.name, Partition: p, Delay: 1 + upTo(r.rng, pick(r.rng, time.Second, 12*time.Second))}
	send.Key = fmt.Sprint(r.name, " ", p.ID, "/", r.sends/8+r.rng.IntN(2))
	if r.long < maxLongReminders && oneIn(r.rng, 2) {
		r.long++
		send.Delay = longDelay(r.rng)
		if r.plan.Queue.Ordered {
			send.Key += fmt.Sprint("/", r.long)
		}
	}
	s := r.history.Send(send)
	r.history.Grow(p.Topic, len(r.topic.payload(s.ID)))
	_ = r.try("schedule", func(ctx context.Context) error { // the model gets the outcome
		conf, err := c.Send(ctx, stream, p.Topic, wire.PartitionID(p.ID), r.message(s))
		r.finish(s, conf, err)
		if err == nil && conf.Known {
			r.list.add(reminder{p, conf.Offset, s.Key})
		}
		return err
	})
}

// manageReminder cancels one of the last reminders, or lists the schedule.
func (a *actor) manageReminder(q *client.Queue, list *reminderList) error {
	m, exists := list.recent(a.rng)
	switch choice := a.rng.IntN(6); {
	case !exists || choice < 2:
		return a.listAndCancel(q)
	case choice == 2:
		return a.cancelKey(q, m)
	}
	return a.cancelOffset(q, m.partition, m.offset, canceledByOffset)
}

func (a *actor) cancelOffset(q *client.Queue, p model.Partition, offset uint64, condition string) error {
	return a.try("cancel", func(ctx context.Context) error {
		c := a.history.Cancel(model.Cancellation{Partition: p, Offset: offset})
		canceled, err := q.Cancel(ctx, p.ID, offset)
		switch {
		case errors.Is(err, wire.ErrNotScheduled), errors.Is(err, wire.ErrInvalidOffset):
			a.history.FinishCancellation(c, model.NotScheduled, 0)
			a.saw(foundNotScheduled)
		case err != nil:
			return err
		case canceled:
			a.history.FinishCancellation(c, model.Canceled, 1)
			a.saw(condition)
		default:
			a.history.FinishCancellation(c, model.AlreadyFinished, 0)
			a.saw(foundFinished)
		}
		a.succeeded()
		return nil
	})
}

func (a *actor) cancelKey(q *client.Queue, m reminder) error {
	return a.try("cancel a key", func(ctx context.Context) error {
		c := a.history.Cancel(model.Cancellation{Partition: m.partition, Key: m.key})
		count, err := q.CancelKey(ctx, []byte(m.key))
		if errors.Is(err, wire.ErrTransientNotAccepted) && !errors.Is(err, client.ErrOutcomeUnknown) {
			a.history.FinishCancellation(c, model.CancelRefused, 0)
		}
		if err != nil {
			return err
		}
		a.history.FinishCancellation(c, model.Canceled, count)
		if count > 0 {
			a.saw(canceledByKey)
		}
		return nil
	})
}

// listAndCancel sometimes cancels a listed message, which any producer may have sent.
func (a *actor) listAndCancel(q *client.Queue) error {
	var listed []model.Listed
	err := a.tryBriefly("list", func(ctx context.Context) (err error) {
		listed, err = a.recordListing(ctx, q, a.name, nil)
		return err
	})
	if err != nil || len(listed) == 0 {
		return err
	}
	a.saw(listedMessages)
	if oneIn(a.rng, 2) {
		return nil
	}
	m := listed[mostlyFirst(a.rng, len(listed))]
	return a.cancelOffset(q, m.Partition, m.Offset, canceledListed)
}

// recordListing tells the model of all scheduled messages. asOf is nil for the present.
func (w *world) recordListing(ctx context.Context, q *client.Queue, reader string, asOf *model.Span) ([]model.Listed, error) {
	began := w.now()
	t := w.topics[0]
	l := model.Listing{Reader: reader, Topic: t.name}
	for m, err := range q.Scheduled(ctx) {
		if err != nil {
			return nil, err
		}
		due := time.UnixMilli(int64(m.DueMillis)).Sub(w.began)
		l.Messages = append(l.Messages, model.Listed{Due: due, Partition: t.partition(m.Partition), Offset: m.Offset})
	}
	l.Span = w.since(began)
	if asOf != nil {
		l.Span = *asOf
	}
	w.history.List(l)
	return l.Messages, nil
}

// verifyRestoredSchedule checks that a backup has the messages that were scheduled, and none that were canceled.
func (w *world) verifyRestoredSchedule(c *client.Client, taken model.Span) {
	err := w.call(w.ctx, "restore", "list", func(ctx context.Context) error {
		listed, err := w.recordListing(ctx, c.Queue(stream, w.topics[0].name, queueName), "the restored backup", &taken)
		if len(listed) > 0 {
			w.rec.saw(restoredSchedule)
		}
		return err
	})
	if err != nil {
		w.fail(model.Backups, "the schedule of the backup of %v: %v", taken.From, err)
	}
}

// workAndCancel is a worker whose jobs somebody tries to cancel just after their delivery.
func workAndCancel(a *actor) {
	c := a.connect()
	defer a.closeClient(c)
	for a.pause(200 * time.Millisecond) {
		q := c.Queue(stream, a.topic.name, queueName) // its first use subscribes a recreated topic again
		var jobs []job
		err := a.tryBriefly("receive", func(ctx context.Context) (err error) {
			jobs, err = a.receiveJobs(ctx, q, a.name, 20, time.Second)
			return err
		})
		if err != nil || len(jobs) == 0 {
			continue
		}
		a.succeeded()
		for _, j := range jobs {
			if a.history.HasDelay(j.recorded.Send) {
				a.cancelDelivered(q, j)
			}
		}
		// After a failure the jobs are delivered again.
		_ = a.tryBriefly("acknowledge", func(ctx context.Context) error { return a.endJobs(ctx, q, jobs, a.chooseVerdict) })
	}
}

// cancelDelivered repeats a cancellation for as long as a failover takes.
func (a *actor) cancelDelivered(q *client.Queue, j job) {
	for began := a.now(); a.now() < began+queueLock; {
		err := a.cancelOffset(q, j.recorded.Partition, j.Offset, canceledByOffset)
		if err == nil || !a.pause(200*time.Millisecond) {
			return
		}
	}
}
