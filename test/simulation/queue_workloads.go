package simulation

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

var errJobFailed = errors.New("the job has failed")

// produceJobs sends messages with few keys, so that they have to wait for each other.
func produceJobs(a *actor) {
	c := a.connect()
	defer a.closeClient(c)
	for a.pause(300 * time.Millisecond) {
		p := a.topic.partition(uint32(mostlyFirst(a.rng, int(a.topic.partitions.Load()))))
		_ = a.sendRecorded(c, a.recordSend(model.Send{Partition: p, Key: fmt.Sprint("job ", p.ID, "/", a.rng.IntN(4))})) // it has the outcome
	}
}

func (a *actor) chooseVerdict() (model.Verdict, time.Duration) {
	switch a.rng.IntN(16) {
	case 0:
		return model.Rejected, 0
	case 1:
		return model.Returned, 0
	case 2, 3:
		return model.Released, 0
	case 4, 5:
		return model.Released, time.Duration(1+a.rng.IntN(3000)) * time.Millisecond
	}
	return model.Accepted, 0
}

// job is a delivery to the Go client, and its record in the model.
type job struct {
	client.Delivery
	recorded *model.Delivery
}

func (w *world) deliveryOf(d client.Delivery, worker string, requested model.Time) model.Delivery {
	t := w.topics[0]
	return model.Delivery{
		Record: w.record(t, d.Received), Worker: worker, Partition: t.partition(d.Partition), Span: w.since(requested), Number: d.Deliveries,
	}
}

func (w *world) receiveJobs(ctx context.Context, q *client.Queue, worker string, limit int, wait time.Duration) (jobs []job, _ error) {
	began := w.now()
	deliveries, err := q.Receive(ctx, limit, wait)
	for _, d := range deliveries {
		recorded := w.deliveryOf(d, worker, began)
		recorded.Receipt = true
		jobs = append(jobs, job{d, w.history.Deliver(recorded)})
	}
	return jobs, err
}

// endJobs sends a verdict on each job.
func (w *world) endJobs(ctx context.Context, q *client.Queue, jobs []job, choose func() (model.Verdict, time.Duration)) error {
	var acks []wire.Acknowledgement
	for _, j := range jobs {
		verdict, delay := choose()
		w.history.Decide(j.recorded, verdict, delay)
		acks = append(acks, map[model.Verdict]wire.Acknowledgement{
			model.Accepted: j.Accept(), model.Rejected: j.Reject(errJobFailed), model.Released: j.Release(delay, nil), model.Returned: j.Return(),
		}[verdict])
	}
	err := q.Acknowledge(ctx, acks...)
	for i := 0; i < len(jobs) && err == nil; i++ {
		w.history.ConfirmVerdict(jobs[i].recorded)
	}
	return err
}

// workWithReceipts runs two workers that send each request to any node. They also renew, stall, crash and read the queue's status.
func workWithReceipts(a *actor) {
	defer a.helpers.Wait()
	for i := range 2 {
		a.fork(fmt.Sprint(i), func(a *actor) {
			anyClient, closeAll := a.connectToEach()
			defer closeAll()
			c, queues := anyClient(), map[*client.Client]*client.Queue{} // a Queue routes from its second use
			for a.pause(300 * time.Millisecond) {
				a.workOnce(func() *client.Queue {
					if oneIn(a.rng, 3) {
						c = anyClient()
					}
					if queues[c] == nil || oneIn(a.rng, 16) {
						queues[c] = c.Queue(stream, a.topic.name, queueName)
					}
					return queues[c]
				})
				if oneIn(a.rng, 8) {
					_ = a.tryBriefly("status", func(ctx context.Context) error {
						_, err := a.recordQueueStatus(ctx, c, a.name, nil)
						return err
					})
				}
			}
		})
	}
}

// tryBriefly is try for a worker that soon turns to another node.
func (a *actor) tryBriefly(what string, f func(context.Context) error) error {
	return a.try(what, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, queueLock/2)
		defer cancel()
		return f(ctx)
	})
}

