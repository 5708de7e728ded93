package simulation

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// probeMirrorStalls times copies and writes in the plain topic, from the end of the steps until that of the liveness phase. Each waits for
// the previous one. So a partition that is paused, stopped or read-only has none that begins while stalls are measured.
func probeMirrorStalls(a *actor) {
	a.sleepUntil(a.troubleOver, time.Hour)
	c, kafka := a.connect(), a.newKafkaClient(impatientKafkaOptions(a.ctx)...)
	defer a.closeClient(c)
	defer kafka.Close()
	defer a.helpers.Wait()
	for id := range uint32(a.topic.Partitions) {
		p := a.topic.partition(id)
		a.fork(fmt.Sprint("reader ", id), func(a *actor) { a.timeCopies(c, p) })
		a.fork(fmt.Sprint("producer ", id), func(a *actor) { a.timeWrites(kafka, p) })
	}
}

func (a *actor) timeCopies(c *client.Client, p model.Partition) {
	m, t := a.mirror, a.topic
	copies := func() bool {
		return a.mayWriteAtSource(t) && !m.happened(t, topicPromoted, failoverTried, outcomeUnknown) && !m.diverged(t)
	}
	for records := m.newWriter(a.rng); a.pause(time.Second) && !a.faultsAreOver() && copies(); {
		began, offset := a.now(), m.atSource(p).Append(records.batch(t, p.ID)[0])
		req := client.PollRequest{Stream: t.stream, Topic: t.name, Partition: p.ID, Strategy: wire.FromOffset(uint64(offset)), Count: 1}
		for copied := false; !copied && !a.faultsAreOver() && a.pause(100*time.Millisecond); {
			_ = a.try("poll", func(ctx context.Context) error { // the wait goes on
				polled, err := c.Poll(ctx, req)
				if err != nil {
					return err
				}
				defer polled.Release()
				for range polled.Messages() {
					copied = true
					a.saw("copied")
				}
				return nil
			})
		}
		a.recordMirrorWait(p, model.MirrorWait{What: fmt.Sprint("the copy of offset ", offset), Span: a.since(began), Polled: true})
	}
}

// timeWrites counts only the writes from when franz-go has had the time to give up on a node.
func (a *actor) timeWrites(c *kgo.Client, p model.Partition) {
	written := service{a.row.name, p, acknowledgement}
	for records := a.mirror.newWriter(a.rng); a.pause(time.Second) && !a.faultsAreOver() && !a.mirror.diverged(a.topic); {
		began, timed := a.now(), a.steady.Load()
		for pending := new(atomic.Int32); a.lastServed(written) <= began && !a.faultsAreOver() && a.ctx.Err() == nil; {
			if pending.Load() == 0 {
				a.writeToMirror(c, p, records.next(a.topic, p.ID), pending)
			}
			sleep(a.ctx, 250*time.Millisecond)
		}
		if timed {
			a.saw("written")
			a.recordMirrorWait(p, model.MirrorWait{What: "a write", Span: a.since(began)})
		}
	}
}

func (w *world) lastServed(s service) model.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.served[s]
}

// recordMirrorWait allows for three slow answers of the source: to the fetch in flight, to a verification, and to the next fetch.
func (a *actor) recordMirrorWait(p model.Partition, wait model.MirrorWait) {
	wait.AtSource = 3 * a.plan.Mirror.Delay.duration()
	a.mirror.update(p, func(state *mirrorPartition) { state.Waits = append(state.Waits, wait) })
}
