package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Moving the session ends its group memberships, so it takes evidence from another node, and a login there that has succeeded.

var errCutOff = errors.New("the node has lost contact with other nodes of its cluster")

// Evidence against the session's node, per round of hedgeAfter. It must be found in consecutive rounds.
const (
	evidenceLeaderless  = 1 // the node knows no metadata leader, although there is one
	evidenceUnreachable = 2 // it is leaderless or silent, and the leader cannot reach it
	evidenceToMove      = 4
)

// suspect has the node of the session's link checked in the background, after it was silent, behind, or refused a request. l may be nil.
func (s *session) suspect(l *link) {
	if l == nil || l.session == 0 || s.o.Reconnect.Disabled {
		return
	}
	standalone := !s.o.NoRouting && !s.router.on.Load() && (l.roster == nil || len(l.roster.Nodes) < 2)
	check, useful := s.check, l.caps.whippet && !standalone
	if s.o.Transport == HTTP {
		check, useful = s.checkOverHTTP, len(s.o.Addresses) > 1
	}
	if !useful {
		return
	}
	if s.checking.CompareAndSwap(false, true) {
		s.router.c.run(func() {
			defer s.checking.Store(false)
			check(s.router.c.ctx, l)
		})
	}
}

// check moves the session if its node is hung or cut off. It takes at least one round, which limits how often it runs.
func (s *session) check(ctx context.Context, l *link) {
	for total := 0; l.usable(); {
		evidence, better := s.gatherEvidence(ctx, l)
		if total += evidence; total >= evidenceToMove {
			s.moveTo(better.address, l)
			return
		}
		if sleep(ctx, hedgeAfter) != nil || evidence == 0 {
			return
		}
	}
}

// checkOverHTTP moves the session to the next address if its node is down or knows no metadata leader. Such a link outlives its
// connections, so nothing else would end it. It has no group memberships to lose, and needs no evidence from other nodes.
func (s *session) checkOverHTTP(ctx context.Context, l *link) {
	ctx, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	if sleep(ctx, hedgeAfter) != nil {
		return
	}
	roster, err := askRoster(ctx, l)
	if errors.Is(err, wire.ErrTransientNotAccepted) || err == nil && len(roster.Nodes) > 1 && roster.Leader() == nil {
		s.redirectFrom(l, s.o.Addresses[(slices.Index(s.o.Addresses, l.address)+1)%len(s.o.Addresses)])
		l.retire(s.o.RequestTimeout, errCutOff) // a write in flight keeps its outcome
	}
}

// gatherEvidence compares the view of the session's node with that of the metadata leader. better leads to a node that has a leader.
func (s *session) gatherEvidence(ctx context.Context, l *link) (evidence int, better *link) {
	r, silent := s.router, l.unresponsive()
	if !silent {
		own := rosterOf(ctx, l)
		if own == nil || own.Leader() != nil || len(own.Nodes) < 2 {
			return 0, nil
		}
		if !r.on.Load() { // the client does not route, but needs the other nodes now
			r.learn(own)
		}
	}
	var leader *node
	fewest := 0
	for _, adviser := range r.advisers(ctx, l.caps.node) {
		view := rosterOf(ctx, adviser)
		if view == nil || view.Leader() == nil || view.Leader().Name == l.caps.node {
			continue
		}
		// With one link cut, the best node is the one that still reaches both ends.
		if n := len(unreachableIn(view)); better == nil || n < fewest {
			better, fewest, leader = adviser, n, r.topology.note(view.Leader())
		}
	}
	if better == nil {
		return 0, nil
	}
	if toLeader, _, _ := leader.slots[classLookup].current(0); toLeader != nil {
		if view := rosterOf(ctx, toLeader); view != nil && unreachableIn(view)[l.caps.node] && (!silent || l.unresponsive()) {
			return evidenceUnreachable, better
		}
	}
	if silent {
		return 0, nil
	}
	return evidenceLeaderless, better
}

// moveTo ends the session's link, and has the next login try an address first.
func (s *session) moveTo(address string, from *link) {
	s.redirectFrom(from, address)
	var grace time.Duration
	if from.stopAccepting() { // a refused change may be in flight again, and without its reply its outcome would be unknown
		grace = drainGrace
	}
	from.retire(grace, &LinkError{Address: from.address, Op: "move", Err: errCutOff})
}

// stopAccepting makes the link refuse new calls, and reports whether one is unanswered that another connection may be unable to retry.
func (l *link) stopAccepting() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.over.Store(true)
	l.turnAway()
	for _, c := range l.pending {
		if !c.given && !c.op.Partition() && !c.effect.Repeatable() && c.code != wire.CodePing {
			return true
		}
	}
	return false
}

// redirectFrom has the login that follows a link try an address first.
func (s *session) redirectFrom(l *link, address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.link == l {
		s.redirect = address
	}
}

// ensureForwarding reports whether the session's node can forward requests to a node that does not log clients in. If the link between
// those two is cut, it moves the session to a third node.
func (s *session) ensureForwarding(ctx context.Context, to *node) bool {
	l := s.router.coordinator()
	if l == nil || !l.caps.forwarding {
		return false
	}
	// Two rounds, because the nodes do not notice the loss of another at the same moment.
	for round := 0; ; round++ {
		own := rosterOf(ctx, l)
		if own == nil || !unreachableIn(own)[to.name] {
			return own != nil
		}
		advisers := s.router.advisers(ctx, l.caps.node)
		third := slices.IndexFunc(advisers, func(adviser *link) bool {
			view := rosterOf(ctx, adviser)
			return adviser.node != to && view != nil && view.Leader() != nil && view.Leader().Name != to.name && !unreachableIn(view)[to.name]
		})
		if third < 0 || s.o.Reconnect.Disabled {
			return false
		}
		if round > 0 {
			s.moveTo(advisers[third].address, l)
			_, err := s.ready(ctx)
			return err == nil
		}
		if sleep(ctx, hedgeAfter) != nil {
			return false
		}
	}
}

// rosterOf returns a node's roster, or nil if it does not answer in time.
func rosterOf(ctx context.Context, l *link) *wire.Roster {
	ctx, cancel := context.WithTimeout(ctx, 2*hedgeAfter)
	defer cancel()
	roster, _ := askRoster(ctx, l)
	return roster
}

func unreachableIn(roster *wire.Roster) map[string]bool {
	names := map[string]bool{}
	for _, n := range roster.Nodes {
		if n.Status == wire.StatusUnreachable {
			names[n.Name] = true
		}
	}
	return names
}

// errPostponed ends a login early in favor of other addresses. Its own address is tried again in the next pass.
var errPostponed = errors.New("trying other addresses first")

// postponeIfHung cancels a slow login if its server does not answer a ping, while one at another address does.
func (s *session) postponeIfHung(ctx context.Context, address string, others []string, cancel context.CancelCauseFunc) {
	if sleep(ctx, 2*hedgeAfter) != nil {
		return
	}
	var pings sync.WaitGroup
	var alternative atomic.Bool
	for _, other := range others[:min(len(others), maxAdvisers)] {
		pings.Go(func() {
			if s.answersPing(ctx, other) {
				alternative.Store(true)
			}
		})
	}
	alive := s.answersPing(ctx, address)
	if pings.Wait(); !alive && alternative.Load() {
		cancel(fmt.Errorf("%w; %w", errNoReply, errPostponed))
	}
}
