package kafka

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/node/queue"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// epochClosesSession is the epoch of a share session's last request.
	epochClosesSession = -1
	// maxShareSessions limits the sessions of a node.
	maxShareSessions = 4096
	// shareEntrySize estimates the memory of a session's partition, with its watch during a long poll.
	shareEntrySize = 256
	// minAckWait is the shortest limit on the long poll of a consumer that owes acknowledgements; see [shareSession.limitWait].
	minAckWait = 2 * time.Millisecond
)

var (
	errNoShareSession    = errorf(codeShareSessionNotFound, "the member has no share session on this node")
	errShareSessionEpoch = errorf(codeInvalidShareSessionEpoch, "the epoch is not the next one of the share session")
	errShareSessionLimit = errorf(codeShareSessionLimitReached,
		"the node has reached its limit of share sessions, or of their partitions (memory account fetches)")
)

// sharePartition names a partition as share requests do.
type sharePartition struct {
	topic [16]byte
	index int32
}

// shareMember identifies a session. It includes the user, because anybody who may describe a group can read its member ids.
type shareMember struct {
	user      uint32
	group, id string
}

// shareSession is what a node keeps for a share consumer: its partitions, and the token of its locks. Requests on it may overlap, since a
// client can acknowledge over a second connection while a fetch waits.
type shareSession struct {
	shareMember
	token uint64

	yielding atomic.Bool // to an isolated record on another node

	owner *conn // its end closes the session. Guarded by the lock of shareSessions

	// mu guards the fields below. It is taken after the lock of shareSessions, and never held while a request waits.
	mu           sync.Mutex
	closed       bool
	epoch        int32            // of the next request
	partitions   []sharePartition // replaced, never modified
	included     map[sharePartition]bool
	turn         int                             // the index of the partition that the next fetch tries first
	held         map[sharePartition]*queue.Local // where it may hold locks, which outlive a partition's removal from the session
	owed         int64                           // records that were delivered and not acknowledged
	lastDelivery time.Time
	isolated     isolatedRecord // the last one that was delivered
	memory       waitShare
}

// shareSessions has the share sessions of a node.
type shareSessions struct {
	account  *memory.Account
	budget   *waitBudget // divides the account among users
	slots    *waitBudget // divides maxShareSessions among users
	newToken func() uint64

	mu       sync.Mutex
	byMember map[shareMember]*shareSession
}

func newShareSessions(account *memory.Account, budget *waitBudget, newToken func() uint64) *shareSessions {
	slots := &waitBudget{free: maxShareSessions, byUser: map[uint32]int64{}}
	return &shareSessions{account: account, budget: budget, slots: slots, newToken: newToken, byMember: map[shareMember]*shareSession{}}
}

// open starts a member's session without partitions. If the member has one already, its locks stay valid.
func (t *shareSessions) open(member shareMember, owner *conn) (*shareSession, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.byMember[member]
	if s == nil {
		if !t.slots.replace(waitShare{}, waitShare{member.user, 1}) {
			return nil, errShareSessionLimit
		}
		s = &shareSession{shareMember: member, token: t.newToken(), held: map[sharePartition]*queue.Local{}}
		t.byMember[member] = s
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.owner, s.epoch, s.owed, s.partitions, s.included = owner, 1, 0, nil, map[sharePartition]bool{}
	return s, nil
}

// resume returns the session that a request continues or closes.
func (t *shareSessions) resume(member shareMember, epoch int32) (*shareSession, error) {
	t.mu.Lock()
	s := t.byMember[member]
	t.mu.Unlock()
	if s == nil {
		return nil, errNoShareSession
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch != s.epoch && epoch != epochClosesSession {
		return nil, errShareSessionEpoch
	}
	s.epoch = s.epoch%math.MaxInt32 + 1
	return s, nil
}

// update adds partitions to a session, and then removes others. After an error the caller must close the session.
func (t *shareSessions) update(s *shareSession, cat *metadata.Catalog, added, forgotten []sharePartition) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return errNoShareSession
	}
	s.partitions = slices.Clip(s.partitions)
	for _, p := range added {
		if !s.included[p] {
			s.included[p], s.partitions = true, append(s.partitions, p)
		}
	}
	if len(forgotten) > 0 {
		for _, p := range forgotten {
			delete(s.included, p)
		}
		s.partitions = slices.DeleteFunc(slices.Clone(s.partitions), func(p sharePartition) bool { return !s.included[p] })
		maps.DeleteFunc(s.held, func(p sharePartition, _ *queue.Local) bool { return cat.KafkaTopicByID(p.topic) == nil })
	}
	// The charge is the session's largest size so far, since its maps do not shrink.
	entries := max(len(s.partitions), len(s.held), len(added))
	next := waitShare{s.user, int64(sessionBaseSize + len(s.group) + len(s.id) + entries*shareEntrySize)}
	if next.bytes <= s.memory.bytes {
		return nil
	}
	if entries > maxSessionPartitions || !t.budget.replace(s.memory, next) {
		return errShareSessionLimit
	}
	t.account.Add(next.bytes - s.memory.bytes)
	s.memory = next
	return nil
}

