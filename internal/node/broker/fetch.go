package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// Reads end readMargin before the client's timeout and commits replyMargin before it, so that committed messages reach the client.
	readMargin  = 400 * time.Millisecond
	replyMargin = 200 * time.Millisecond
	// loadMargin is how long before that timeout a fetch stops waiting for the object store, which leaves time for a last round.
	loadMargin = 450 * time.Millisecond
	// A fetch with an unavailable partition retries after a pause that doubles from minFetchPause to maxFetchPause.
	minFetchPause = 10 * time.Millisecond
	maxFetchPause = 500 * time.Millisecond
	// sectionOverhead bounds the bytes of a reply that describe one target.
	sectionOverhead = 64
)

// Fetched is the result of a fetch. It borrows memory until Release, after which it can be reused.
type Fetched struct {
	Sections []command.Section // in the order of the targets
	Bytes    int               // of the records

	records []*Polled
}

// AppendRecords appends the records of all sections, in pieces, to dst. They are valid until Release.
func (r *Fetched) AppendRecords(dst [][]byte) [][]byte {
	for _, p := range r.records {
		dst = p.AppendRecords(dst)
	}
	return dst
}

// Release returns the borrowed memory.
func (r *Fetched) Release() {
	for _, p := range r.records {
		releasePolled(p)
	}
	*r = Fetched{}
}

// fetch is a read of one or more partitions that may wait for messages. It runs in rounds, and has a goroutine only during one. Each round
// authorizes the request and locates the backlogs. Messages are read and committed only once the reply is due.
type fetch struct {
	waiter

	q        FetchRequest
	bound    *binding // when it began
	targets  []fetchTarget
	limit    int           // of the records
	maxBytes int           // limit, or what the quota allows in this round
	waitEnd  time.Duration // since the broker's start
	timeout  time.Duration // when the client gives up
	out      *Fetched
	to       Answer

	begun        bool // a round has authorized it
	counted      bool // against the limits of waiting fetches
	pause        time.Duration
	loadingSince time.Duration // when a target began to wait for the object store; 0 = none has

	canceled, released atomic.Bool
}

// fetchTarget is the state of one partition of a fetch.
type fetchTarget struct {
	*command.FetchTarget

	size store.BacklogSize

	// Of the current round.
	consumer  store.Consumer
	backlog   store.Backlog
	section   command.Section
	located   bool    // backlog is valid
	known     bool    // section is to be sent
	loading   bool    // its messages are being loaded from the object store; section has the error for a timeout
	storeDown bool    // the error of section is store.ErrStoreUnavailable
	records   *Polled // nil = none
}

// fail gives the target an error for this round.
func (t *fetchTarget) fail(err error) {
	code := wire.StatusOf(err)
	if code == wire.ErrResourceNotFound { // deleted during the read
		code = errNoPartition
	}
	if t.records != nil {
		releasePolled(t.records)
	}
	t.records, t.known, t.section = nil, true, command.Section{Partition: t.Partition, Status: code}
	t.storeDown = errors.Is(err, store.ErrStoreUnavailable)
	if t.loading = errors.Is(err, store.ErrLoading); t.loading {
		t.known = false // the other partitions are answered without it
	}
}

// unavailable reports whether the target has a transient error, which does not end the wait.
func (t *fetchTarget) unavailable() bool { return t.section.Status == wire.ErrTransientNotAccepted }

func newFetch(c *Conn, bound *binding, q FetchRequest, out *Fetched, to Answer) *fetch {
	limits, now := &c.b.fetches.limits, c.b.since()
	f := &fetch{q: q, bound: bound, out: out, to: to, waitEnd: now, timeout: now + q.Timeout, targets: make([]fetchTarget, len(q.Targets))}
	f.conn, f.wake = c, f.woken
	f.limit = max(1, min(int(q.MaxBytes), limits.MaxReadBytes, c.maxPoll()-sectionOverhead*len(q.Targets)))
	f.login = &bound.login
	if q.MaxWait > 0 {
		f.waitEnd = c.b.parking.deadline(min(q.MaxWait, limits.MaxWait))
	}
	for i := range f.targets {
		f.targets[i].FetchTarget = &q.Targets[i]
	}
	return f
}

func (f *fetch) woken(why wakeReason) {
	if why == wakeReleased {
		f.finish(nil) // with the empty sections of the last round: the client may be gone, so nothing is committed
		return
	}
	f.run()
}

// cancel may be called from any goroutine. A round in progress stops reading, but completes the commits that it has begun.
func (f *fetch) cancel() {
	f.canceled.Store(true)
	if f.conn.b.parking.takeOne(&f.waiter) {
		f.complete(wire.ErrTransientNotAccepted, false)
	}
}

