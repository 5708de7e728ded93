package client

import (
	"context"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// Silence is a reason to ask other nodes, never a verdict. A request leaves a silent node only when another node leads its partition,
// and the session only when the metadata leader has lost that node too. A slow node therefore costs extra questions and nothing else.

// hedgeAfter is how long a question that any node can answer waits for one node before another is asked too.
const hedgeAfter = 250 * time.Millisecond

// stalled reports whether a request that should be answered at once has waited for hedgeAfter, with no other reply meanwhile.
func (l *link) stalled() bool {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stalledLocked(now)
}

func (l *link) stalledLocked(now time.Time) bool {
	if now.Sub(l.heard) < hedgeAfter {
		return false
	}
	for _, c := range l.pending {
		if !c.parked && now.Sub(c.sent) >= hedgeAfter {
			return true
		}
	}
	return false
}

// unresponsive is stalled for a ping. Unlike other requests, a ping does not wait for a partition or for another node.
func (l *link) unresponsive() bool {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unresponsiveLocked(now)
}

func (l *link) unresponsiveLocked(now time.Time) bool {
	return l.probe != nil && now.Sub(l.probe.sent) >= hedgeAfter && now.Sub(l.heard) >= hedgeAfter
}

// discardReply is the completer of a call whose reply matters only as a sign of life.
type discardReply struct{}

func (discardReply) complete(*call) {}

// overdueRead is a read whose node may have stopped being the primary.
type overdueRead struct {
	route   *route
	abandon context.CancelFunc
	// anyNode means that the session can serve the request too, so it leaves a silent link whoever leads. It needs no route.
	anyNode bool
}

// inspect pings a link that has gone quiet while requests wait, and returns its overdue reads. A long poll is overdue only when the
// ping is unanswered too.
func (l *link) inspect(now time.Time) (overdue []overdueRead) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.over.Load() {
		return nil
	}
	lost, quiet := l.unresponsiveLocked(now) && now.Sub(l.heard) >= suspectAfter, false
	for _, c := range l.pending {
		waited := now.Sub(c.sent) >= suspectAfter
		quiet = quiet || waited && now.Sub(l.heard) >= suspectAfter
		if lost && c.read.anyNode {
			c.read.abandon()
		} else if c.read.route != nil && !c.given && (lost || waited && !c.parked) {
			overdue = append(overdue, c.read)
		}
	}
	if l.probe == nil && !l.lockstep && (quiet || l.stalledLocked(now)) {
		l.probe = &call{op: wire.OpNonReplicated, code: wire.CodePing, inline: true, probe: true, to: discardReply{}}
		l.probe.deadline = now.Add(l.o.RequestTimeout)
		l.admit(l.probe) // also when the link is full
		l.wakeWriter()
	}
	return overdue
}

// monitor closes idle links, and follows up on those that have gone quiet.
func (r *router) monitor() {
	idle := time.NewTicker(max(r.c.o.IdleTimeout/10, 10*time.Millisecond))
	defer idle.Stop()
	quiet := time.NewTicker(hedgeAfter)
	defer quiet.Stop()
	for {
		select {
		case now := <-idle.C:
			r.pool.sweep(now)
		case <-quiet.C:
			r.inspectLinks(time.Now())
		case <-r.c.ctx.Done():
			return
		}
	}
}

func (r *router) inspectLinks(now time.Time) {
	if l := r.coordinator(); l != nil {
		if l.inspect(now); l.unresponsive() {
			r.c.session.suspect(l)
		}
	}
	for _, l := range r.pool.all() {
		for _, read := range l.inspect(now) {
			read.route.verify(l.node, read.abandon)
		}
	}
}

// answersPing reports whether a server answers a ping on a new connection within two hedgeAfter. That needs no login, and so no quorum.
func (s *session) answersPing(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*hedgeAfter)
	defer cancel()
	_, err := s.askWithoutLogin(ctx, address, call{op: wire.OpNonReplicated, code: wire.CodePing})
	return err == nil
}

// askWithoutLogin makes one call on a new connection.
func (s *session) askWithoutLogin(ctx context.Context, address string, c call) (*syncCall, error) {
	conn, err := s.o.Dialer.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	l := newLink(s.o, new(hooks), conn, address, newIdentity(), &s.watermark)
	l.start()
	defer l.retire(0, errRetired)
	return l.roundTrip(ctx, c)
}

// alongside runs watch on a goroutine. The returned function ends its context and waits for it.
func alongside(ctx context.Context, watch func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		watch(ctx)
	}()
	return func() {
		cancel()
		<-done
	}
}
