package store

import (
	"container/list"

	"github.com/whippetmq/whippet/internal/state/share"
)

// wakeGrace is how long a woken waiter has to acquire before the next one is woken, in µs. Its client may have gone.
const wakeGrace = 10_000

// QueueWaiter waits for the messages of a queue. It has no goroutine. Its owner limits the number of waiters and their time.
type QueueWaiter struct {
	queue  *Queue
	notify func()
	place  *list.Element // guarded by queue.mu
}

// waitList wakes waiters one at a time, oldest first, so that one message does not wake a thousand workers.
type waitList struct {
	list.List

	woken      *QueueWaiter // nobody has acquired since it was woken
	wokenUntil uint64
}

// Wait has notify called once when the waiter should try to acquire, which may be before Wait returns, or when the queue is closed.
// notify must not block or call the queue.
func (q *Queue) Wait(notify func()) *QueueWaiter {
	w := &QueueWaiter{queue: q, notify: notify}
	if q.update(func(*share.Dispatcher) { w.place = q.waiters.PushBack(w) }) != nil {
		notify()
	}
	return w
}

// Cancel ends the wait. If the waiter was woken and has not acquired, the next one is woken.
func (w *QueueWaiter) Cancel() {
	l := &w.queue.waiters
	_ = w.queue.update(func(*share.Dispatcher) { // a closed queue has no waiters
		if l.Remove(w.place); l.woken == w {
			l.woken = nil
		}
	})
}

func (l *waitList) wakeOne(now uint64) {
	if l.woken == nil || now >= l.wokenUntil {
		l.woken, l.wokenUntil = l.Remove(l.Front()).(*QueueWaiter), now+wakeGrace
		l.woken.notify()
	}
}

func (l *waitList) wakeAll() {
	for l.Len() > 0 {
		l.Remove(l.Front()).(*QueueWaiter).notify()
	}
}
