package simulation

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// delayStream selects the random numbers of delays, so that they leave the rest of a seed's plan as it is.
	delayStream = 0x64656c6179
	// longDelaysBelow is the send from which no delay is long, so that the long ones fit into a reduced window.
	longDelaysBelow = 1000
	day             = 24 * time.Hour

	invalidTimeRejected = "queue: a message with an invalid time was dead-lettered"
	longDelayEnded      = "queue: a long delay outlasted the faults"
	windowExceeded      = "queue: more messages were scheduled than its window holds"
)

// addDelays lets half of the queues allow delays. A quarter of those have no worker until the clients stop.
func addDelays(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, delayStream))
	if p.Queue == nil || !oneIn(rng, 2) {
		return
	}
	p.Queue.Delays = true
	p.Queue.DeadLetters = true
	p.Queue.HoldRetention = true
	p.Queue.Year = p.Mirror == nil && oneIn(rng, 3)
	for _, w := range scheduleWorkloads {
		if !oneIn(rng, 4) {
			p.Workloads = append(p.Workloads, Workload{Row: w.name, Seed: rng.Uint32()})
		}
	}
	if oneIn(rng, 4) {
		p.Workloads = slices.DeleteFunc(p.Workloads, isWorker)
	}
}

func longDelay(rng *rand.Rand) time.Duration {
	return pick(rng, time.Hour, 9*day, wire.MaxScheduleDelay-time.Second)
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
	case s.Delay != 0:
		delay = s.Delay
	case choice == 0:
		w.history.ScheduleInvalid(s)
		return pick(rng, "1700000000", "2030-01-01T00:00:00")
	case choice <= 2 && s.Key == "" && s.ID < longDelaysBelow:
		delay = longDelay(rng)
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
	w.drainUntil(c, w.hasOnlyDelays)
	dueBy := w.now()
	sleep(w.ctx, queueLock) // the retries among the delayed messages end
	w.drainUntil(c, func(p model.Partition, progress wire.QueuePartition) bool {
		waits := w.hasOnlyDelays(p, progress)
		if waits {
			w.history.QueueStart(model.QueueStart{
				Reporter: "the last worker", Partition: p, Span: w.since(w.now()), Offset: model.QueueEmpty, DueBy: dueBy,
			})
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

// hasOnlyDelays reports whether a partition's backlog may consist of the messages that are not due.
func (w *world) hasOnlyDelays(p model.Partition, progress wire.QueuePartition) bool {
	// A retried send may have been stored twice.
	if progress.Backlog != progress.Delayed || progress.Backlog > 2*w.history.Scheduled(p) {
		return false
	}
	w.rec.saw(longDelayEnded)
	if w.plan.Scale != scale.Full && !w.plan.Queue.Ordered && progress.Delayed > uint64(scale.QueueWindow) {
		w.rec.saw(windowExceeded)
	}
	return true
}
