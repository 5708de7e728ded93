package coordinator

import (
	"maps"
	"slices"
	"time"
)

const (
	// maxTargetWait is how long a request waits for the target assignment that reflects it. Then it is answered from the previous one.
	maxTargetWait = 500 * time.Millisecond
	// refreshInterval is the least time between two assignments of a group that only a change of the catalog causes.
	refreshInterval = time.Second
	// refreshPause times the duration of an assignment must pass as well, so that a busy catalog cannot keep the node computing.
	refreshPause = 10
	// maxAssignments is how many assignments a leader has computed at once, so that a large group does not delay the others. The groups
	// of one owner get only a part, because expensive patterns can take minutes.
	maxAssignments        = 16
	maxAssignmentsOfOwner = 4
	// resumeBatch bounds the partitions of the waiting members that are reconciled at a time, with the machine locked for all groups.
	resumeBatch = 2048
)

// An assignment takes time for the whole group, so one for each join or leave would make filling or emptying a group quadratic. Each
// therefore adds to the group's debt, which time pays off. While the debt exceeds maxDebt, changes accumulate for one later assignment, and
// requests are answered from the previous one.
const (
	// The charges are about fifty times what the computation takes. A join must take less time than it is charged even on a busy node, or
	// members that join one after another would never build up a debt.
	debtPerMember    = 200 * time.Microsecond
	debtPerPartition = 20 * time.Microsecond
	// maxDebt also limits the charge for one assignment, and with that how long the next is deferred.
	maxDebt = time.Second
)

// targetState tracks whether the members' targets are current. Targets are not logged: an assignor leaves a balanced assignment as it is,
// so a new leader computes them again and nothing moves.
type targetState struct {
	version  uint64 // counts the changes of members and subscriptions
	assigned uint64 // the version that the targets reflect
	fitted   uint64 // the latest version whose targets did not exceed the group's memory
	pending  bool   // the group is queued, or its assignment is being computed

	debtFreeAt time.Duration // see maxDebt

	assignor     string
	catalogIndex uint64
	refreshAt    time.Duration
	targetSize   int  // the partitions in all targets
	tooLarge     bool // the latest result exceeded the group's memory, and was dropped
	hasSuspect   bool // with tooLarge: a member has joined or changed its subscription since the fitted version

	waiters []*targetWaiter // in the order of arrival
}

// targetWaiter is a request that waits for a version of the targets.
type targetWaiter struct {
	member   *activeConsumer // it waits for another request, or none, once this one has been aborted
	version  uint64
	deadline time.Duration
	resume   func(error)
}

// assignmentQueue has the consumer groups of a term whose targets are out of date.
type assignmentQueue struct {
	byOwner map[User]*ownerQueue // without idle ones
	running int
	synced  bool // the node has caught up with the metadata in this term
}

// ownerQueue is the part of an assignmentQueue with the groups of one owner.
type ownerQueue struct {
	changed   []*consumerGroup // requests wait for these, so they go first
	refreshed []*consumerGroup
	running   int
}

// pop returns the next group that is still current, or nil.
func (q *ownerQueue) pop() *consumerGroup {
	for _, queue := range [...]*[]*consumerGroup{&q.changed, &q.refreshed} {
		for len(*queue) > 0 {
			c := (*queue)[0]
			if (*queue)[0], *queue = nil, (*queue)[1:]; c.isCurrent() {
				return c
			}
		}
	}
	return nil
}

// abort fails the member's waiting request.
func (m *activeConsumer) abort(err error) {
	if w := m.waiting; w != nil {
		m.waiting = nil
		w.resume(err)
	}
}

func (c *consumerGroup) invalidateTarget() {
	c.version++
	c.tooLarge = false
	c.enqueue()
}

// isDeferred reports whether the group's next assignment must wait for a later tick.
func (c *consumerGroup) isDeferred() bool { return !c.pending && c.debtFreeAt-c.g.l.now > maxDebt }

func (c *consumerGroup) enqueue() {
	if c.pending || c.isDeferred() {
		return
	}
	l := c.g.l
	q := l.assignments.byOwner[c.g.owner]
	if q == nil {
		q = new(ownerQueue)
		l.assignments.byOwner[c.g.owner] = q
	}
	if c.pending = true; c.assigned != c.version {
		q.changed = append(q.changed, c)
	} else {
		q.refreshed = append(q.refreshed, c)
	}
	l.machine.cfg.Notify()
}

// awaitTarget calls resume once the targets reflect the group as it is now, or with the reason why the request fails. It does not wait for
// a deferred assignment, which would slow down members that join one after another.
func (c *consumerGroup) awaitTarget(m *activeConsumer, resume func(error)) {
	m.abort(ErrUnavailable)
	if c.assigned == c.version || c.isDeferred() {
		c.resume(m, resume)
		return
	}
	c.enqueue()
	m.waiting = &targetWaiter{m, c.version, c.g.l.now + maxTargetWait, resume}
	c.waiters = append(c.waiters, m.waiting)
}

