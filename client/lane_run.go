package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// laneKind says what a lane orders.
type laneKind uint8

const (
	laneSend     laneKind = iota + 1 // sends to one partition
	laneProgress                     // offsets of one consumer in one partition
	laneMetadata                     // metadata operations of the session
)

// laneKey names a lane. Streams and topics are numeric where they are known, so
// that both spellings of a topic share one lane.
type laneKey struct {
	kind          laneKind
	stream, topic wire.Identifier
	created       uint64 // tells a topic from an earlier one of the same name and ids; 0 = not known
	partition     uint32
	anyPartition  bool // sends whose partition the server chooses
	consumer      wire.Consumer
}

func progressKey(consumer wire.Consumer, stream, topic wire.Identifier, partition uint32) laneKey {
	return laneKey{kind: laneProgress, stream: stream, topic: topic, partition: partition, consumer: consumer}
}

// want is what a lane needs a link for.
type want struct {
	// carry, when it is set, is the identity of a write of unknown outcome: only a
	// link that carries it will do.
	carry    *identity
	since    time.Time // of the oldest write; zero when there is none
	deadline time.Time // of the one that waits longest
}

// nothing: there is no write.
func (w want) nothing() bool { return w.since.IsZero() }

// changes are channels of which one closes when the answer may be another. All
// may be nil.
type changes [3]<-chan struct{}

// links is where a lane gets its link from: the session, or the node of the
// partition's primary. All but the first and the last are called from links'
// goroutines.
type links interface {
	// current gives the usable link, or nil and when to ask again, or the reason
	// why there will be none.
	current(w want) (l *link, changed changes, fault error)
	// renew drops a link whose session is gone.
	renew(l *link, cause error)
	// refused: the link's node did not admit a write.
	refused(l *link)
	// admitted: it did.
	admitted(l *link)
	// missing: the node does not know the target.
	missing(l *link)
	// suspect: a write has been unanswered for a while.
	suspect(l *link)
	// hint takes what a node said about who leads.
	hint(l *link, r *wire.Route)
	// dialError tells why there is no link to the primary, if that is known.
	dialError() error
	// rest: nothing is wanted any more.
	rest()
}

// sessionLinks are links of a lane whose writes go over the session.
type sessionLinks struct{ s *session }

func (x sessionLinks) current(want) (*link, changes, error) {
	l, changed, fault := x.s.current()
	return l, changes{changed}, fault
}
func (x sessionLinks) renew(l *link, cause error) { x.s.renew(l, cause) }
func (x sessionLinks) refused(l *link)            { x.s.refused(l) }
func (x sessionLinks) admitted(*link)             { x.s.refusedAt.Store(0) }
func (x sessionLinks) missing(*link)              {}
func (x sessionLinks) suspect(*link)              {}
func (x sessionLinks) hint(*link, *wire.Route)    {}
func (x sessionLinks) dialError() error           { return nil }
func (x sessionLinks) rest()                      {}

// lane drives a laneCore: it owns the goroutine, the lock and the clock.
//
// The goroutine runs while there is something to do. It takes the link first and
// asks the core for the next step second, under one lock, so that a step is never
// decided on outcomes that are older than the link.
type lane struct {
	c     *Client
	key   laneKey
	links links

	first     spelling    // of its first user
	respelled atomic.Bool // another user has spelled the topic differently

	mu      sync.Mutex
	core    laneCore
	running bool
	pins    int          // producers that hold on to it
	window  atomic.Int32 // a copy of core.window, for room()
	inDoubt atomic.Int64 // since when, in ns; 0 = not

	resending *identity // see publishResend; guarded by mu

	wake chan struct{}
}

