package kafka

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/queue"
)

// A consumer fetches from all nodes at once, and must not hold isolated records of two: one could use up the last delivery of the other.
// So a node first records such a delivery in its session, and then asks the others. Of two that overlap, at least one sees the other and
// yields: it returns its record, and delivers nothing to that consumer until the other record is finished.

// isolatedRecord may crash its consumer, which therefore gets no other while it holds this one. The zero value is none.
type isolatedRecord struct {
	queue  *queue.Local
	offset uint64
}

func (s *shareSession) holdsIsolated() bool {
	s.mu.Lock()
	r := s.isolated
	s.mu.Unlock()
	return r.queue != nil && r.queue.Holds(s.token, r.offset)
}

// holdsIsolated answers the other nodes.
func (t *shareSessions) holdsIsolated(m broker.ShareMember) bool {
	t.mu.Lock()
	s := t.byMember[shareMember{m.User, m.Group, m.ID}]
	t.mu.Unlock()
	return s != nil && s.holdsIsolated()
}

// holdsIsolatedElsewhere asks the other nodes. A record may be locked meanwhile, so it takes only a part of the lock duration.
func (r *shareRequest) holdsIsolatedElsewhere() bool {
	s := r.session
	lock := time.Duration(lockMillis(r.access.Catalog.Queue(s.group))) * time.Millisecond
	ctx, cancel := context.WithTimeout(r.c.ctx, min(shareWait, lock/4))
	defer cancel()
	return r.c.g.cfg.Broker.HoldsIsolatedElsewhere(ctx, broker.ShareMember{User: s.user, Group: s.group, ID: s.id})
}

// confirmIsolated reports whether the session's isolated record may be sent. If not, the caller must return it, and the session yields.
func (r *shareRequest) confirmIsolated() bool {
	if !r.holdsIsolatedElsewhere() && r.c.closing.Err() == nil {
		return true
	}
	s := r.session
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isolated, s.owed = isolatedRecord{}, max(0, s.owed-1)
	s.yielding.Store(true)
	return false
}

// awaitsIsolated pauses a fetch, and reports true, if it must deliver nothing because of an isolated record. That includes the fetch that
// ends a yield: the other record may have ended with a crash, and only the next request shows that the consumer is alive.
func (r *shareRequest) awaitsIsolated(wait time.Duration) bool {
	switch s := r.session; {
	case s.yielding.Load():
		clock.Sleep(r.c.closing, shortWait/2+rand.N(shortWait)) // separates two nodes that have both yielded
		s.yielding.Store(r.holdsIsolatedElsewhere())
	case s.holdsIsolated():
		clock.Sleep(r.c.closing, min(wait, shortWait))
	default:
		return false
	}
	return true
}
