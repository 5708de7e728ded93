package queue

import (
	"cmp"
	"container/list"

	"github.com/whippetmq/whippet/internal/state/share"
)

// wakeGrace is how long a woken waiter has to acquire before the next one is woken, in µs. Its client may have gone.
const wakeGrace = 10_000

// standbyDelay is how long messages stay available before the standby waiters are woken, in µs. It gives a worker that has just received
// from this node the time to ask again.
const standbyDelay = 5_000

// Waiter waits for the messages of a queue. It has no goroutine. Its owner limits the number of waiters and their time.
type Waiter struct {
	queue  *Local
	notify func()
	list   *list.List
	place  *list.Element // guarded by queue.mu
}

// waitList wakes waiters one at a time, oldest first, so that one message does not wake a thousand workers.
type waitList struct {
	list.List

	woken      *Waiter // nobody has acquired since it was woken
	wokenUntil uint64
}

// standbyList has the waiters of StandBy, which are other nodes and therefore few.
type standbyList struct {
	list.List

	wakeAt uint64 // 0 = no messages are available
}

// StandBy is Wait for messages that no other worker takes within standbyDelay.
func (q *Local) StandBy(notify func()) *Waiter { return q.addWaiter(&q.standby.List, notify) }

// checkStandby requires q.mu.
func (q *Local) checkStandby() {
	l := &q.standby
	if l.Len() == 0 || !q.available() {
		l.wakeAt = 0
	} else if l.wakeAt = cmp.Or(l.wakeAt, q.now+standbyDelay); q.now < l.wakeAt {
		q.schedule(l.wakeAt)
	} else {
		wakeAll(&l.List)
	}
}

// Wait has notify called once when the waiter should try to acquire, which may be before Wait returns, or when the queue is closed.
// notify must not block or call the queue.
func (q *Local) Wait(notify func()) *Waiter { return q.addWaiter(&q.waiters.List, notify) }

func (q *Local) addWaiter(l *list.List, notify func()) *Waiter {
	w := &Waiter{queue: q, list: l, notify: notify}
	if q.update(func(*share.Dispatcher) { w.place = l.PushBack(w) }) != nil {
		notify()
	}
	return w
}

// Cancel ends the wait. If the waiter was woken and has not acquired, the next one is woken.
func (w *Waiter) Cancel() {
	l := &w.queue.waiters
	_ = w.queue.update(func(*share.Dispatcher) { // a closed queue has no waiters
		if w.list.Remove(w.place); l.woken == w {
			l.woken = nil
		}
	})
}

func (l *waitList) wakeOne(now uint64) {
	if l.woken == nil || now >= l.wokenUntil {
		l.woken, l.wokenUntil = l.Remove(l.Front()).(*Waiter), now+wakeGrace
		l.woken.notify()
	}
}

func wakeAll(l *list.List) {
	for l.Len() > 0 {
		l.Remove(l.Front()).(*Waiter).notify()
	}
}
