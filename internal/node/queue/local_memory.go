package queue

import (
	"sync"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/share"
)

const (
	// queueBytes is the memory of an open queue without its dispatcher's tables.
	queueBytes = 1024
	// reducedWindow is what a queue may track beside its delayed messages while it may take no more memory, so that it can still drain.
	reducedWindow = 256
	// smallQueueBytes is the memory that a queue can take in a partition although its owner's other queues have used up the owner's share.
	smallQueueBytes = 64 << 10
)

// ownerUsage has the memory of the open queues by their owner.
type ownerUsage struct {
	mu    sync.Mutex // taken after Local.mu
	bytes map[metadata.Actor]int64
}

func (u *ownerUsage) of(owner metadata.Actor) int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.bytes[owner]
}

func (u *ownerUsage) add(owner metadata.Actor, delta int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.bytes == nil {
		u.bytes = map[metadata.Actor]int64{}
	}
	if u.bytes[owner] += delta; u.bytes[owner] == 0 {
		delete(u.bytes, owner)
	}
}

// mayGrow lets an owner's queues take half of what the others leave free. It requires q.mu.
func (q *Local) mayGrow() bool {
	account := &q.s.cfg.Memory[memory.Groups]
	free := account.Size - account.Used()
	return free > 0 && (q.charged <= smallQueueBytes || q.s.usage.of(q.owner) < free)
}

// resizeWindow requires q.mu. Delayed messages keep their memory for days, so a reduced window has room for as many as the queue had
// before. Otherwise it would deliver nothing new until nearly all of them were due.
func (q *Local) resizeWindow() {
	delayed := q.dispatcher.Delayed()
	if q.mayGrow() {
		q.affordableDelays = delayed
		q.config.Window = share.MaxWindow
		if q.config.Timetable && !q.config.Ordered {
			q.config.Window = uint64(scale.QueueWindow.Or(share.MaxWindow))
		}
		return
	}
	q.config.Window = min(reducedWindow+min(delayed, q.affordableDelays), share.MaxWindow)
}

// timetableFull lets an owner's timetables take three quarters of what the others leave free. It requires q.mu.
func (q *Local) timetableFull() bool {
	account := &q.s.cfg.Memory[memory.Schedules]
	return q.s.timetableUsage.of(q.owner) >= 3*(account.Size-account.Used())
}

// chargeTimetable sets the memory of the queue's timetable. It requires q.mu.
func (q *Local) chargeTimetable(bytes int64) {
	delta := bytes - q.timetableCharged
	if delta != 0 {
		q.s.cfg.Memory[memory.Schedules].Adjust(delta)
		q.s.timetableUsage.add(q.owner, delta)
		q.timetableCharged = bytes
	}
}

// charge sets the queue's memory. It requires q.mu.
func (q *Local) charge(bytes int64) {
	if s, delta := q.s, bytes-q.charged; delta != 0 {
		s.cfg.Memory[memory.Groups].Adjust(delta)
		s.usage.add(q.owner, delta)
		q.charged = bytes
	}
}
