package queue

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/wire"
)

func TestPlannedRestartFailsNoDelivery(t *testing.T) {
	for _, ordered := range []string{"false", "true"} {
		queueTest(t, func(k *queueRig) {
			k.configure(wire.QueueOrderByKey, ordered, wire.QueueMaxDeliveries, "1")
			k.sendKeys("abcd")
			running := k.expect(1, "0")
			k.expect(1, "1") // its worker gives up during the restart
			session := k.acquire(Acquire{Count: 1, Kafka: true})
			k.s.Suspend(k.T.Context())
			k.queue().AbandonHeld(session.Token)
			k.expect(1, "")
			k.pass(0)
			k.restart()
			k.pass(20 * time.Second)
			k.ack(running, 0, wire.AckRenew, 0)
			k.pass(20 * time.Second)
			for _, want := range []string{"1", "2", "3", ""} {
				k.expect(1, want)
			}
		})
	}
}

func TestQueueThatCannotCommitStepsDownOrResumes(t *testing.T) {
	queueTest(t, func(k *queueRig) {
		k.sendKeys("ab")
		k.expect(1, "0")
		q, ready, woken, began := k.queue(), make(chan struct{}), make(chan struct{}), time.Now()
		q.mu.Lock()
		q.writing = &queueWrite{since: q.now, done: make(chan struct{})} // a write that hangs
		q.mu.Unlock()
		k.part.Machine().PrepareStepDown(func() { close(ready) })
		q.Wait(func() { close(woken) })
		<-ready
		k.expect(1, "")
		k.part.Machine().EndStepDown()
		if <-woken; time.Since(began) != logLocksWait {
			k.T.Errorf("it took %v", time.Since(began))
		}
		k.expect(1, "1")
	})
}