// close ends a session, unless that has happened already.
func (t *shareSessions) close(s *shareSession) {
	t.mu.Lock()
	open := t.byMember[s.shareMember] == s
	if open {
		delete(t.byMember, s.shareMember)
	}
	t.mu.Unlock()
	if open {
		t.release(s, (*queue.Local).ReleaseHeld)
	}
}

// closeOwnedBy ends the sessions that a connection has opened.
func (t *shareSessions) closeOwnedBy(c *conn) {
	var owned []*shareSession
	t.mu.Lock()
	for member, s := range t.byMember {
		if s.owner == c {
			owned = append(owned, s)
			delete(t.byMember, member)
		}
	}
	t.mu.Unlock()
	for _, s := range owned {
		t.release(s, (*queue.Local).AbandonHeld)
	}
}

// release frees the memory and the locks of a session that has left the table. The deliveries of the locked records count.
func (t *shareSessions) release(s *shareSession, unlock func(q *queue.Local, token uint64)) {
	s.mu.Lock()
	held, charged := s.held, s.memory
	s.closed, s.held, s.partitions = true, nil, nil
	s.mu.Unlock()
	t.slots.replace(waitShare{s.user, 1}, waitShare{})
	t.budget.replace(charged, waitShare{})
	t.account.Give(charged.bytes)
	for _, q := range held {
		unlock(q, s.token)
	}
}

// rotation returns the session's partitions and the index at which to begin, so that none starves when responses are full.
func (s *shareSession) rotation() (partitions []sharePartition, first int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.partitions, s.turn
}

// recordDelivery notes records that were locked in the partition with an index of the rotation. It reports false if the session has been
// closed meanwhile, in which case nothing would release them.
func (s *shareSession) recordDelivery(p sharePartition, index int, q *queue.Local, got *queue.Acquired) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.held[p], s.turn, s.owed, s.lastDelivery = q, index+1, s.owed+int64(got.Count), time.Now()
		if s.isolated = (isolatedRecord{}); got.Isolate {
			s.isolated = isolatedRecord{q, got.Ranges[0].Offset}
		}
	}
	return !s.closed
}

func (s *shareSession) recordAcknowledged(acks []wire.Acknowledgement) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range acks {
		if a.Kind != wire.AckRenew {
			s.owed = max(0, s.owed-int64(a.Count))
		}
	}
}

// limitWait shortens the long poll of a consumer that owes acknowledgements. Clients fetch ahead, and cannot send those before the fetch
// has returned, although the next records may wait for them: at the limit of locks, or in a queue that is ordered by key. The limit grows
// with the time since the last delivery, so a slow consumer makes few extra requests.
func (s *shareSession) limitWait(wait time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.owed == 0 {
		return wait
	}
	return min(wait, max(minAckWait, time.Since(s.lastDelivery)/2))
}