// run executes rounds until the fetch is answered or parked.
func (f *fetch) run() {
	panicking := true
	defer func() {
		if !panicking {
			return
		}
		b, peer := f.conn.b, &f.conn.peer
		b.fetches.remove(f) // it must not keep counting against the node's limit
		if peer.Panicked == nil {
			b.cfg.Logger.Error("panic while serving a request", "remote", peer.Address.String(), "panic", fmt.Sprint(recover()),
				"stack", string(debug.Stack()))
			f.to.Done(Outcome{Err: wire.ErrTransientNotCommitted, MayBlock: true}) // it may have committed offsets
		}
	}()
	f.runRounds()
	panicking = false
}

func (f *fetch) runRounds() {
	b := f.conn.b
	for {
		if done, err := f.throttledRound(); done || err != nil {
			f.finish(err)
			return
		}
		if !b.fetches.admitWait(f) {
			f.finish(command.ErrTooManyWaits)
			return
		}
		until := f.prepareWait()
		switch parked, passed := b.parking.add(&f.waiter); {
		case parked:
			// cancel and Release set their flag first, so either they find the waiter or this finds the flag.
			if (f.canceled.Load() || f.released.Load()) && b.parking.takeOne(&f.waiter) {
				f.finish(nil)
			}
			return
		case f.released.Load(), f.conn.ctx.Err() != nil:
			f.finish(nil)
			return
		case !passed && b.since() < until:
			f.finish(command.ErrTooManyWaits)
			return
		}
	}
}

// prepareWait sets what the waiter waits for, and returns its deadline.
func (f *fetch) prepareWait() time.Duration {
	f.ends, f.until = f.ends[:0], f.waitEnd
	if now := f.conn.b.since(); f.loading() {
		f.until = f.conn.b.parking.deadline(min(store.LoadPause(now-f.loadingSince), f.timeLeft(loadMargin)))
	}
	retry := false
	for i := range f.targets {
		t := &f.targets[i]
		if t.located {
			f.ends = append(f.ends, t.backlog.End)
		}
		retry = retry || t.unavailable()
	}
	if retry {
		f.pause = min(max(2*f.pause, minFetchPause), maxFetchPause)
		f.until = min(f.until, f.conn.b.parking.deadline(f.pause))
	}
	return f.until
}

// throttledRound runs a round once the consumer's quota allows.
func (f *fetch) throttledRound() (done bool, err error) {
	c, user := f.conn, f.bound.user
	if t := c.iggyTenant(user); t.consumerInDebt() {
		abandoned := func() bool { return f.canceled.Load() || f.released.Load() }
		release, err := c.awaitPollTurn(c.ctx, t, min(quotaWait, f.timeLeft(2*readMargin)), abandoned)
		if err != nil {
			return true, err
		}
		defer release()
	}
	f.maxBytes = c.Quotas(user).ReplyLimit(f.limit)
	return f.round(c.b.since() >= f.waitEnd)
}

// round makes one attempt, and reports whether the reply is complete. In the last round it is, unless a target is loading.
func (f *fetch) round(last bool) (done bool, err error) {
	if f.canceled.Load() {
		return true, nil
	}
	b := f.conn.b
	ctx, cancel := context.WithTimeout(f.conn.ctx, min(f.timeLeft(readMargin), b.cfg.Router.HoldTime()))
	defer cancel()
	from, cat, topic, err := f.authorize()
	if err != nil {
		return true, err
	}
	for i := range f.targets {
		t := &f.targets[i]
		before, reusable := t.backlog, t.located && t.section.Status == 0 && t.backlog.Count() == 0 && !last
		switch {
		case !f.resolve(t, cat, topic):
		case t.consumer.Part != nil:
			f.locate(ctx, t, last)
		case reusable && f.unchanged(before.End, cat):
			f.setBacklog(t, before)
		default:
			f.locateRemote(ctx, t, last)
		}
	}
	f.redirectIfCutOff()
	f.begun = true
	if last || f.settled() || f.enough(ctx) {
		f.read(ctx, from)
	}
	f.expireLoads()
	return last && !f.loading() || f.settled(), nil
}

// redirectIfCutOff fails the unavailable targets with ErrNotPrimary while a quorum may be working without this node. Iggy's SDKs keep a
// partition's route after a section with a transient error, so they would read nothing until this node returns.
func (f *fetch) redirectIfCutOff() {
	c := f.conn
	if f.q.Single || c.peer.Transport == wire.TransportHTTP || c.forwarded.Load() { // these clients drop the route anyway, or have no other
		return
	}
	for i := range f.targets {
		t := &f.targets[i]
		if !t.unavailable() || t.loading || t.storeDown {
			continue
		}
		// Rejected connections look like stopped peers, so a node that sees no quorum may be cut off too.
		if s := c.b.Standing(); s.CutOff() || !s.SeesQuorum() {
			t.fail(command.ErrNotPrimary)
		}
	}
}

