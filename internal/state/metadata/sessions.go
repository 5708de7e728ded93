package metadata

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/whippetmq/whippet/wire"
)

const (
	// keptReplies is how many replies a session keeps for repeated requests.
	keptReplies = 5
	// maxKeptPayload bounds what one kept reply holds, so that a full table stays bounded in bytes too. The reply to a request that
	// was answered with more is not kept; its repetition gets 59. Only the details of a user with very many permissions are so long:
	// a new topic's details are kept without their partition entries, which are rebuilt.
	maxKeptPayload = 16 << 10
	// NoUser is the user of a session whose user was deleted. It has no permissions.
	NoUser = ^uint32(0)
)

// Session is what the replicated table knows of a client id.
type Session struct {
	// Client is the id that the client minted.
	Client wire.U128
	// User is the owner, [NoUser] after the user was deleted.
	User uint32
	// ID is the session number: the log index of the register that opened the session.
	ID uint64
	// Watermark is the highest request number that was committed.
	Watermark uint64
	// Node is the replica id of the node that took the register.
	Node uint8
	// Lease is set if the session outlives its connections.
	Lease Lease
	// HasGroups is set if the login has a claim for groups. Only its connection knows them.
	HasGroups bool
}

// reply is a kept outcome. What the payload would repeat for each partition is only counted.
type reply struct {
	request    uint64
	stamp      wire.U128
	operation  wire.Operation // of the reply
	code       wire.ErrorCode // 0 = success
	index      uint64
	time       uint64
	partitions uint32 // entries of fresh partitions behind payload
	dropped    bool   // the payload was too long to keep
	payload    []byte
}

// result is what the requester gets, for the first and for every repeated request alike.
func (r *reply) result() Result {
	res := Result{Index: r.index, Timestamp: r.time, ReplyOperation: r.operation}
	if r.code != 0 {
		res.Err = r.code
		return res
	}
	res.Payload = r.payload
	if r.partitions > 0 {
		res.Payload = appendFreshPartitions(append(make([]byte, 0, len(r.payload)+int(r.partitions)*partitionEntryLength), r.payload...),
			r.partitions, r.time)
	}
	return res
}

type session struct {
	Session
	replies []reply // oldest first
	// latest is the log index of the newest reply, a register included. Where the table is full, the lowest goes.
	latest     uint64
	prev, next *session // in order of latest, oldest first
}

// cached finds the kept reply to a request.
func (s *session) cached(request uint64) *reply {
	for i := range s.replies {
		if s.replies[i].request == request {
			return &s.replies[i]
		}
	}
	return nil
}

// check decides about a request by the rules for repeated requests, in the order that clients rely on. proceed means: execute it; otherwise
// the result is the answer. s may be nil.
func (s *session) check(sessionID, request uint64, stamp wire.U128) (res Result, proceed bool) {
	switch {
	case s == nil:
		return Result{Err: &EvictionError{Reason: wire.EvictNoSession}}, false
	case sessionID < s.ID:
		return Result{Err: &EvictionError{Reason: wire.EvictSessionTooLow}}, false
	case sessionID > s.ID:
		// No node hands out a session before it is committed, so this is a broken caller. Silence would cost it 30 s.
		return Result{Err: &StatusError{Code: wire.ErrInvalidCommand}}, false
	case request > s.Watermark:
		return Result{}, true
	}
	kept := s.cached(request)
	switch {
	case kept == nil:
		return Result{Err: wire.ErrRequestAlreadyApplied}, false
	case !stamp.IsZero() && !kept.stamp.IsZero() && stamp != kept.stamp:
		return Result{Err: &StatusError{Code: wire.ErrInvalidCommand}}, false
	case kept.dropped:
		return Result{Err: wire.ErrRequestAlreadyApplied}, false
	}
	return kept.result(), false
}

// sessions is the client table. The machine alone changes it, in Apply and Restore; mu makes it readable for everyone else.
type sessions struct {
	// epoch rises after a session ended or was replaced, see Machine.SessionEpoch.
	epoch atomic.Uint64

	mu             sync.RWMutex
	byClient       map[wire.U128]*session // never walked where order could show
	oldest, newest *session
	// members has the consumer groups of those that are in any. The lists are never changed, but replaced.
	members map[wire.U128][]wire.Membership
}

func newSessions() *sessions {
	return &sessions{byClient: make(map[wire.U128]*session), members: make(map[wire.U128][]wire.Membership)}
}

// find is for the machine's own goroutine, and its result may only be read there.
func (t *sessions) find(client wire.U128) *session { return t.byClient[client] }

// lookup is for any goroutine.
func (t *sessions) lookup(client wire.U128) (Session, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	s := t.byClient[client]
	if s == nil {
		return Session{}, false
	}
	return s.Session, true
}

