package sso

import (
	"context"
	"sync"
	"time"
)

const (
	// maxCalls limits the logins that a node completes with one provider at a time, and separately the renewals and logouts.
	maxCalls         = 16
	loginsPerAddress = 4
	callsPerOwner    = 1
	// maxWaiting bounds the calls of one key that wait for its share. Behind a load balancer, all logins have the same key.
	maxWaiting = 64
	slotWait   = 10 * time.Second
)

// slots limits concurrent calls to a provider, and gives each key only a share of them. It is safe for concurrent use.
type slots[K comparable] struct {
	all    chan struct{}
	perKey int

	mu     sync.Mutex
	shares map[K]*share // of the keys that have calls
}

type share struct {
	running chan struct{}
	calls   int // running or waiting; guarded by slots.mu
}

func newSlots[K comparable](perKey int) *slots[K] {
	return &slots[K]{all: make(chan struct{}, maxCalls), perKey: perKey, shares: map[K]*share{}}
}

// acquire waits for the key's share, and then takes a slot. It fails at once if too many calls of the key wait, or if no slot is free.
func (s *slots[K]) acquire(ctx context.Context, key K) (release func(), ok bool) {
	own := s.join(key)
	if own == nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, slotWait)
	defer cancel()
	select {
	case own.running <- struct{}{}:
	case <-ctx.Done():
		s.leave(key)
		return nil, false
	}
	releaseShare := func() {
		<-own.running
		s.leave(key)
	}
	select {
	case s.all <- struct{}{}:
	default:
		releaseShare()
		return nil, false
	}
	return func() {
		<-s.all
		releaseShare()
	}, true
}

// join counts a call of a key. It returns nil if the key has too many.
func (s *slots[K]) join(key K) *share {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.shares[key]
	if own == nil {
		own = &share{running: make(chan struct{}, s.perKey)}
		s.shares[key] = own
	}
	if own.calls == s.perKey+maxWaiting {
		return nil
	}
	own.calls++
	return own
}

func (s *slots[K]) leave(key K) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shares[key].calls--
	if s.shares[key].calls == 0 {
		delete(s.shares, key)
	}
}