// resume continues a request. A group with too many partitions loses members until the rest fit, beginning with those that
// have joined or changed their subscription.
func (c *consumerGroup) resume(m *activeConsumer, resume func(error)) {
	if c.tooLarge && (m.subscribedAt > c.fitted || !c.hasSuspect) {
		c.remove(m.ID)
		resume(ErrGroupFull)
		return
	}
	c.touch(m)
	resume(nil)
}

// resumeWaiters continues one batch of the requests whose wait is over, and reports whether more are ready.
func (c *consumerGroup) resumeWaiters() (more bool) {
	work := 0
	c.waiters = slices.DeleteFunc(c.waiters, func(w *targetWaiter) bool {
		if w.member.waiting != w {
			return true
		}
		if w.version > c.assigned && c.g.l.now < w.deadline && !c.isDeferred() {
			return false
		}
		if more = work >= resumeBatch; more {
			return false
		}
		work += 1 + len(w.member.target) + len(w.member.Assigned)
		w.member.waiting = nil
		c.resume(w.member, w.resume)
		return true
	})
	return more
}

// ResumeWaiters answers further requests that have waited for a finished assignment, and reports whether it must be called again.
func (l *Leader) ResumeWaiters(a *Assignment) (more bool) {
	c := a.group
	if c.g.l != l || !c.isCurrent() {
		return false
	}
	defer c.g.advance()
	return c.resumeWaiters()
}

func (c *consumerGroup) abortWaiters(err error) {
	for _, w := range c.waiters {
		w.member.abort(err)
	}
	c.waiters = nil
}

func (c *consumerGroup) tickTarget() {
	c.resumeWaiters()
	l := c.g.l
	if c.assigned != c.version || len(c.byID) > 0 && l.now >= c.refreshAt && l.machine.cfg.Catalog().Index() != c.catalogIndex {
		c.enqueue()
	}
}

// isCurrent reports false once the group has become classic, or has been dropped.
func (c *consumerGroup) isCurrent() bool { return c.g.l.activeConsumers(c.g.id) == c }

// NextAssignment returns an assignment to compute, or nil. The caller must pass it to [Leader.FinishAssignment].
func (m *Machine) NextAssignment() *Assignment {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.leader == nil || m.leader.assignments.running >= maxAssignments {
		return nil
	}
	all := &m.leader.assignments
	for owner, q := range all.byOwner {
		if q.running >= maxAssignmentsOfOwner {
			continue
		}
		if c := q.pop(); c != nil {
			all.running, q.running = all.running+1, q.running+1
			return c.newAssignment(q)
		}
		if q.running == 0 {
			delete(all.byOwner, owner)
		}
	}
	return nil
}

func (c *consumerGroup) newAssignment(q *ownerQueue) *Assignment {
	l := c.g.l
	a := &Assignment{NeedsSync: !l.assignments.synced, group: c, queue: q, version: c.version, began: l.now, share: c.isShare()}
	a.isFollowed = func(topic string) bool { return l.topicState(c.g.id, topic) == TopicFollowed }
	a.handedOver = maps.Clone(c.g.handedOver)
	for _, m := range c.byID {
		previous := m.target
		if !m.hasTarget {
			previous = m.Assigned
		}
		a.members = append(a.members, assignee{ConsumerMember: m.ConsumerMember, active: m, previous: previous})
	}
	return a
}

// FinishAssignment installs the targets of an assignment. One that has not been computed is queued again. It answers only the first
// waiting requests of a large group; see [Leader.ResumeWaiters].
func (l *Leader) FinishAssignment(a *Assignment) {
	c := a.group
	if c.g.l != l {
		return
	}
	l.assignments.running--
	a.queue.running--
	l.machine.cfg.Notify()
	if c.pending = false; !c.isCurrent() {
		return
	}
	defer c.g.advance()
	if a.computed {
		l.assignments.synced = true
		c.installTargets(a)
		c.resumeWaiters()
	}
	if c.assigned != c.version {
		c.enqueue()
	}
}

// installTargets raises the group's epoch if a target has changed.
func (c *consumerGroup) installTargets(a *Assignment) {
	now := c.g.l.now
	c.assigned, c.catalogIndex, c.refreshAt = a.version, a.catalogIndex, now+max(refreshInterval, refreshPause*(now-a.began))
	if !c.g.fits(partitionOverhead * (a.size - max(c.table.partitionCount(), c.targetSize))) {
		c.tooLarge = a.version == c.version
		c.hasSuspect = slices.ContainsFunc(a.members, func(m assignee) bool { return m.active.subscribedAt > c.fitted })
		c.debtFreeAt = 0 // the group loses one member per assignment until it fits, and further joins must wait for their refusal
		return
	}
	charge := time.Duration(len(a.members))*debtPerMember + time.Duration(a.size)*debtPerPartition
	c.debtFreeAt = max(c.debtFreeAt, now) + min(charge, maxDebt)
	c.assignor, c.targetSize, c.fitted, c.tooLarge = a.assignor, a.size, a.version, false
	c.g.withheld = slices.Sorted(slices.Values(a.withheld))
	for _, m := range a.members {
		m.active.target, m.active.hasTarget = m.target, true
	}
	if a.changed {
		c.g.generation++
		c.log(recordRemoveConsumers, consumerFields{})
	}
}