func (a *actor) workOnce(queue func() *client.Queue) {
	var jobs []job
	if a.tryBriefly("receive", func(ctx context.Context) (err error) {
		jobs, err = a.receiveJobs(ctx, queue(), a.name, 1+a.rng.IntN(10), pick(a.rng, 0, time.Second))
		return err
	}) != nil || len(jobs) == 0 {
		return
	}
	a.succeeded()
	sleep(a.ctx, upTo(a.rng, 300*time.Millisecond))
	switch began := a.now(); a.rng.IntN(20) {
	case 0, 1: // a crash
		return
	case 2:
		sleep(a.ctx, upTo(a.rng, 2*queueLock))
	case 3, 4:
		if a.tryBriefly("renew", func(ctx context.Context) error { return queue().Acknowledge(ctx, jobs[0].Renew()) }) == nil {
			a.history.Renewed(jobs[0].recorded, began)
			a.saw("renewal")
			jobs = jobs[a.rng.IntN(2):] // sometimes the renewed lock runs out
		}
	}
	err := a.tryBriefly("acknowledge", func(ctx context.Context) error { return a.endJobs(ctx, queue(), jobs, a.chooseVerdict) })
	if errors.Is(err, wire.ErrLockLost) {
		a.saw("lock lost")
	} else if errors.Is(err, wire.ErrStaleReceipt) {
		a.saw("stale receipt")
	}
}

// workWithHandler runs Queue.Work, which does not tell when a verdict is confirmed.
func workWithHandler(a *actor) {
	c := a.connect(client.WithRouting(!oneIn(a.rng, 4)))
	defer a.closeClient(c)
	for a.pause(2 * time.Second) {
		ctx, cancel := context.WithTimeout(a.ctx, upTo(a.rng, 10*time.Second))
		began, q := a.now(), c.Queue(stream, a.topic.name, queueName, client.WithPrefetch(a.rng.IntN(5)))
		err := q.Work(ctx, func(ctx context.Context, d client.Delivery) error {
			recorded := a.history.Deliver(a.deliveryOf(d, a.name, began))
			if a.succeeded(); !sleep(ctx, upTo(a.rng, pick(a.rng, time.Second, time.Second, 2*queueLock))) || oneIn(a.rng, 4) {
				return errJobFailed
			}
			a.history.Decide(recorded, model.Accepted, 0)
			return nil
		})
		if cancel(); err != nil {
			a.debug(a.name, "work: %v", err)
		}
	}
}

// workWithKafka runs share consumers of franz-go, one after another.
func workWithKafka(a *actor) {
	for a.pause(time.Second) {
		a.runShareConsumer(upTo(a.rng, 20*time.Second))
	}
}

func (a *actor) runShareConsumer(stay time.Duration) {
	var failed atomic.Bool // an acknowledgement, since the last flush that completed
	options := []kgo.Opt{
		kgo.ShareGroup(queueName), kgo.ConsumeTopics(a.topic.kafkaName()), kgo.ShareMaxRecords(5), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.WithContext(a.ctx), kgo.ShareAckCallback(func(_ *kgo.Client, r kgo.ShareAckResults) { failed.CompareAndSwap(false, !r.Ok()) }),
	}
	if oneIn(a.rng, 2) {
		options = append(options, kgo.ShareMaxRecordsStrict())
	}
	began, c := a.now(), a.newKafkaClient(options...) // it fetches ahead, so a record may have been locked at any time since
	defer c.Close()
	ctx, cancel := context.WithTimeout(a.ctx, stay)
	defer cancel()
	for ctx.Err() == nil && a.pause(400*time.Millisecond) {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			a.debug(a.name, "fetch: %v", err)
		}
		if finished := a.endRecords(fetches.Records(), began); c.FlushAcks(ctx) == nil && !failed.Swap(false) {
			for _, d := range finished {
				a.history.ConfirmVerdict(d)
				a.succeeded()
			}
		}
	}
}

// endRecords decides on each record, and returns those that it has accepted or rejected.
func (a *actor) endRecords(records []*kgo.Record, since model.Time) (finished []*model.Delivery) {
	for _, r := range records {
		d := a.history.Deliver(model.Delivery{
			Record: a.kafkaRecord(a.topic, r), Worker: a.name, Partition: a.topic.partition(uint32(r.Partition)), Span: a.since(since),
			Number: int(r.DeliveryCount()),
		})
		verdict, _ := a.chooseVerdict()
		status, finishes := map[model.Verdict]kgo.AckStatus{model.Accepted: kgo.AckAccept, model.Rejected: kgo.AckReject}[verdict]
		if finishes {
			finished = append(finished, d)
		} else {
			verdict, status = model.Released, kgo.AckRelease
		}
		a.history.Decide(d, verdict, 0)
		r.Ack(status)
	}
	return finished
}