// list copies the whole table, oldest latest reply first.
func (t *sessions) list() []Session {
	t.mu.RLock()
	defer t.mu.RUnlock()
	all := make([]Session, 0, len(t.byClient))
	for s := t.oldest; s != nil; s = s.next {
		all = append(all, s.Session)
	}
	return all
}

// register binds a client id to a new session, and keeps its watermark and replies. It returns the sessions that were evicted to keep the
// table within its limit.
func (t *sessions) register(opened Session, limit int) (gone []Session) {
	ended := false
	defer func() { // runs after the lock is gone
		if ended {
			t.epoch.Add(1)
		}
	}()
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.byClient[opened.Client]
	if s == nil {
		for len(t.byClient) >= limit {
			gone = append(gone, t.oldest.Session)
			t.drop(t.oldest)
			ended = true
		}
		s = new(session)
		t.byClient[opened.Client] = s
	} else {
		t.unlink(s)
		ended = true
	}
	opened.Watermark = s.Watermark
	s.Session, s.latest = opened, opened.ID
	t.link(s)
	return gone
}

// renew records a repeated login of a leased session.
func (t *sessions) renew(s *session, lease Lease, index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.Lease, s.latest = lease, index
	t.unlink(s)
	t.link(s)
}

// remove takes a client id out.
func (t *sessions) remove(client wire.U128) {
	defer t.epoch.Add(1) // after the lock is gone
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.byClient[client]; s != nil {
		t.drop(s)
	}
}

// answered keeps the reply to a request that was executed.
func (t *sessions) answered(s *session, r reply) {
	if len(r.payload) > maxKeptPayload {
		r.payload, r.partitions, r.dropped = nil, 0, true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(s.replies) == keptReplies {
		copy(s.replies, s.replies[1:])
		s.replies = s.replies[:keptReplies-1]
	}
	s.replies = append(s.replies, r)
	s.Watermark = r.request
	s.latest = r.index
	t.unlink(s)
	t.link(s)
}

// orphan takes a deleted user out of its sessions, so that they never act for a later user of the same number, and names them.
func (t *sessions) orphan(user uint32) (clients []wire.U128) {
	defer t.epoch.Add(1) // after the lock is gone
	t.mu.Lock()
	defer t.mu.Unlock()
	for s := t.oldest; s != nil; s = s.next {
		if s.User == user {
			s.User = NoUser
			clients = append(clients, s.Client)
		}
	}
	return clients
}

// ofUser lists the client ids of a user's sessions in the order of the table. It is for the machine's own goroutine.
func (t *sessions) ofUser(user uint32) (clients []wire.U128) {
	for s := t.oldest; s != nil; s = s.next {
		if s.User == user {
			clients = append(clients, s.Client)
		}
	}
	return clients
}

// enrol notes that a client has joined a group.
func (t *sessions) enrol(client wire.U128, m wire.Membership) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.members[client] = append(slices.Clip(t.members[client]), m)
}

// strike notes that a client is not in a group any more.
func (t *sessions) strike(client wire.U128, m wire.Membership) {
	t.mu.Lock()
	defer t.mu.Unlock()
	rest := slices.DeleteFunc(slices.Clone(t.members[client]), func(x wire.Membership) bool { return x == m })
	if t.members[client] = rest; len(rest) == 0 {
		delete(t.members, client)
	}
}

// memberships lists the groups of a client, from any goroutine.
func (t *sessions) memberships(client wire.U128) []wire.Membership {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.members[client]
}

// inGroups copies the sessions that are in any group, in no order.
func (t *sessions) inGroups() []Session {
	t.mu.RLock()
	defer t.mu.RUnlock()
	all := make([]Session, 0, len(t.members))
	for client := range t.members {
		if s := t.byClient[client]; s != nil { // else it is being taken out of its groups
			all = append(all, s.Session)
		}
	}
	return all
}

func (t *sessions) drop(s *session) {
	t.unlink(s)
	delete(t.byClient, s.Client)
}

// link appends at the newest end: log indexes only grow, so the list stays in order.
func (t *sessions) link(s *session) {
	s.prev, s.next = t.newest, nil
	if t.newest == nil {
		t.oldest = s
	} else {
		t.newest.next = s
	}
	t.newest = s
}

func (t *sessions) unlink(s *session) {
	if s.prev == nil {
		t.oldest = s.next
	} else {
		s.prev.next = s.next
	}
	if s.next == nil {
		t.newest = s.prev
	} else {
		s.next.prev = s.prev
	}
	s.prev, s.next = nil, nil
}

// replace takes over the content of another table, which is not used any more.
func (t *sessions) replace(other *sessions) {
	defer t.epoch.Add(1) // after the lock is gone
	t.mu.Lock()
	defer t.mu.Unlock()
	t.byClient, t.oldest, t.newest, t.members = other.byClient, other.oldest, other.newest, other.members
}