func newLane(c *Client, key laneKey, stream, topic wire.Identifier) *lane {
	ln := &lane{c: c, key: key, links: sessionLinks{c.session}, first: spelling{stream, topic}, wake: make(chan struct{}, 1)}
	ln.core.sends = key.kind == laneSend
	ln.core.window = 1
	if key.kind == laneSend && !key.anyPartition {
		ln.core.window = c.o.InFlight
	}
	if !c.o.NoRouting && key.kind != laneMetadata && !key.anyPartition {
		class := classWrite
		if key.kind == laneProgress {
			class = classRead
		}
		ln.links = &routedLinks{r: c.router, ln: ln, class: class}
		ln.core.patience = suspectAfter
	}
	ln.core.verify = key.created != 0
	ln.window.Store(int32(ln.core.window))
	return ln
}

// lane finds or makes a lane. pin keeps it in the table until unpin.
func (c *Client) lane(key laneKey, stream, topic wire.Identifier, pin bool) (*lane, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.ctx.Done():
		return nil, ErrClosed
	default:
	}
	ln, ok := c.lanes[key]
	if !ok {
		if len(c.lanes) >= maxLanes {
			c.dropIdleLanes()
		}
		ln = newLane(c, key, stream, topic)
		c.lanes[key] = ln
	} else if ln.first != (spelling{stream, topic}) {
		ln.respelled.Store(true)
	}
	if pin {
		ln.mu.Lock()
		ln.pins++
		ln.mu.Unlock()
	}
	return ln, nil
}

func (ln *lane) unpin() {
	ln.mu.Lock()
	ln.pins--
	ln.mu.Unlock()
}

// dropIdleLanes removes lanes that hold nothing; c.mu is held. What an idle lane
// remembers, a barrier, costs one refusal to find out again.
func (c *Client) dropIdleLanes() {
	for k, ln := range c.lanes {
		ln.mu.Lock()
		idle := !ln.running && ln.pins == 0 && len(ln.core.list) == 0
		ln.mu.Unlock()
		if idle {
			delete(c.lanes, k)
		}
	}
}

// push hands a write to the lane; its owner will be told. Order is that of the
// calls.
func (ln *lane) push(w *write) error {
	w.lane, w.to = ln, w
	if ln.compresses() {
		w.forms = &batchForms{plain: w.bulk}
	}
	ln.mu.Lock()
	defer ln.mu.Unlock()
	if !ln.start() {
		return ErrClosed
	}
	ln.core.push(w)
	ln.notify()
	return nil
}

// start has the lane's goroutine run; ln.mu is held. False when the client is
// closed.
func (ln *lane) start() bool {
	ln.running = ln.running || ln.c.run(ln.run)
	return ln.running
}

// widen lets more writes be in flight, for a producer that wants it.
func (ln *lane) widen(window int) {
	ln.mu.Lock()
	ln.core.window = max(ln.core.window, window)
	if ln.key.anyPartition {
		ln.core.window = 1
	}
	ln.window.Store(int32(ln.core.window))
	ln.mu.Unlock()
}

// room returns how many writes may be in flight on the current server.
func (ln *lane) room() int {
	if ln.c.session.pipelined.Load() {
		return int(ln.window.Load())
	}
	return 1
}

func (ln *lane) notify() {
	select {
	case ln.wake <- struct{}{}:
	default:
	}
}

// answered is called by a link.
func (ln *lane) answered(w *write) {
	var fx effects
	ln.mu.Lock()
	late, address := !w.awaited() && w.call.err == nil, w.on.address
	ln.core.answered(w, time.Now(), &fx)
	if fx.delta > 0 { // before the next link is published, on which other lanes could be faster than this one's goroutine
		ln.publishResend()
	}
	ln.mu.Unlock()
	if late {
		ln.c.h.onLate(address)
	}
	ln.apply(&fx)
	ln.notify()
}

// cancel gives a write up for its caller and gives the error to return. told
// means that the write has its outcome already.
func (ln *lane) cancel(w *write, cause error) (err error, told bool) {
	var fx effects
	ln.mu.Lock()
	if w.isTold {
		ln.mu.Unlock()
		return nil, true
	}
	err = ln.core.cancel(w, cause, withdraw, &fx)
	ln.mu.Unlock()
	ln.apply(&fx)
	ln.notify()
	return err, false
}