// loading reports whether a target waits for the object store. That extends the wait, since an empty reply means the end of the partition.
func (f *fetch) loading() bool {
	for i := range f.targets {
		if f.targets[i].loading {
			return true
		}
	}
	return false
}

// expireLoads fails the targets that wait for the object store once the node's or the client's timeout is near.
func (f *fetch) expireLoads() {
	if !f.loading() {
		return
	}
	b := f.conn.b
	f.loadingSince = cmp.Or(f.loadingSince, b.since())
	if b.since()-f.loadingSince < b.cfg.Store.TierReadTimeout() && f.timeLeft(loadMargin) > 0 {
		return
	}
	for i := range f.targets {
		if t := &f.targets[i]; t.loading {
			t.fail(store.ErrStoreUnavailable)
		}
	}
}

// timeLeft returns the time until a margin before the client's timeout. The margin shrinks for timeouts below a second.
func (f *fetch) timeLeft(margin time.Duration) time.Duration {
	if f.q.Timeout < time.Second {
		margin = margin * f.q.Timeout / time.Second
	}
	return f.timeout - margin - f.conn.b.since()
}

// authorize checks the session and the permission against the current metadata.
func (f *fetch) authorize() (from store.Origin, cat *metadata.Catalog, t *metadata.Topic, err error) {
	c, b, bound := f.conn, f.conn.b, f.bound
	cat = b.cfg.Metadata.Catalog()
	if c.peer.Transport == wire.TransportHTTP { // the connection may have served other users since
		bound = &binding{client: bound.client, user: bound.user, login: bound.login}
	} else if now := c.bound.Load(); now == nil || now.client != bound.client || now.session != bound.session {
		return from, nil, nil, wire.ErrUnauthenticated
	}
	current, err := c.readmit(bound)
	if err != nil {
		return from, nil, nil, err
	}
	a := c.caller(current, cat)
	if t, err = a.topic(metadata.ActionPoll, f.q.Stream, f.q.Topic); err == nil {
		err = a.consumer(pollOperation(f.q.Consumer, f.q.AutoCommit), t, f.q.Consumer)
	}
	return current.origin(), cat, t, err
}

// resolve begins a target's round: it finds the partition and checks the incarnation and the ownership.
func (f *fetch) resolve(t *fetchTarget, cat *metadata.Catalog, topic *metadata.Topic) bool {
	*t = fetchTarget{FetchTarget: t.FetchTarget, size: t.size}
	part := f.conn.b.findPartition(topic, t.Partition)
	if part == nil {
		t.fail(errNoPartition)
		return false
	}
	if f.q.AnyIncarnation && !f.begun {
		t.Incarnation = part.Created
	}
	t.consumer = part.Consumer(topic, f.q.Consumer, f.bound.client)
	at := command.Context{Incarnation: part.Created, OwnerGeneration: t.consumer.Generation()}
	at.MetadataPosition = max(cat.Index(), at.Incarnation, at.OwnerGeneration)
	switch {
	case t.Incarnation != at.Incarnation:
		t.fail(command.ErrStaleIncarnation)
	case f.conn.Routes.redirects(part, f.bound.client):
		t.fail(command.ErrNotPrimary)
	case t.consumer.Kind == wire.ConsumerGroup && !t.consumer.Polls, t.OwnerGeneration != 0 && t.OwnerGeneration != at.OwnerGeneration:
		t.fail(wire.ErrConsumerGroupPartitionNotOwned)
	default:
		t.section = command.Section{Context: at, Partition: t.Partition}
	}
	return t.section.Status == 0
}

// locate finds a target's backlog on the local replica. Only the last round blocks for a partition that is starting.
func (f *fetch) locate(ctx context.Context, t *fetchTarget, last bool) {
	part, router := t.consumer.Part, f.conn.b.cfg.Router
	if !part.Running() {
		part.PrioritizeStart()
		if part.Failed() && part.Sole() {
			t.fail(route.ErrLost)
			return
		}
		if !last || !part.AwaitStart(ctx, partitionWait) {
			t.fail(wire.ErrTransientNotAccepted)
			return
		}
	}
	// The replica may have started as a learner, or be unable to follow the primary.
	if !part.Serves() || part.Leadership().Leader == 0 && router.Partition(part.Key).Leader().Leader != 0 {
		t.consumer.Part = nil
		f.locateRemote(ctx, t, last)
		return
	}
	leaderless := router.Resolve(part, route.ReadyLeader, new(route.Cursor)).Kind == route.Wait
	if !f.begun && f.q.MaxWait > 0 && !leaderless && t.Strategy.Kind == wire.StrategyNext && part.Follows() {
		part.Sync(ctx) // the client may just have moved its offset back, which wakes no waiter
	}
	backlog, err := t.consumer.Backlog(ctx, t.Strategy, f.q.Count, f.conn.budget)
	if err != nil {
		t.fail(err)
		return
	}
	f.setBacklog(t, backlog)
	// A read that needs the missing primary would delay the other targets, and could not be canceled.
	needsPrimary := f.q.AutoCommit || t.consumer.Kind == wire.ConsumerGroup || backlog.Count() == 0
	if leaderless && needsPrimary && (!f.q.Single || f.q.MaxWait > 0) {
		t.fail(wire.ErrTransientNotAccepted)
	}
}

