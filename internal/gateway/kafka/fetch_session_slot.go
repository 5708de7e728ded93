package kafka

import (
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/base/scale"
)

const (
	// The epochs of full requests. All others continue a session.
	epochOpensSession   = 0
	epochWithoutSession = -1

	// maxSessionPartitions is more than a full request can name, and bounds the work that a small incremental one can cause.
	maxSessionPartitions = 1 << 16
	// sessionBaseSize estimates the memory of a session without partitions.
	sessionBaseSize = 1 << 10
	// sessionIdleTimeout evicts a session whose connection stays open without fetching.
	sessionIdleTimeout = 2 * time.Minute
)

// sessionSlot holds the fetch session of a connection, which has at most one. No other connection can use it, and so no other user. A
// client that reconnects gets FETCH_SESSION_ID_NOT_FOUND, and opens a new session as it does after an eviction.
type sessionSlot struct {
	g    *Gateway
	user func() uint32 // of the connection

	// mu guards the fields below, which the writer and the eviction timer share. Between acquire and release the session is the writer's.
	mu       sync.Mutex
	session  *fetchSession // nil = none
	inUse    bool
	share    waitShare // the session's largest size so far, since its map and lists do not shrink
	lastUsed time.Time
	eviction *time.Timer
}

// acquire applies a request to the slot. It returns the session that answers it, which the caller must release; or nil for a full fetch
// without a session; or an error code.
func (l *sessionSlot) acquire(req *kmsg.FetchRequest) (_ *fetchSession, code int16) {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := l.session != nil && l.session.id == req.SessionID
	switch {
	case req.SessionEpoch == epochWithoutSession:
		if found {
			l.drop()
		}
		return nil, 0
	case req.SessionEpoch == epochOpensSession:
		l.drop()
		l.session = newFetchSession(int32(l.g.fetchSessionIDs.Add(1)%math.MaxInt32) + 1)
		l.session.byID = req.Version >= fetchByIDSince
		l.g.cfg.Broker.CountFetchSessions(1)
		if !l.reserve(req) {
			l.drop()
			return nil, 0
		}
		l.scheduleEviction(scale.IdleFetchSession.Or(sessionIdleTimeout))
	case !found:
		return nil, codeFetchSessionIDNotFound
	case req.SessionEpoch != l.session.epoch:
		return nil, codeInvalidFetchSessionEpoch
	case l.session.byID != (req.Version >= fetchByIDSince):
		return nil, codeFetchSessionTopicIDError
	case !l.reserve(req):
		l.drop()
		return nil, codeFetchSessionIDNotFound
	}
	s := l.session
	s.epoch = s.epoch%math.MaxInt32 + 1
	if s.update(req); len(s.partitions) == 0 {
		l.drop()
		req.Topics = nil // it has forgotten them too
		return nil, 0
	}
	l.inUse = true
	return s, 0
}

func (l *sessionSlot) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inUse, l.lastUsed = false, time.Now()
}

// reserve charges the partitions that req adds to the session, and reports whether they fit. It requires l.mu.
func (l *sessionSlot) reserve(req *kmsg.FetchRequest) bool {
	size, partitions := l.session.sizeWith(req)
	if partitions > maxSessionPartitions {
		return false
	}
	share, account := waitShare{l.user(), sessionBaseSize + size}, &l.g.cfg.Memory[memory.Fetches]
	if share.bytes <= l.share.bytes {
		return true
	}
	if !l.g.fetchSessions.replace(l.share, share) {
		account.Refuse()
		return false
	}
	account.Add(share.bytes - l.share.bytes)
	l.share = share
	return true
}

// drop ends the session, if there is one. It requires l.mu.
func (l *sessionSlot) drop() {
	if l.session == nil {
		return
	}
	if l.eviction != nil {
		l.eviction.Stop()
	}
	l.session.cancelSubscriptions()
	l.g.fetchSessions.replace(l.share, waitShare{})
	l.g.cfg.Memory[memory.Fetches].Give(l.share.bytes)
	l.g.cfg.Broker.CountFetchSessions(-1)
	l.session, l.share = nil, waitShare{}
}

// close ends the session of a connection that has ended.
func (l *sessionSlot) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.drop()
}

// scheduleEviction requires l.mu.
func (l *sessionSlot) scheduleEviction(after time.Duration) {
	if l.eviction == nil {
		l.eviction = time.AfterFunc(after, l.evictIfIdle)
	} else {
		l.eviction.Reset(after)
	}
}

func (l *sessionSlot) evictIfIdle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch left := scale.IdleFetchSession.Or(sessionIdleTimeout) - time.Since(l.lastUsed); {
	case l.inUse:
		l.scheduleEviction(scale.IdleFetchSession.Or(sessionIdleTimeout))
	case l.session != nil && left > 0:
		l.scheduleEviction(left)
	default:
		l.drop()
	}
}