func withdraw(w *write) bool { return w.on.withdraw(&w.call) }

// apply carries out what a transition asked for.
func (ln *lane) apply(fx *effects) {
	for _, code := range fx.refusals {
		ln.c.h.onRefusal(fx.refuser.address, uint32(code))
	}
	if fx.delta != 0 {
		ln.c.h.onAmbiguous(fx.delta)
		ln.doubt(fx.delta > 0)
	}
	if fx.refresh {
		ln.c.topics.invalidate(fx.topic.stream, fx.topic.topic)
		ln.links.missing(fx.refuser)
	}
	if fx.refused != nil {
		ln.links.refused(fx.refused)
	}
	if fx.admitted != nil {
		ln.links.admitted(fx.admitted)
	}
	if fx.suspect != nil {
		ln.links.suspect(fx.suspect)
	}
	if fx.renew != nil {
		ln.links.renew(fx.renew, fx.renewFor)
	}
	for _, n := range fx.notices {
		ln.log(n)
	}
	for i := range fx.told {
		fx.told[i].who.told(fx.told[i].write, fx.told[i].outcome)
	}
	for _, w := range fx.released {
		if w.forms != nil && w.forms.compressed != nil {
			w.forms.compressed.release()
		}
		w.owner.released(w)
	}
}

// doubt tells for how long the lane held writes of unknown outcome.
func (ln *lane) doubt(begins bool) {
	if len(ln.c.h.blocked) == 0 {
		return
	}
	now := time.Now().UnixNano()
	if begins {
		ln.inDoubt.Store(now)
	} else if since := ln.inDoubt.Swap(0); since != 0 {
		ln.c.h.onBlocked(time.Duration(now - since))
	}
}

func (ln *lane) run() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	ln.mu.Lock()
	want := ln.core.want()
	ln.mu.Unlock()
	for {
		var (
			l       *link
			changed changes
			fault   error
		)
		if !want.nothing() { // otherwise the last reply has arrived, and asking could open a link that is not needed
			l, changed, fault = ln.links.current(want)
		}
		var fx effects
		var place *roomWaiter
		ln.mu.Lock()
		now := time.Now()
		ln.core.retry(now, &fx)
		if due := ln.core.want(); due.carry != want.carry || due.nothing() != want.nothing() {
			// An answer or a write came meanwhile: another link may be due.
			want = due
			ln.mu.Unlock()
			ln.apply(&fx)
			continue
		}
		if ln.core.dialErr = nil; l == nil {
			ln.core.dialErr = ln.links.dialError()
		}
		if l != nil && ln.core.inFlight > 0 {
			ln.core.slowest = l.slowestSend(now)
		}
		ln.core.expire(now, withdraw, &fx)
		if fault != nil {
			ln.core.abort(fault, &fx)
		}
		ln.publishResend() // first, or a lane that begins a retry would wait for itself
		othersDone := ln.otherResends(l)
		ln.core.yields = othersDone != nil
		next := ln.core.next(now, l, &fx)
		switch next.kind {
		case stepIdle:
			ln.links.rest()
			ln.running = false
		case stepSend:
			ln.core.sending(next.write, l, now)
			// The link accepts the write under the lane's lock. A write that is in flight under this lock therefore always has its link and
			// its request number.
			var err error
			if place, err = l.offer(&next.write.call); err != nil {
				ln.core.notTaken(next.write, &fx)
			}
		}
		want = ln.core.want()
		ln.publishResend()
		ln.mu.Unlock()
		ln.apply(&fx)

		switch next.kind {
		case stepIdle:
			return
		case stepSend:
			if place != nil {
				ln.queue(next, l, place)
			}
		case stepCompress:
			ln.compress(next.write)
		case stepLift:
			ln.lift(next, l)
		case stepCheck:
			ln.check(next, l)
		case stepWait:
			if l != nil {
				changed = changes{l.closed, othersDone}
			} else if ln.c.ctx.Err() == nil {
				changed[2] = ln.c.ctx.Done()
			}
			ln.wait(timer, next.until, changed)
			ln.mu.Lock()
			want = ln.core.want()
			ln.mu.Unlock()
		}
	}
}