// locateRemote asks the primary for a target's backlog. Only the last round looks for a primary that is not known.
func (f *fetch) locateRemote(ctx context.Context, t *fetchTarget, last bool) {
	router := f.conn.b.cfg.Router
	part := router.Partition(t.consumer.Key)
	if router.Locate(part, route.ReadyLeader, new(route.Cursor)).Kind == route.Wait || !last && part.Leader().Leader == 0 ||
		part.QuorumLost() {
		if t.fail(wire.ErrTransientNotAccepted); part.Lost(ctx) {
			t.fail(route.ErrLost)
		}
	} else if backlog, err := router.Backlog(ctx, &t.consumer, f.q.Consumer, t.Strategy, f.q.Count, f.conn.budget); err != nil {
		t.fail(err)
	} else {
		f.setBacklog(t, backlog)
	}
}

// unchanged reports whether the watch of a remote end is still pending. One busy partition then costs no calls for the others.
func (f *fetch) unchanged(e store.End, cat *metadata.Catalog) bool {
	next, _ := e.Next()
	return e.Part == nil && !e.Changed(cat) && f.conn.b.cfg.Router.Partition(e.Key).Watching(next)
}

func (f *fetch) setBacklog(t *fetchTarget, backlog store.Backlog) {
	t.backlog, t.located = backlog, true
	t.section.CurrentOffset, t.section.NextOffset = backlog.CurrentOffset(), backlog.Start
	// The client continues from NextOffset, and a local copy of a committed offset may be stale.
	t.known = f.q.Single || t.Strategy.Kind != wire.StrategyNext || backlog.End.Part == nil
}

// settled reports whether a target has records or an error that the client must handle.
func (f *fetch) settled() bool {
	for i := range f.targets {
		if t := &f.targets[i]; t.records != nil || t.section.Status != 0 && !t.unavailable() && !t.loading {
			return true
		}
	}
	return false
}

// enough reports whether the backlogs reach the minimum count or fill a byte limit.
func (f *fetch) enough(ctx context.Context) bool {
	targets := f.readable()
	var count uint64
	for _, t := range targets {
		count += t.backlog.Count()
	}
	if count >= uint64(f.q.MinCount) {
		return true
	}
	left, allFull := f.maxBytes, len(targets) == len(f.targets)
	for _, t := range targets {
		limit := min(int(t.MaxBytes), f.maxBytes)
		size, err := f.conn.b.cfg.Router.Measure(ctx, &t.size, t.backlog, limit, f.conn.budget)
		if left -= size; err != nil || left <= 0 {
			return true // the read reports the error
		}
		allFull = allFull && size == limit
	}
	return allFull
}

// readable returns the targets that have a backlog and no error.
func (f *fetch) readable() (targets []*fetchTarget) {
	for i := range f.targets {
		if t := &f.targets[i]; t.section.Status == 0 && t.backlog.Count() > 0 {
			targets = append(targets, t)
		}
	}
	return targets
}

// finish answers on a goroutine that may block.
func (f *fetch) finish(err error) { f.complete(err, true) }

// complete answers with an error, or with the sections of the last round.
func (f *fetch) complete(err error, patient bool) {
	f.conn.b.fetches.remove(f)
	committed := false // or possibly so
	for i := range f.targets {
		t := &f.targets[i]
		if t.records != nil {
			f.out.records, f.out.Bytes = append(f.out.records, t.records), f.out.Bytes+t.records.Bytes
		}
		if t.known {
			f.out.Sections = append(f.out.Sections, t.section)
		}
		committed = committed || t.records != nil || t.section.Status == wire.ErrTransientNotCommitted
	}
	switch canceled := f.canceled.Load(); {
	case canceled && !f.q.AutoCommit:
		err = ErrFetchCanceled
	case canceled && !committed && !errors.As(err, new(*metadata.EvictionError)):
		err = wire.ErrTransientNotAccepted
	case err == nil && f.q.Single && (f.targets[0].storeDown || f.targets[0].loading):
		err = store.ErrStoreUnavailable
	case err == nil && f.q.Single && f.targets[0].section.Status != 0:
		err = f.targets[0].section.Status
	}
	if err != nil {
		f.out.Release()
	}
	f.to.Done(Outcome{Err: err, MayBlock: patient})
}