// wait blocks until something may have changed.
func (ln *lane) wait(timer *time.Timer, until time.Time, changed changes) {
	var expired <-chan time.Time
	if !until.IsZero() {
		timer.Reset(max(time.Until(until), 0))
		expired = timer.C
	}
	select {
	case <-ln.wake:
	case <-changed[0]:
	case <-changed[1]:
	case <-changed[2]:
	case <-expired:
	}
}

// queue waits until l has capacity for the write of s, which is queued there. Once the link has decided, the lane no longer owns the write:
// it may be answered or withdrawn, and reused.
func (ln *lane) queue(s step, l *link, place *roomWaiter) {
	ctx, cancel := context.WithDeadline(ln.c.ctx, s.until)
	defer cancel()
	l.await(ctx, place)
	var fx effects
	ln.mu.Lock()
	if err := l.leave(&s.write.call, place); err != nil && !errors.Is(err, errWithdrawn) {
		ln.core.notTaken(s.write, &fx)
	}
	ln.mu.Unlock()
	ln.apply(&fx)
}

// lift asks 103 on the barred link, which makes the server accept sends to the
// partition again.
func (ln *lane) lift(s step, l *link) {
	ctx, cancel := context.WithDeadline(ln.c.ctx, s.until)
	defer cancel()
	ctx, stop := context.WithTimeout(ctx, lookupTimeout)
	defer stop()
	ok := false
	if ln.key.anyPartition {
		// Which partition refused is not known: the barrier goes with the connection.
		ln.links.renew(l, errBarred)
		ok = true
	} else {
		req := routingQuery(s.topic.stream, s.topic.topic, ln.key.partition)
		got, err := l.roundTrip(ctx, readOf(req))
		if err == nil {
			var payload []byte
			payload, err = got.reply.Payload(got.body)
			if ok = liftDone(err); !ok {
				ln.links.refused(l) // no write is offered while the barrier stands, so nothing else would question the route
			}
			if code := codeOf(err); code == wire.ErrUnauthorized || code == wire.ErrInvalidCommand || code == wire.ErrFeatureUnavailable {
				// It does not let us ask, so the barrier stays: it goes with the connection.
				ln.links.renew(l, errBarred)
			}
			var route wire.Route
			if err == nil && route.Decode(payload) == nil {
				ln.links.hint(l, &route)
			}
		}
	}
	ln.mu.Lock()
	ln.core.lifted(l, ok, time.Now())
	ln.mu.Unlock()
}

var errBarred = errors.New("send barrier cannot be lifted")

// check finds out whether the lane's topic is still the one that was written to, as of the login of the link for the resend.
func (ln *lane) check(s step, l *link) {
	ctx, cancel := context.WithDeadline(ln.c.ctx, s.until)
	defer cancel()
	same, err := ln.c.topics.same(ctx, s.topic.stream, s.topic.topic, &ln.key, l.session)
	var fx effects
	ln.mu.Lock()
	if err == nil {
		ln.core.checked(same, &fx)
	} else { // it is repeated until the write's deadline, and fails at once if the session's login was rejected
		ln.core.later(time.Now().Add(resendPause))
	}
	ln.mu.Unlock()
	ln.apply(&fx)
}

// liftDone reports whether the server lifted the barrier, or never will, in which
// case the next send tells why.
func liftDone(err error) bool {
	switch classifyErr(err) {
	case reactRetry, reactUnknown, reactReconnect:
		return false
	}
	return true
}

// classifyErr is classify for the code in an error's chain; no code is fatal,
// nil is applied.
func classifyErr(err error) reaction {
	if err == nil {
		return reactApplied
	}
	var code wire.ErrorCode
	if errors.As(err, &code) {
		return classify(code)
	}
	return reactFatal
}
